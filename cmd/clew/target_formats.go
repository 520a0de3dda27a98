package main

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/sampling"
	"github.com/clewtrace/clew/storage/tenant"
)

// reloadInterval is how often the sampling and forwarding files are checked for changes.
const reloadInterval = 10 * time.Second

// openFormats opens the ports of a distributor for clients that do not speak OTLP.
func (p *process) openFormats() error {
	s, err := sampling.New(p.c.Distributor.SamplingFile, p.component("distributor"))
	if err != nil {
		return err
	}
	p.background(func(ctx context.Context) error { s.Run(ctx, reloadInterval); return nil })
	collector, samplingServer := grpc.NewServer(p.distributor.GRPCOptions()...), grpc.NewServer(p.distributor.GRPCOptions()...)
	p.distributor.RegisterJaeger(collector)
	s.Register(collector) // as on Jaeger's collector
	s.Register(samplingServer)

	ports := &p.c.Ports
	for _, d := range []struct {
		name, key string
		port      int
		open      func(name, key string, port int) error
	}{
		{"Jaeger spans, HTTP", "ports.jaeger_http", ports.JaegerHTTP, func(name, key string, port int) error {
			return p.openHTTP(name, key, port, p.distributor.NewJaegerHandler())
		}},
		{"Jaeger spans, gRPC", "ports.jaeger_grpc", ports.JaegerGRPC, func(name, key string, port int) error {
			return p.openGRPC(name, key, port, collector)
		}},
		{"Jaeger spans, UDP compact", "ports.jaeger_compact", ports.JaegerCompact, p.packets(p.distributor.NewJaegerCompactUDP)},
		{"Jaeger spans, UDP binary", "ports.jaeger_binary", ports.JaegerBinary, p.packets(p.distributor.NewJaegerBinaryUDP)},
		{"Zipkin spans", "ports.zipkin", ports.Zipkin, func(name, key string, port int) error {
			if p.servesZipkinQueries() { // the frontend opens the port for spans and queries
				p.zipkinSpans = p.distributor.NewZipkinHandler()
				return nil
			}
			return p.openHTTP(name, key, port, p.distributor.NewZipkinHandler())
		}},
		{"Jaeger sampling, HTTP", "ports.sampling_http", ports.SamplingHTTP, func(name, key string, port int) error {
			return p.openHTTP(name, key, port, s.Handler())
		}},
		{"Jaeger sampling, gRPC", "ports.sampling_grpc", ports.SamplingGRPC, func(name, key string, port int) error {
			return p.openGRPC(name, key, port, samplingServer)
		}},
	} {
		if d.port < 0 {
			continue
		}
		if err := d.open(d.name, d.key, d.port); err != nil {
			return err
		}
	}
	return nil
}

// packets returns a function that opens a UDP receiver. The port stays closed if no tenant is configured
// for UDP, or if TLS is required, which UDP cannot provide.
func (p *process) packets(of func(*net.UDPConn, tenant.ID) *distributor.UDPReceiver) func(name, key string, port int) error {
	to := tenant.Single
	if p.c.Multitenancy {
		to = tenant.ID(p.c.Distributor.PacketTenant)
	}
	return func(name, key string, port int) error {
		if to == "" || p.secure(tls.NoClientCert) != nil {
			return nil
		}
		return p.openPackets(name, key, port, func(conn *net.UDPConn) *distributor.UDPReceiver { return of(conn, to) })
	}
}
