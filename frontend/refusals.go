package frontend

import "github.com/clewtrace/clew/storage/tenant"

// CountRefusal counts and logs a query that an API has found to be beyond a limit of its tenant. reason is one
// of package reasons, key that of the limit.
func (f *Frontend) CountRefusal(id tenant.ID, reason, key string) {
	f.opts.countRefusal(id, reason, key)
}
