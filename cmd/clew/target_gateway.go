package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/clewtrace/clew/cmd/internal/warnings"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/relay"
	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// buildGateway builds the gateway. It passes authorized requests to the components of this process, or
// else to the configured upstreams.
func (p *process) buildGateway(context.Context) error {
	c := p.c.GatewayConfig()
	if !c.Enabled() {
		return nil
	}
	log := p.component("gateway")
	up := c.Upstreams.Remote(p.clientTLS(), log)
	if p.local.Jaeger != nil {
		up.Jaeger, up.JaegerGRPC, up.Tempo = p.local.Jaeger, p.local.JaegerGRPC, p.local.Tempo
	}
	if p.distributor != nil {
		up.OTLPHTTP, up.OTLPGRPC = p.local.OTLPHTTP, p.local.OTLPGRPC
	}
	g, err := gateway.New(*c, gateway.Options{Logger: log, Registerer: p.reg, Upstreams: up, PeerTLS: p.clientTLS(), Logouts: p.gatewayLogouts()})
	if err != nil {
		return err
	}
	p.background(func(ctx context.Context) error { g.Run(ctx); return nil })
	p.watchStoredTenants()
	secure, err := g.ServerTLS()
	if err != nil {
		return err
	}
	host := p.c.GatewayHost()
	if err := p.openGatewayGRPC(host, secure, g); err != nil {
		return err
	}
	l, err := listen(host, p.c.Ports.Gateway, "Gateway", "ports.gateway")
	if err != nil {
		return err
	}
	p.listeners = append(p.listeners, newHTTPListener(l, "Gateway", "ports.gateway", p.closeOnShutdown(p.guards.protect("ports.gateway", g)), secure, headLimit(p.c)))
	inside := http.NewServeMux()
	inside.Handle("/", newOpsHandler(&ops{process: p}))
	inside.Handle(authn.RenewalPath, g.RenewalHandler())
	return p.openHTTP("Gateway: /metrics, /status", "ports.gateway_internal", p.c.Ports.GatewayInternal, inside)
}

// gatewayLogouts returns where the gateway keeps ended sessions, or nil if it has no frontend to log in to.
func (p *process) gatewayLogouts() logouts.Source {
	if p.hasRole(ring.Frontend) {
		return p.storedLogouts()
	}
	up := p.c.Gateway.Upstreams
	if address := cmp.Or(up.Tempo, up.Jaeger); address != "" {
		return logouts.Ask(address, p.clientTLS())
	}
	return nil
}

// watchStoredTenants warns of the stored tenants that no login reaches.
func (p *process) watchStoredTenants() {
	list := p.storedTenants
	if p.store == nil {
		frontend := p.c.Gateway.Upstreams.Tempo
		if frontend == "" {
			return
		}
		list = warnings.AskFrontend(frontend, p.clientTLS())
	}
	p.background(func(ctx context.Context) error {
		if p.stores != nil {
			select {
			case <-p.bucketIsOwn:
			case <-ctx.Done():
			}
		}
		p.warnings.WatchStored(ctx, list)
		return nil
	})
}

// storedTenants implements warnings.StoredTenants with the store and the WAL of this process.
func (p *process) storedTenants(ctx context.Context) ([]tenant.ID, error) {
	if err := p.storeProblem("tenants"); err != nil {
		return nil, err
	}
	var live []tenant.ID
	if p.ingester != nil {
		for p.ingester.Replaying() {
			if !wait.Sleep(ctx, time.Second) {
				return nil, ctx.Err()
			}
		}
		for _, t := range p.ingester.Stats().Tenants {
			live = append(live, t.Tenant)
		}
	}
	return p.c.StoredTenants(ctx, p.store, live)
}

// guardTenants keeps the tenants of a separate gateway from sharing the spans of a process without multitenancy.
func (p *process) guardTenants(h http.Handler) http.Handler {
	if p.c.Multitenancy {
		return h
	}
	return gateway.RefuseSeveralTenants(h)
}

// guardExports is like guardTenants, for OTLP over gRPC.
func (p *process) guardExports() distributor.Authorize {
	if p.c.Multitenancy {
		return nil
	}
	return gateway.RefuseExportOfSeveralTenants
}

// openGatewayGRPC opens the gateway's OTLP/gRPC port. If this process has a distributor, that serves the
// port directly. Otherwise requests are relayed unchanged.
func (p *process) openGatewayGRPC(host string, secure *tls.Config, g *gateway.Gateway) error {
	const name, key = "Gateway, OTLP gRPC", "ports.gateway_grpc"
	l, err := listen(host, p.c.Ports.GatewayGRPC, name, key)
	if err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	if p.distributor == nil {
		s := relay.New(relay.Options{
			Dial: p.c.Gateway.Upstreams.DialOTLP(p.clientTLS()), Authorize: g.AuthorizeRelayedExport, TLS: secure,
			MaxRequestBytes: int(max(p.c.Gateway.MaxBodyBytes, p.c.Distributor.MaxRequestBytes)),
			Logger:          p.component("gateway"), Registerer: p.reg,
		})
		p.listeners = append(p.listeners, newGRPCListener(l, name, key, s))
		return nil
	}
	o := p.distributor.GRPCOptions()
	if secure != nil {
		o = append(o, grpc.Creds(credentials.NewTLS(secure)))
	}
	s := grpc.NewServer(o...)
	p.distributor.RegisterOTLP(s, g.AuthorizeExport)
	p.listeners = append(p.listeners, newGRPCListener(l, name, key, s))
	return nil
}
