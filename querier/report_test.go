package querier_test

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestFailuresAreReported reads a damaged block repeatedly. Each answer must report it and count
// correctly, the metric must count each failure, and the log must have one line.
func TestFailuresAreReported(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	spans := randomSpans(rng)
	set := columns.New("set", columns.DefaultOptions())
	if _, err := set.Append(encode(t, spans), base); err != nil {
		t.Fatal(err)
	}
	blocks := newMemoryBlocks(nil)
	e := blocks.write(t, rng, set)
	blocks.objects(e.ID).fail.Store(true)
	reg, log := prometheus.NewRegistry(), new(bytes.Buffer)
	q := querier.New(querier.DefaultConfig(), sets(nil), blocks, querier.Options{Logger: slog.New(slog.NewTextHandler(log, nil)), Registerer: reg})
	const times = 3
	for range times {
		_, c, err := q.Trace(t.Context(), tenant.Single, trace.ID(spans[0].trace), storage.TimeRange{})
		if err != nil || c.Complete() || len(c.Failed) == 0 || c.SourcesRead != c.SourcesPlanned-len(c.Failed) {
			t.Fatalf("%+v, %v", c, err)
		}
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	failures := 0.0
	for _, f := range families {
		if f.GetName() == "clew_querier_source_failures_total" {
			failures = f.Metric[0].Counter.GetValue()
		}
	}
	if failures < times {
		t.Errorf("%v failures counted of %d", failures, times)
	}
	if n := strings.Count(log.String(), "\n"); n != 1 || !strings.Contains(log.String(), "block ") {
		t.Errorf("%d lines in the log, want one:\n%s", n, log)
	}
}
