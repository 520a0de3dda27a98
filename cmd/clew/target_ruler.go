package main

import (
	"context"
	"net"
	"os"
	"path"
	"strconv"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/ruler"
)

// buildRuler evaluates the rules and objectives of tenants. Without any it is there for its API.
func (p *process) buildRuler(context.Context) (err error) {
	cfg := p.c.Ruler
	if cfg.ExternalURL == "" {
		cfg.ExternalURL = p.c.ownUI()
	}
	o := ruler.Options{Querier: p.duties.answerer, PromQL: p.c.Frontend.PromQL, Limits: p.limits, Store: p.store, Multitenancy: p.c.Multitenancy,
		Logger: p.component("ruler"), Registerer: p.reg}
	if p.remoteWrite != nil {
		o.Record = p.remoteWrite.Record
	}
	if p.ruler, err = ruler.New(cfg, o); err != nil || cfg.Path == "" {
		return err
	}
	return p.runDuty("ruler.path", func(ctx context.Context) { p.ruler.Run(ctx, p.duties.Runner) })
}

// ownUI returns where people most likely reach the UI, as ruler.external_url has it.
func (c *config) ownUI() string {
	host := "localhost"
	if name, err := os.Hostname(); err == nil && !loopback(c.ListenHost) {
		host = name
	}
	scheme, port, base := "http://", c.Ports.Jaeger, path.Clean(c.UI.BasePath)
	if c.roles()&ring.Gateway != 0 {
		if port, base = c.Ports.Gateway, "/api/traces/v1/{tenant}"; c.Gateway.TLS.CertFile != "" {
			scheme = "https://"
		}
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port)) + base
}

// checkRuleFiles reads them, and returns lines about them for --verify-config.
func (c *config) checkRuleFiles() (report []string, err error) {
	if c.roles()&ring.Frontend == 0 {
		return nil, nil
	}
	return c.Ruler.CheckFiles(c.Multitenancy)
}
