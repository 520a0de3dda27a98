package config

import (
	"cmp"
	"errors"
	"os"
	"path"

	"github.com/clewtrace/clew/gateway"
	tenantsfile "github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// checkGateway reports invalid or missing gateway settings.
func (c *Config) checkGateway(roles ring.Roles) (errs []error) {
	g := &c.Gateway
	for _, v := range g.Check() {
		v.Key = "gateway." + v.Key
		errs = append(errs, c.Named(v.Key, v))
	}
	switch {
	case roles&ring.Gateway == 0:
	case !g.Enabled():
		if roles == ring.Gateway {
			errs = append(errs, c.Named("gateway.tenants_file", errors.New("gateway.tenants_file: a gateway needs this file, which defines the tenants and how their users log in")))
		}
	case roles == ring.Gateway && g.Upstreams == gateway.UpstreamsConfig{}:
		errs = append(errs, c.Named("gateway.upstreams", errors.New("gateway.upstreams: set the addresses of the distributors and frontends")))
	}
	return errs
}

// GatewayConfig returns the gateway's configuration. The key multitenancy says nothing in a separate gateway, which
// serves several tenants without it.
func (c *Config) GatewayConfig() *gateway.Config {
	cfg := c.Gateway
	if c.Roles() != ring.Gateway && !c.Multitenancy {
		cfg.SingleTenant = true
	}
	return &cfg
}

// gatewayTenants returns the tenants of the gateway, or none if their file has errors, which the gateway reports.
func (c *Config) gatewayTenants() []tenantsfile.Tenant {
	doc, _ := os.ReadFile(c.Gateway.TenantsFile)
	file, err := tenantsfile.Parse(doc, c.GatewayConfig().SingleTenant)
	if err != nil {
		return nil
	}
	return file.Tenants
}

// tenantPath returns the path of a tenant at the gateway.
func (c *Config) tenantPath(name string) string {
	return path.Join("/", c.Gateway.BasePath, "api/traces/v1", name)
}

// GatewayHost is the address on which the gateway's ports are open.
func (c *Config) GatewayHost() string { return cmp.Or(c.Gateway.ListenHost, c.ListenHost) }

// hasGateway reports whether this process runs a gateway.
func (c *Config) hasGateway() bool { return c.Roles()&ring.Gateway != 0 && c.Gateway.Enabled() }
