package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/ruler"
	"github.com/clewtrace/clew/storage/deletion"
)

// buildRuler evaluates the rules and objectives of tenants. Without rule files it still serves its API,
// evaluates stored rules, and sends stale markers to remote write for rules that were removed.
func (p *process) buildRuler(context.Context) (err error) {
	cfg := p.c.RulerConfig()
	o := ruler.Options{Querier: p.duties.querier, PromQL: p.c.Frontend.PromQL, Memory: p.queryMemory(), Limits: p.limits, Store: p.store, Clock: p.clock, Multitenancy: p.c.Multitenancy,
		MaxMetricsRange: p.c.Querier.MaxMetricsRange, JaegerUI: p.c.UI.Path != "", Logger: p.component("ruler"), Registerer: p.reg,
		// Stored rules share the topic of limits, which frontends of every release can receive.
		Notify: p.notifier(ring.LimitsChanged), StoreProblem: func() error { return p.storeProblem("rules") }, ClusterProblem: p.olderFrontend}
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

// eraseStoredRules removes the values that a deletion's query names from the stored rules.
func (p *process) eraseStoredRules(ctx context.Context, r *deletion.Record) error {
	return ruler.EraseStoredRules(ctx, ruler.Options{Store: p.store, Logger: p.component("ruler")}, r.Tenant, r)
}

// storedRulesFormat is the block format of the first release that evaluates stored rules.
const storedRulesFormat = 4

// olderFrontend returns an error if the ring has a frontend that would ignore the stored rules of its tenants.
func (p *process) olderFrontend() error {
	if p.cluster == nil {
		return nil
	}
	for _, i := range p.cluster.ring.View().With(ring.Frontend) {
		if i.Reads.Block < storedRulesFormat {
			return fmt.Errorf("the frontend %s runs an earlier release, which does not evaluate stored rules: upgrade all frontends first", i.Name)
		}
	}
	return nil
}

// rulerRoutes returns the ruler's routes, under the prefix of the Prometheus API.
func (p *process) rulerRoutes() map[string]http.HandlerFunc {
	routes := map[string]http.HandlerFunc{}
	for path, h := range p.ruler.Handlers() {
		routes["GET "+promapi.Prefix+path] = h
	}
	return routes
}
