package config

import (
	"net"
	"os"
	"path"
	"strconv"

	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// RulerConfig returns the ruler's configuration, with defaults derived from other sections.
func (c *Config) RulerConfig() ruler.Config {
	cfg := c.Ruler
	if cfg.ExternalURL == "" {
		cfg.ExternalURL = c.ownUI()
	}
	if len(cfg.TenantNames) == 0 && c.hasGateway() {
		cfg.TenantNames = map[string]string{}
		for _, t := range c.gatewayTenants() {
			cfg.TenantNames[string(t.ID)] = t.Name
		}
	}
	return cfg
}

// ownUI returns the most likely URL of the UI, as the default of ruler.external_url.
func (c *Config) ownUI() string {
	scheme, host, port, base := "http://", c.ListenHost, c.Ports.Jaeger, path.Clean(c.UI.BasePath)
	if c.hasGateway() {
		host = c.GatewayHost()
		port = c.Ports.Gateway
		base = c.tenantPath("{tenant}")
		if c.Gateway.TLS.CertFile != "" {
			scheme = "https://"
		}
	}
	if name, err := os.Hostname(); err == nil && net.ParseIP(host).IsUnspecified() {
		host = name
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port)) + base
}

// checkRuleFiles validates the rule files and returns a summary for --verify-config.
func (c *Config) checkRuleFiles() (report []string, err error) {
	if c.Roles()&ring.Frontend == 0 {
		return nil, nil
	}
	cfg := c.RulerConfig()
	l, _ := limits.New(c.Limits, limits.Options{}) // ValidateFiles reports errors in the limits
	return cfg.CheckFiles(ruler.Options{Multitenancy: c.Multitenancy, Limits: l, PromQL: c.Frontend.PromQL, MaxMetricsRange: c.Querier.BackgroundRange()})
}
