package frontend

import (
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// SearchLimits are the time and the traces that a search of a tenant may ask for; 0: any. They are for
// searches that Clew words itself, which nobody could make smaller if they were refused.
func (f *Frontend) SearchLimits(id tenant.ID) (maxRange time.Duration, maxResults int) {
	l := f.opts.Limits.Of(id).Query
	return l.MaxRange, l.MaxResults
}
