package main

import (
	"net/http"

	"github.com/clewtrace/clew/internal/usage"
)

// usage returns the service behind the Usage page.
func (p *process) usage() *usage.Service {
	return usage.New(p.c.Usage, usage.Options{
		Store: p.store, Manifest: p.newestManifest, Ready: p.storeReady("the Usage page"), Archive: p.archive, Limits: p.limits,
		Retention: p.c.Compactor.RetentionOf, Multitenancy: p.c.Multitenancy, LimitsFile: p.c.Limits.File != "", Registerer: p.reg,
	})
}

func (o *ops) usageMetrics(w http.ResponseWriter, r *http.Request) {
	o.distributor.UsageMetrics().ServeHTTP(w, r)
}
