package main

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// gatewaySetup is a server with a built-in gateway, and a separate gateway process in front of it.
type gatewaySetup struct {
	server, gateway *harness.Server
	// For each run, perMillion is the gateway process's CPU seconds per million spans, and share is the
	// percentage that the built-in gateway added to the server's CPU time.
	perMillion, share []float64
	// slower is the latency that the gateway process adds to lookups by ID, in milliseconds.
	slower []float64
	direct float64 // their latency without the gateway
}

// benchToken authenticates the benchmark's tenant.
const benchToken = "bench"

// startGateway starts the server and the gateway process.
func (l *lab) startGateway() (g *gatewaySetup, err error) {
	tenants, roles := filepath.Join(l.Dir, "tenants.yaml"), filepath.Join(l.Dir, "rbac.yaml")
	for file, text := range map[string]string{
		tenants: fmt.Sprintf("tenants:\n- {name: bench, id: bench, tokens: [{subject: bench, sha256: %x}]}\n", sha256.Sum256([]byte(benchToken))),
		roles:   "roles:\n- {name: all, resources: [traces], tenants: [bench], permissions: [read, write]}\nroleBindings:\n- {name: all, roles: [all], subjects: [{kind: user, name: bench}]}\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	settings := []string{"multitenancy=true", "gateway.tenants_file=" + tenants, "gateway.rbac_file=" + roles}
	g = new(gatewaySetup)
	if g.server, err = l.NewServer("", settings...); err != nil {
		return nil, err
	}
	g.gateway, err = l.NewServer("", append(settings, "target=gateway",
		"gateway.upstreams.otlp_grpc="+g.server.Addr(harness.PortOTLPGRPC), "gateway.upstreams.otlp_http="+g.server.Addr(harness.PortOTLPHTTP),
		"gateway.upstreams.jaeger="+g.server.Addr(harness.PortJaeger), "gateway.upstreams.tempo="+g.server.Addr(harness.PortTempo))...)
	if err != nil {
		g.server.Kill()
		return nil, err
	}
	return g, nil
}

// pushed sends spans to port d of the process to, and returns the CPU time that the process of used until
// all spans were in blocks.
func (l *lab) pushed(g *gatewaySetup, to *harness.Server, d harness.Port, of *harness.Server, seed uint64) (time.Duration, error) {
	before, err := host.CPU(of.PID())
	if err != nil {
		return 0, err
	}
	if _, err := l.Send(l.Ctx, harness.Traffic{To: []*harness.Server{to}, Seed: seed, Spans: l.Spans, Port: d,
		Headers: map[string]string{"x-scope-orgid": "bench", "authorization": "Bearer " + benchToken}}); err != nil {
		return 0, err
	}
	if err := g.server.Flush(l.Ctx); err != nil {
		return 0, err
	}
	after, err := host.CPU(of.PID())
	return after - before, err
}

// gatewayRuns is how often the paths with and without the gateway alternate. Repetition is needed because
// their difference is smaller than the noise between runs.
const gatewayRuns = 5

func (l *lab) guard() (*gatewaySetup, error) {
	return l.guarded.get(func() (*gatewaySetup, error) {
		g, err := l.startGateway()
		if err != nil {
			return nil, err
		}
		millions := float64(l.Spans) / 1e6
		for n := range gatewayRuns + 1 {
			seed := l.Seed + uint64(n)
			apart, err := l.pushed(g, g.gateway, harness.PortGatewayGRPC, g.gateway, seed)
			if err != nil {
				return g, err
			}
			plain, err := l.pushed(g, g.server, harness.PortOTLPGRPC, g.server, seed+1000)
			if err != nil {
				return g, err
			}
			inside, err := l.pushed(g, g.server, harness.PortGatewayGRPC, g.server, seed+2000)
			if err != nil {
				return g, err
			}
			if n == 0 { // warm-up run for pools and caches
				continue
			}
			g.perMillion = append(g.perMillion, apart.Seconds()/millions)
			g.share = append(g.share, 100*(inside.Seconds()/plain.Seconds()-1))
			l.Progress("gateway: %.2f CPU-s apart; server %.2f CPU-s, %.2f with the gateway in it", apart.Seconds(), plain.Seconds(), inside.Seconds())
		}
		return g, l.lookThrough(g)
	})
}

// lookThrough looks up missing traces alternately with and without the gateway. The gateway's overhead
// does not depend on the answer.
func (l *lab) lookThrough(g *gatewaySetup) error {
	one := func(s *harness.Server, d harness.Port, path string, h http.Header) (float64, error) {
		began := time.Now()
		_, err := s.Get(d, path, h)
		return float64(time.Since(began).Microseconds()) / 1000, wantStatus(err, http.StatusNotFound)
	}
	var direct, through []float64
	for n := range 500 {
		id := fmt.Sprintf("%016x%016x", 0x9e3779b97f4a7c15*uint64(n+1), n)
		a, err := one(g.server, harness.PortJaeger, "/api/traces/"+id, http.Header{"X-Scope-Orgid": {"bench"}})
		if err != nil {
			return err
		}
		b, err := one(g.gateway, harness.PortGateway, "/api/traces/v1/bench/api/traces/"+id, http.Header{"Authorization": {"Bearer " + benchToken}})
		if err != nil {
			return err
		}
		direct, through = append(direct, a), append(through, b)
	}
	g.direct = harness.Median(direct)
	g.slower = []float64{harness.Median(through) - g.direct}
	return nil
}

func gatewayCPU(l *lab) (measured, error) {
	g, err := l.guard()
	if err != nil {
		return measured{}, err
	}
	return measured{values: g.perMillion, format: "%.2f CPU-s"}, nil
}

func gatewayShare(l *lab) (measured, error) {
	g, err := l.guard()
	if err != nil {
		return measured{}, err
	}
	return measured{values: g.share, of: "pairs of runs", format: "%.1f %%"}, nil
}

func gatewayQuery(l *lab) (measured, error) {
	g, err := l.guard()
	if err != nil {
		return measured{}, err
	}
	return measured{values: g.slower, format: "%.2f ms", note: fmt.Sprintf("median of 500 look-ups, %.2f ms without it", g.direct)}, nil
}
