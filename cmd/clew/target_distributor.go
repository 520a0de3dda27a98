package main

import (
	"context"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// buildDistributor builds the distributor and opens its receivers.
func (p *process) buildDistributor(context.Context) error {
	var to replicate.Ingesters
	var distributors func() int
	if c := p.cluster; c != nil {
		distributors = func() int { return len(c.ring.View().With(ring.Distributor)) }
		to = replicate.Of(c.ring.View, c.peers, p.c.Ring.ReplicationFactor)
	} else {
		to = replicate.Alone(p.ingester.Identity(), p.ingester)
	}
	forwarder, err := p.buildForwarder()
	if err != nil {
		return err
	}
	p.distributor, err = distributor.New(p.c.Distributor, to, distributor.Options{
		Logger: p.component("distributor"), Registerer: p.reg, Multitenancy: p.c.Multitenancy, Forward: forwarder,
		Limits: p.limits, Distributors: distributors, Trace: p.tracePushes(),
	})
	if err != nil {
		return err
	}
	p.atEnd(func() error { p.distributor.Close(); return nil })
	p.background(func(ctx context.Context) error { p.distributor.Run(ctx); return nil })
	s := grpc.NewServer(p.distributor.GRPCOptions()...)
	p.distributor.RegisterOTLP(s, p.guardExports())
	if err := p.openGRPCBeside("OTLP gRPC", "ports.otlp_grpc", p.c.Ports.OTLPGRPC, s, p.distributor.ToHTTP1); err != nil {
		return err
	}
	p.local.OTLPGRPC, p.local.OTLPHTTP = s, p.distributor.NewHTTPHandler()
	if err := p.openHTTP("OTLP HTTP", "ports.otlp_http", p.c.Ports.OTLPHTTP, p.local.OTLPHTTP); err != nil {
		return err
	}
	return p.openFormats()
}
