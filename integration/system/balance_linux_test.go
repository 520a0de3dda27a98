package system

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// balancer acts as a load balancer: it polls /ready of its members, and picks the ready ones round-robin.
// It never retries a request.
type balancer struct {
	all  []*member
	late atomic.Int64 // how often it may have sent to a process that had ended

	mu    sync.Mutex
	ready []*member
	next  int
}

const (
	// lookEvery is the polling interval of a balancer.
	lookEvery = 250 * time.Millisecond
	// shutdownDelay is the shutdown_delay of the processes of a fleet.
	shutdownDelay = time.Second
)

func newBalancer(all []*member) *balancer {
	return &balancer{all: slices.Clone(all), ready: slices.Clone(all)}
}

// run polls the members' readiness until ctx ends.
func (b *balancer) run(ctx context.Context) {
	probe := &http.Client{Timeout: time.Second}
	defer probe.CloseIdleConnections()
	for last := time.Now(); ctx.Err() == nil; {
		began := time.Now()
		is := make([]bool, len(b.all))
		var asks sync.WaitGroup
		for i, m := range b.all {
			asks.Go(func() {
				if res, err := probe.Get(m.url("/ready")); err == nil {
					is[i] = res.StatusCode == http.StatusOK
					res.Body.Close()
				}
			})
		}
		asks.Wait()
		b.mu.Lock()
		b.ready = b.ready[:0]
		for i, m := range b.all {
			if is[i] {
				b.ready = append(b.ready, m)
			}
		}
		b.mu.Unlock()
		if time.Since(last) > shutdownDelay*3/4 {
			b.late.Add(1)
		}
		last = began
		select {
		case <-ctx.Done():
		case <-time.After(lookEvery):
		}
	}
}

// pick returns the next ready member, or any member if none is ready.
func (b *balancer) pick() *member {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.next++
	if len(b.ready) == 0 {
		return b.all[b.next%len(b.all)]
	}
	return b.ready[b.next%len(b.ready)]
}

// dialAll returns a round-robin connection to all distributors, like an exporter with client-side load
// balancing.
func (c *fleet) dialAll() *grpc.ClientConn {
	c.t.Helper()
	r := manual.NewBuilderWithScheme("fleet")
	var all []resolver.Address
	for _, d := range c.of("distributor") {
		all = append(all, resolver.Address{Addr: d.host.addr + ":4317"})
	}
	r.InitialState(resolver.State{Addresses: all})
	conn, err := grpc.NewClient("fleet:///distributors", grpc.WithResolvers(r), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}, MinConnectTimeout: time.Second}))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// overHTTP pushes to a distributor over OTLP HTTP. Errors are as over gRPC.
func (w *witness) overHTTP(ctx context.Context, r *collectortrace.ExportTraceServiceRequest) (*collectortrace.ExportTraceServiceResponse, error) {
	body, err := proto.Marshal(r)
	if err != nil {
		return nil, err
	}
	d := w.distributors.pick()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+d.host.addr+":4318/v1/traces", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	res, err := client.Do(req)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s, OTLP HTTP: %v", d.name, err)
	}
	defer res.Body.Close()
	body, err = io.ReadAll(res.Body)
	switch {
	case err != nil:
		return nil, status.Errorf(codes.Unavailable, "%s, OTLP HTTP: %v", d.name, err)
	case slices.Contains([]int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}, res.StatusCode):
		return nil, status.Errorf(codes.Unavailable, "%s, OTLP HTTP: %s %s", d.name, res.Status, body)
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s, OTLP HTTP: %s %s", d.name, res.Status, body)
	}
	out := new(collectortrace.ExportTraceServiceResponse)
	return out, proto.Unmarshal(body, out)
}
