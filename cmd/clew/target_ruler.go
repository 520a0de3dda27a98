package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"strconv"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/frontend/promapi"
	tenantsfile "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/ruler"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// buildRuler evaluates the rules and objectives of tenants. Without rule files it still serves its API,
// evaluates stored rules, and sends stale markers to remote write for rules that were removed.
func (p *process) buildRuler(context.Context) (err error) {
	cfg := p.c.rulerConfig()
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

// hasGateway reports whether this process runs a gateway.
func (c *config) hasGateway() bool { return c.roles()&ring.Gateway != 0 && c.Gateway.Enabled() }

// rulerConfig returns the ruler's configuration, with defaults derived from other sections.
func (c *config) rulerConfig() ruler.Config {
	cfg := c.Ruler
	if cfg.ExternalURL == "" {
		cfg.ExternalURL = c.ownUI()
	}
	if len(cfg.TenantNames) == 0 && c.hasGateway() {
		cfg.TenantNames = map[string]string{}
		doc, _ := os.ReadFile(c.Gateway.TenantsFile) // the gateway reports errors in this file
		if file, err := tenantsfile.Parse(doc); err == nil {
			for _, t := range file.Tenants {
				cfg.TenantNames[string(t.ID)] = t.Name
			}
		}
	}
	return cfg
}

// ownUI returns the most likely URL of the UI, as the default of ruler.external_url.
func (c *config) ownUI() string {
	scheme, host, port, base := "http://", c.ListenHost, c.Ports.Jaeger, path.Clean(c.UI.BasePath)
	if c.hasGateway() {
		if host, port, base = c.gatewayHost(), c.Ports.Gateway, "/api/traces/v1/{tenant}"; c.Gateway.TLS.CertFile != "" {
			scheme = "https://"
		}
	}
	if name, err := os.Hostname(); err == nil && net.ParseIP(host).IsUnspecified() {
		host = name
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port)) + base
}

// checkRuleFiles validates the rule files and returns a summary for --verify-config.
func (c *config) checkRuleFiles() (report []string, err error) {
	if c.roles()&ring.Frontend == 0 {
		return nil, nil
	}
	cfg := c.rulerConfig()
	l, _ := limits.New(c.Limits, limits.Options{}) // validateFiles reports errors in the limits
	return cfg.CheckFiles(ruler.Options{Multitenancy: c.Multitenancy, Limits: l, PromQL: c.Frontend.PromQL, MaxMetricsRange: c.Querier.MaxMetricsRange})
}
