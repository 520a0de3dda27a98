package main

import (
	"context"
	"net/http"
	"net/url"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/deletion"
)

// buildRuler evaluates the rules and objectives of tenants. Without rule files it still serves its API,
// evaluates stored rules, and sends stale markers to remote write for rules that were removed.
func (p *process) buildRuler(context.Context) (err error) {
	cfg := p.c.RulerConfig()
	o := ruler.Options{Querier: frontend.InEnvironment(call.To(p.duties.querier)), InEnvironment: inEnvironment,
		PromQL: p.c.Frontend.PromQL, Memory: p.queryMemory(), Limits: p.limits, Store: p.store, Clock: p.clock, Multitenancy: p.c.Multitenancy,
		MaxMetricsRange: p.c.Querier.BackgroundRange(), JaegerUI: p.c.UI.Path != "", Notifier: p.notifications, Logger: p.component("ruler"), Registerer: p.reg,
		Origin: p.c.Origin, RetentionDelay: p.c.Compactor.RetentionRulesDelay,
		// Stored rules share the topic of limits.
		Notify: p.notifier(ring.LimitsChanged), StoreProblem: func() error { return p.storeProblem("rules") },
		MayMigrate: func() bool { return p.writes.Writes().MayMigrate() }}
	o.Events = p.events(o.Querier, o.MaxMetricsRange)
	if o.Retention, err = p.shortestRetention("ruler"); err != nil {
		return err
	}
	if p.remoteWrite != nil {
		o.Record = p.remoteWrite.Record
	}
	if p.ruler, err = ruler.New(cfg, o); err != nil || cfg.Path == "" && p.remoteWrite == nil && p.store == nil {
		return err
	}
	p.runningRuler.Store(p.ruler)
	p.places.Hide.Add("alerts", p.ruler.BeginPurge)
	p.places.Erase.Add("alerts", p.ruler.Purge)
	return p.runDuty("ruler.path", func(ctx context.Context) { p.ruler.Run(ctx, p.duties.Runner) })
}

func inEnvironment(ctx context.Context, name string) (context.Context, error) {
	return frontend.SelectEnvironment(frontend.AllEnvironments(ctx), url.Values{frontend.EnvironmentParam: {name}})
}

// previewRulesDeletion says what a deletion would remove from the stored rules and the alerts.
func (p *process) previewRulesDeletion(ctx context.Context, r *deletion.Record) ([]string, error) {
	return ruler.PreviewDeletion(ctx, ruler.Options{Store: p.store, Limits: p.limits}, r)
}

// eraseStoredRules removes the values that a deletion's query names from the stored rules.
func (p *process) eraseStoredRules(ctx context.Context, r *deletion.Record) error {
	return ruler.EraseStoredRules(ctx, ruler.Options{Store: p.store, Limits: p.limits, Logger: p.component("ruler")}, r.Tenant, r)
}

// rulerRoutes returns the ruler's routes, under the prefix of the Prometheus API.
func (p *process) rulerRoutes() map[string]http.HandlerFunc {
	routes := map[string]http.HandlerFunc{}
	for path, h := range p.ruler.Handlers() {
		routes["GET "+promapi.Prefix+path] = h
	}
	return routes
}
