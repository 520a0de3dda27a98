package config

import (
	"fmt"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

// checkPorts reports ports that this process would open twice.
func (c *Config) checkPorts() (errs []error) {
	type port struct {
		number int
		udp    bool
	}
	taken := map[port]string{}
	roles, p := c.Roles(), &c.Ports
	for _, d := range []struct {
		key  string
		port int
		open bool
		udp  bool
	}{
		{"ports.tempo", p.Tempo, true, false},
		{"ports.metrics", p.Metrics, true, false},
		{"ports.otlp_grpc", p.OTLPGRPC, roles&ring.Distributor != 0, false},
		{"ports.otlp_http", p.OTLPHTTP, roles&ring.Distributor != 0, false},
		{"ports.jaeger_http", p.JaegerHTTP, roles&ring.Distributor != 0, false},
		{"ports.jaeger_grpc", p.JaegerGRPC, roles&ring.Distributor != 0, false},
		{"ports.jaeger_compact", p.JaegerCompact, roles&ring.Distributor != 0, true},
		{"ports.jaeger_binary", p.JaegerBinary, roles&ring.Distributor != 0, true},
		{"ports.sampling_http", p.SamplingHTTP, roles&ring.Distributor != 0, false},
		{"ports.sampling_grpc", p.SamplingGRPC, roles&ring.Distributor != 0, false},
		{"ports.zipkin", p.Zipkin, roles&(ring.Distributor|ring.Frontend) != 0, false},
		{"ports.jaeger", p.Jaeger, roles&ring.Frontend != 0, false},
		{"ports.jaeger_query_grpc", p.JaegerQueryGRPC, roles&ring.Frontend != 0, false},
		{"ports.jaeger_storage", p.JaegerStorage, roles&ring.Frontend != 0, false},
		{"ports.tempo_grpc", p.TempoGRPC, roles&ring.Frontend != 0, false},
		{"ports.internal", p.Internal, c.Ring.Enabled, false},
		{"ring.port", c.Ring.Port, c.Ring.Enabled, false},
		{"ring.port", c.Ring.Port, c.Ring.Enabled, true},
		{"ports.gateway", p.Gateway, roles&ring.Gateway != 0 && c.Gateway.Enabled(), false},
		{"ports.gateway_grpc", p.GatewayGRPC, roles&ring.Gateway != 0 && c.Gateway.Enabled(), false},
		{"ports.gateway_internal", p.GatewayInternal, roles&ring.Gateway != 0 && c.Gateway.Enabled(), false},
	} {
		if !d.open || d.port <= 0 {
			continue
		}
		at := port{d.port, d.udp}
		if first := taken[at]; first != "" {
			errs = append(errs, c.Named(d.key, fmt.Errorf("%s: port %d is already used by %s: choose another one", d.key, d.port, first)))
			continue
		}
		taken[at] = d.key
	}
	return errs
}
