package frontend

import "github.com/clewtrace/clew/storage/tenant"

// MaxResults returns the maximum number of traces in a list: the smaller of frontend.max_results and the
// tenant's own limit.
func (f *Frontend) MaxResults(id tenant.ID) int {
	if most := f.opts.Limits.Of(id).Query.MaxResults; most > 0 {
		return min(most, f.cfg.MaxResults)
	}
	return f.cfg.MaxResults
}
