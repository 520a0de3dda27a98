package main

import (
	"net/http"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

// servesZipkinQueries reports whether the Zipkin port serves the query API.
func (p *process) servesZipkinQueries() bool {
	return p.hasRole(ring.Frontend) && p.c.Frontend.ZipkinQueries && p.c.Ports.Zipkin >= 0
}

// openZipkin opens the Zipkin port for queries and, if this process has a distributor, for spans.
func (p *process) openZipkin(queries http.Handler) error {
	name, h := "Zipkin query API", queries
	if spans := p.zipkinSpans; spans != nil {
		name = "Zipkin spans, query API"
		h = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet || r.Method == http.MethodHead {
				queries.ServeHTTP(w, r)
			} else {
				spans.ServeHTTP(w, r)
			}
		})
	}
	return p.openHTTP(name, "ports.zipkin", p.c.Ports.Zipkin, h)
}
