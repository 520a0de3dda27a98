package frontend

import (
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// SearchLimits returns a tenant's limits on the time range and the results of a search. 0 means no limit.
// Searches that Clew builds itself use them to stay within the limits, because the user could not narrow a
// refused one.
func (f *Frontend) SearchLimits(id tenant.ID) (maxRange time.Duration, maxResults int) {
	l := f.opts.Limits.Of(id).Query
	return l.MaxRange, l.MaxResults
}
