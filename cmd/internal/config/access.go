package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/clewtrace/clew/cmd/internal/browserguard"
	tenantsfile "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// BrowserHosts returns the names under which browsers may reach Clew: allowed_hosts, and those of its own links.
func (c *Config) BrowserHosts() (hosts browserguard.Hosts) {
	links := []string{c.ownUI(), strings.Replace(c.Ruler.ExternalURL, "{tenant}", "*", 1)}
	for _, entry := range slices.Concat(c.AllowedHosts, links) {
		_ = hosts.Add(entry) // checkAllowedHosts reports the entries, and a link need not have a name
	}
	return hosts
}

func (c *Config) checkAllowedHosts() (errs []error) {
	for _, entry := range c.AllowedHosts {
		if err := new(browserguard.Hosts).Add(entry); err != nil {
			errs = append(errs, c.keyError("allowed_hosts", "%w", err))
		}
	}
	return errs
}

// NeedsLogin reports whether other machines are kept from going around this process's gateway. With tls, client
// certificates do that.
func (c *Config) NeedsLogin() bool {
	return c.hasGateway() && !Loopback(c.ListenHost) && !c.TLS.Enabled() && c.UnauthenticatedAccess != "all"
}

// closesReceivers reports whether other machines must send their spans through this process's gateway.
func (c *Config) closesReceivers() bool { return c.NeedsLogin() && c.UnauthenticatedAccess == "none" }

// PortHost returns the address on which a port without a login listens, by a key such as ports.tempo.
func (c *Config) PortHost(key string) string {
	closed := c.NeedsLogin()
	switch key {
	case "ports.tempo", "ports.gateway_internal", "ports.metrics": // for probes and scrapers
		closed = false
	case "ports.otlp_grpc", "ports.otlp_http", "ports.jaeger_http", "ports.jaeger_grpc", "ports.jaeger_compact", "ports.jaeger_binary",
		"ports.zipkin", "ports.sampling_http", "ports.sampling_grpc":
		closed = c.closesReceivers()
	}
	if closed {
		return "127.0.0.1"
	}
	return c.ListenHost
}

// RestrictsRoutes reports whether other machines may reach a port, but only some of its routes.
func (c *Config) RestrictsRoutes(key string) bool {
	return c.NeedsLogin() && (key == "ports.tempo" || key == "ports.gateway_internal" || key == "ports.zipkin")
}

// checkUnauthenticatedAccess asks for a decision where either choice could be a bad surprise: open receivers would
// go around the login, and closed ones would cut off their senders.
func (c *Config) checkUnauthenticatedAccess() error {
	const key = "unauthenticated_access"
	if !c.NeedsLogin() || c.UnauthenticatedAccess != "auto" {
		return nil
	}
	var errs []error
	if c.Roles()&ring.Distributor != 0 && c.gatewayTakesSpans() {
		errs = append(errs, c.keyError(key, "senders can log in at the gateway, but with listen_host %s other machines can also send spans without a login: "+
			"set it to none if all senders use the gateway, or to ingest to keep the other receivers open", c.ListenHost))
	}
	if c.Roles()&ring.Frontend != 0 && c.Ports.JaegerStorage >= 0 {
		errs = append(errs, c.keyError(key, "ports.jaeger_storage lets other machines read and write around the gateway: "+
			"set it to none or ingest to close that port to them, or to all to keep every port open"))
	}
	return errors.Join(errs...)
}

// gatewayTakesSpans reports whether a role or a hook can let somebody send spans through the gateway.
func (c *Config) gatewayTakesSpans() bool {
	hasHook := func(t tenantsfile.Tenant) bool { return t.OPA != nil || t.OpenShift != nil }
	writes := func(r tenantsfile.Role) bool { return slices.Contains(r.Permissions, "write") }
	roles := c.rolesFile()
	return slices.ContainsFunc(c.gatewayTenants(), hasHook) || roles != nil && slices.ContainsFunc(roles.Roles, writes)
}
