package config

import (
	"cmp"
	"errors"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/gateway"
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
	case roles != ring.Gateway && !c.Multitenancy:
		errs = append(errs, c.Named("multitenancy", errors.New("multitenancy: a gateway passes on the tenant of each request: set multitenancy=true")))
	case roles == ring.Gateway && g.Upstreams == gateway.UpstreamsConfig{}:
		errs = append(errs, c.Named("gateway.upstreams", errors.New("gateway.upstreams: set the addresses of the distributors and frontends")))
	}
	return errs
}

// GatewayHost is the address on which the gateway's ports are open.
func (c *Config) GatewayHost() string { return cmp.Or(c.Gateway.ListenHost, c.ListenHost) }

// hasGateway reports whether this process runs a gateway.
func (c *Config) hasGateway() bool { return c.Roles()&ring.Gateway != 0 && c.Gateway.Enabled() }
