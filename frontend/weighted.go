package frontend

import "github.com/clewtrace/clew/storage/tenant"

// Weighted reports whether a tenant's span metrics count sampled spans by their weights. It is
// limits.metrics.weighted.
func (f *Frontend) Weighted(id tenant.ID) bool { return f.opts.Limits.Of(id).Metrics.Weighted }
