package exemplar

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.opentelemetry.io/otel/trace"
)

func TestObserve(t *testing.T) {
	for name, flags := range map[string]trace.TraceFlags{"4bf92f3577b34da6a3ce929d0e0e4736": trace.FlagsSampled, "": 0} {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "h", Buckets: []float64{1, 2}})
		id, _ := trace.TraceIDFromHex("4bf92f3577b34da6a3ce929d0e0e4736")
		ctx := trace.ContextWithSpanContext(context.Background(), trace.NewSpanContext(trace.SpanContextConfig{TraceID: id, SpanID: trace.SpanID{1}, TraceFlags: flags}))
		Observe(ctx, h, 1.5)
		Observe(context.Background(), h, 1.6)
		var m dto.Metric
		if err := h.Write(&m); err != nil {
			t.Fatal(err)
		}
		if n := m.Histogram.GetSampleCount(); n != 2 {
			t.Errorf("%d values, want 2", n)
		}
		got := ""
		for _, l := range m.Histogram.Bucket[1].GetExemplar().GetLabel() {
			got += l.GetValue()
		}
		if got != name {
			t.Errorf("flags %v: exemplar %q, want %q", flags, got, name)
		}
	}
}
