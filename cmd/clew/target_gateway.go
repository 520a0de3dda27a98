package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/clewtrace/clew/gateway"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/relay"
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
