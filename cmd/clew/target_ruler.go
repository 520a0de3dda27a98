package main

import (
	"context"
	"fmt"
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
		MaxMetricsRange: p.c.Querier.MaxMetricsRange, JaegerUI: p.c.UI.Path != "", Notifier: p.notifications, Logger: p.component("ruler"), Registerer: p.reg,
		Origin: p.c.Origin, RetentionDelay: p.c.Compactor.RetentionRulesDelay,
		// Stored rules share the topic of limits, which frontends of every release can receive.
		Notify: p.notifier(ring.LimitsChanged), StoreProblem: func() error { return p.storeProblem("rules") }, ClusterProblem: p.frontendWithoutRules}
	o.Events = p.events(o.Querier)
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

// storedRulesReaders describes the first release that reads each version of stored rules. The ring knows a
// release only by its block format.
var storedRulesReaders = map[uint32]struct {
	blockFormat int
	what        string
}{
	1: {4, "stored rules"},
	2: {5, "stored rules with an environment"},
	3: {6, "stored rules with requests or span:class"},
	4: {7, "stored rules with span:outcome, span:callOutcome, span:code, the class stream, + on strings or count_distinct_over_time()"},
}

// olderFrontend returns an error if the ring has a frontend that would ignore the stored rules of its tenants.
func (p *process) olderFrontend() error { return p.frontendWithoutRules(1) }

// frontendWithoutRules returns an error if the ring has a frontend that cannot read a version of stored rules.
func (p *process) frontendWithoutRules(version uint32) error {
	if p.cluster == nil {
		return nil
	}
	reader := storedRulesReaders[version]
	for _, i := range p.cluster.ring.View().With(ring.Frontend) {
		if i.Reads.Block < reader.blockFormat {
			return fmt.Errorf("the frontend %s runs an earlier release, which does not evaluate %s: upgrade all frontends first", i.Name, reader.what)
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
