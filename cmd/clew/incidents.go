package main

import (
	"context"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/eventseries"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// buildIncidents keeps the findings of tenants, and hands their alerts to the notifier.
func (p *process) buildIncidents(context.Context) error {
	if p.store == nil {
		return nil
	}
	cfg := p.c.RulerConfig()
	page := "/incident/"
	if p.c.UI.Path != "" { // Jaeger's UI has no page for findings
		page = "/api/clew/incidents?id="
	}
	p.incidents = incidents.New(p.c.Findings, incidents.Options{
		Querier: frontend.InEnvironment(p.backgroundQuerier()), Store: p.store, Clock: p.clock, Limits: p.limits.Of, Multitenancy: p.c.Multitenancy, QueryOffset: cfg.QueryOffset,
		RetentionIsSet: p.c.Origin("limits.findings.retention") != "", RetentionDelay: p.c.Compactor.RetentionRulesDelay,
		Notifier: p.notifications, ExternalLabels: cfg.ExternalLabels, Logger: p.component("findings"), Registerer: p.reg,
		MaxMetricsRange: p.c.Querier.BackgroundRange(),
		Traffic:         func(id tenant.ID) traffic.Rules { return traffic.RulesOf(p.limits, id) },
		Link:            func(id tenant.ID, incident string) string { return cfg.UIOf(id) + page + incident },
		Tombstones: func(ctx context.Context, id tenant.ID) (out []incidents.Tombstone, _ error) {
			s, err := p.newestManifest(ctx, id)
			if err != nil {
				return nil, err
			}
			for _, t := range s.Tombstones {
				out = append(out, incidents.Tombstone{Seq: t.Seq, ID: t.ID, WholeTenant: t.StoredBefore != 0})
			}
			return out, nil
		},
	})
	p.places.Erase.Add("findings", p.incidents.Purge)
	return p.runDuty("limits.findings", func(ctx context.Context) { p.incidents.Run(ctx, p.duties.Runner) })
}

// backgroundQuerier is the querier of duties, with the limit for work that runs all the time.
func (p *process) backgroundQuerier() call.Methods {
	return call.LimitScans(p.duties.querier, p.c.Querier.BackgroundRange(), p.limits)
}

// events supplies PromQL with the stored incidents, and with the deployments that a querier shows. most is the
// longest range of their queries, or 0.
func (p *process) events(q rollups.Source, most time.Duration) promeval.Events {
	return eventseries.Source{Querier: q, Incidents: p.storedFindings, Limits: p.limits, MaxMetricsRange: most}.Events
}

// storedFindings fails until the store is known to belong to this process.
func (p *process) storedFindings() (*incidents.Keeper, error) {
	return p.incidents, p.storeProblem("past incidents")
}
