// Package exemplar links histogram observations to Clew's own traces.
package exemplar

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
)

// Observe adds a value to a histogram. If ctx has a sampled span, its trace ID is attached as an exemplar.
func Observe(ctx context.Context, h prometheus.Observer, v float64) {
	if s := trace.SpanContextFromContext(ctx); s.IsSampled() {
		if e, ok := h.(prometheus.ExemplarObserver); ok {
			e.ObserveWithExemplar(v, prometheus.Labels{"trace_id": s.TraceID().String()})
			return
		}
	}
	h.Observe(v)
}
