package main

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

const (
	// leaveTimeout limits the wait for other members to learn that this process is leaving.
	leaveTimeout = time.Second
	// handOverTime is how long an ingester keeps serving queries after it announces that it is leaving. In
	// that time other ingesters load the spans that queries would otherwise miss.
	handOverTime = 2 * time.Second
	// requestGrace is how long running requests may take to finish.
	requestGrace = 5 * time.Second
	// queryGrace is the part of requestGrace during which queries may keep reading from the ingester.
	queryGrace = 4 * time.Second
	// forwardDrainTime is how long queued spans may take to be forwarded. With the other steps, a stop stays within the
	// 30 seconds that systemd's unit and Kubernetes allow.
	forwardDrainTime = 15 * time.Second
)

// stop shuts the process down without failing requests. It announces its departure, gives clients time to
// move to other processes, and only then closes its ports.
func (p *process) stop() {
	p.stopping.Store(true)
	began := time.Now()
	if p.cluster != nil {
		p.leaveRing()
	}
	for time.Since(began) < p.shutdownDelay() {
		time.Sleep(50 * time.Millisecond)
	}
	ctx, stopped := context.WithTimeout(context.Background(), requestGrace)
	defer stopped()
	var stops sync.WaitGroup
	for _, d := range p.listeners {
		stops.Go(func() { d.stop(ctx) })
	}
	stops.Wait()
	p.stopTracing(ctx)
}

func (p *process) leaveRing() {
	ctx, told := context.WithTimeout(context.Background(), leaveTimeout)
	defer told()
	p.cluster.ring.Leave(ctx)
	if p.hasRole(ring.Ingester) && len(p.cluster.ring.View().With(ring.Ingester)) > 0 {
		time.Sleep(handOverTime)
		p.cluster.ring.LeaveGossip()
	}
}

// clientFacingRoles are the roles that serve clients.
const clientFacingRoles = ring.Distributor | ring.Frontend | ring.Gateway

// shutdownDelay returns how long clients get to move to another process, or 0 if no other process can take
// them.
func (p *process) shutdownDelay() time.Duration {
	if r := p.roles & clientFacingRoles; r == 0 || p.cluster == nil && r != ring.Gateway || p.cluster != nil && len(p.cluster.ring.View().With(r)) == 0 {
		return 0
	}
	return p.c.ShutdownDelay
}

// closeOnShutdown closes each connection after its response once shutdown has begun. Otherwise
// clients would reuse the connection and send their next request to a closed port.
func (p *process) closeOnShutdown(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.stopping.Load() {
			w.Header().Set("Connection", "close") // over HTTP/2 this becomes GOAWAY
		}
		h.ServeHTTP(w, r)
	})
}
