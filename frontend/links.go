package frontend

import (
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Links returns the tenant's links from traces to other tools. The caller must not modify them.
func (f *Frontend) Links(id tenant.ID) *limits.Links { return &f.opts.Limits.Of(id).Links }

// LogLimits reports whether a tenant keeps new log records, and returns which.
func (f *Frontend) LogLimits(id tenant.ID) (kept bool, logs limits.Logs) {
	l := f.opts.Limits.Of(id)
	return l.KeepsLogs(), l.Logs
}
