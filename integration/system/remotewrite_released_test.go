package system

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestReleasedRemoteWrite lets a released program and the present one take turns with one state object, while a
// noisy service overflows and loses series to new services. Each span must count once.
func TestReleasedRemoteWrite(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	prometheus, dir, start := harness.StartReceiver(t), t.TempDir(), time.Now().Add(-5*time.Minute)
	keys := "name: main, endpoint: '" + prometheus.URL + "/api/v1/write', max_series: 1200"
	targets := map[string][]string{ // both send span names, whose IDs make a service noisy
		old:     harness.RemoteWriteTo(t, "{"+keys+"}", 2*time.Second),
		present: harness.RemoteWriteTo(t, "{"+keys+", name_label: span_name}", 2*time.Second),
	}
	// Both count by weights. Otherwise 0.6.0 sees a changed setting, and looks for no late spans in earlier minutes.
	targets[old] = append(targets[old], "--set", "limits.metrics.weighted=true")
	launch := func(bin string, flags ...string) *harness.Process {
		p, err := harness.Launch(t, bin, nil, dir, append(flags, "--set", "self_tracing.enabled=false")...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		return p
	}
	p, spans := launch(present), 0
	for turn, bin := range []string{present, present, old, present, old, present} {
		// A process looks for late spans when it starts.
		p.MustSend(t, serverSpans("noisy", 80, start, func(i int, s *tracepb.Span) { s.Name = fmt.Sprint("GET /orders/", i+20*turn) }))
		p.MustSend(t, serverSpans(fmt.Sprint("quiet", turn), 1, start, func(int, *tracepb.Span) {}))
		p.Stop(t, syscall.SIGKILL)
		p = launch(bin, targets[bin]...)
		spans += 81
		prometheus.AwaitGrowth(t, "traces_spanmetrics_calls_total", spans)
		prometheus.AwaitGrowth(t, "traces_spanmetrics_latency_count", spans)
	}
}
