package frontend

import "github.com/clewtrace/clew/storage/tenant"

// MaxResults is how many traces a list may have for a tenant: frontend.max_results, or its own limit
// if that is less.
func (f *Frontend) MaxResults(id tenant.ID) int {
	if most := f.opts.Limits.Of(id).Query.MaxResults; most > 0 {
		return min(most, f.cfg.MaxResults)
	}
	return f.cfg.MaxResults
}
