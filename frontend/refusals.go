package frontend

import "github.com/clewtrace/clew/storage/tenant"

// CountRefusal counts and logs a query that an API refused because of a tenant limit. reason comes from
// package reasons, and key is the limit's configuration key.
func (f *Frontend) CountRefusal(id tenant.ID, reason, key string) {
	f.opts.countRefusal(id, reason, key)
}
