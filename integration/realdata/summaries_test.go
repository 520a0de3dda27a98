package realdata

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// TestRealDataSummaries compares the errors and the statements of recorded spans with and without summaries.
func TestRealDataSummaries(t *testing.T) {
	l, began := lab.New(t), blocktest.CPUSeconds(t)
	for _, file := range realData(t) {
		if !strings.Contains(file, "capture-1") && !strings.Contains(file, "capture-3") {
			continue
		}
		eachRequest(t, file, func(otlp []byte) {
			if l.Received.IsZero() {
				traces, _ := trace.AssembleAll(otlp)
				l.Received = time.Unix(0, int64(traces[0].Spans[0].Start))
			}
			l.PushOTLP("a", otlp, false)
		})
	}
	l.Push("a", true)
	scanning, built := l.Querier, blocktest.CPUSeconds(t)-began
	from, to := l.Received.Add(-time.Hour), l.Received.Add(time.Hour)
	errorsOf := func(q *querier.Querier) (answer string, bytesRead int64) {
		a, err := errorgroups.Find(t.Context(), q, "a", errorgroups.Request{Start: from, End: to, Stacks: true})
		if err != nil || len(a.Groups) == 0 {
			t.Fatal(a, err)
		}
		t.Logf("%d errors in %d groups, after reading %d bytes", a.Spans, len(a.Groups), a.Completeness.Bytes)
		text, _ := json.Marshal(a)
		return string(text), a.Completeness.Bytes
	}
	want, scanned := errorsOf(scanning) // it would use their summaries once those are stored

	began = blocktest.CPUSeconds(t)
	l.Summarize("a")
	t.Logf("CPU: %.2f s to build the blocks, %.2f s for their summaries", built, blocktest.CPUSeconds(t)-began)
	names, err := corrections.List(t.Context(), l.Blocks.Store(), "a")
	for n := range names {
		stored, _ := corrections.Read(t.Context(), l.Blocks.Store(), "a", n)
		t.Logf("%s: %d bytes", n.Kind, len(stored))
	}
	edges, failed := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Edges, From: rollups.Of(from), To: rollups.Of(to), Step: 120, By: rollups.ByServer})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}

	got, read := errorsOf(l.Querier)
	if got != want || read >= scanned {
		t.Errorf("after reading %d bytes instead of %d, got\n%s\nwant\n%s", read, scanned, got, want)
	}
	stores := slices.DeleteFunc(edges.Series, func(e rollups.Series) bool {
		return e.Server.Kind != rollups.Database && e.Server.Kind != rollups.Cache
	})
	if len(stores) == 0 {
		t.Fatal("the spans call no database")
	}
	for _, e := range stores {
		var calls [2]float64
		for i, q := range []*querier.Querier{l.Querier, scanning} {
			a, err := statements.Find(t.Context(), q, "a", statements.Request{Node: e.Server, Current: statements.Period{From: from, To: to}, Spans: 1e9, Limit: 300, MaxSpans: 50_000})
			if err != nil || len(a.Statements) == 0 {
				t.Fatal(a, err)
			}
			for _, s := range a.Statements {
				calls[i] += float64(s.Now.Calls)
			}
			top := a.Statements[0]
			t.Logf("%s: %d statements, one in %v; %.40s has %d calls and %.3f s", e.Server.Name, len(a.Statements), a.OneIn, top.Text, top.Now.Calls, top.Now.Total)
		}
		if calls[0] < 0.99*calls[1] || calls[0] > 1.01*calls[1] {
			t.Errorf("%s has %v calls, want %v", e.Server.Name, calls[0], calls[1])
		}
	}
}
