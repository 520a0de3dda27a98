package frontend

import (
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Derived returns the rules by which the spans of a tenant get their operations and weights.
func (f *Frontend) Derived(id tenant.ID) *derived.Rules { return f.opts.Limits.Derived(id) }

// Traffic returns the rules by which the spans of a tenant get their roles.
func (f *Frontend) Traffic(id tenant.ID) traffic.Rules { return traffic.RulesOf(f.opts.Limits, id) }

// Customers returns the span attributes that name the customers of a tenant. Several tenants together have those of the first.
func (f *Frontend) Customers(id tenant.ID) []string {
	return f.opts.Limits.Of(id.Each()[0]).Findings.CustomerAttributes
}
