package main

import (
	"context"
	"net/http"
)

// openMetrics opens the port that serves nothing but probes and scrapes. A firewall can leave it open, unlike
// the port that they share with queries.
func (p *process) openMetrics(context.Context) error {
	if p.c.Ports.Metrics < 0 {
		return nil
	}
	mux := http.NewServeMux()
	for _, e := range (&ops{process: p}).endpoints() {
		if e.path == "/ready" || e.path == "/metrics" {
			mux.Handle(e.method+" "+e.path, e.handler)
		}
	}
	return p.openHTTP("/metrics, /ready", "ports.metrics", p.c.Ports.Metrics, mux)
}
