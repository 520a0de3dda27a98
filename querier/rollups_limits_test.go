package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// refusedBy returns the configuration key that an error names, or "".
func refusedBy(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	var refused *traceql.RequestError
	if !errors.As(err, &refused) {
		t.Fatal(err)
	}
	_, key, _ := strings.Cut(refused.Reason, "(")
	key, _, _ = strings.Cut(key, ")")
	return key
}

// TestRangeOfRollups asks for two weeks of rollups while metrics queries are limited to a day.
func TestRangeOfRollups(t *testing.T) {
	hour := limits.DefaultConfig()
	hour.Query.MaxMetricsRange = time.Hour
	own, err := limits.New(hour, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	live := sets{setOf(t, encode(t, []*oSpan{{trace: [16]byte{1}, id: [8]byte{1}, service: "a", start: base}}))}
	day := querier.DefaultConfig()
	day.MaxMetricsRange = 24 * time.Hour
	usual, strict := querier.New(day, live, newMemoryBlocks(nil), querier.Options{}), querier.New(querier.DefaultConfig(), live, newMemoryBlocks(nil), querier.Options{Limits: own})
	end := minutesBegin.Truncate(time.Hour).Add(time.Hour)
	start := end.Add(-14 * 24 * time.Hour)
	for _, c := range []struct {
		q           *querier.Querier
		query, want string
	}{
		{usual, `{ } | rate() by (resource.service.name)`, ""},
		{usual, `{ } | rate() by (span.a)`, "querier.max_metrics_range"},
		{usual, `{ } | rate()` + extrapolate, ""},
		{strict, `{ } | rate()`, "limits.query.max_metrics_range"},
	} {
		got, err := c.q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, c.query), Start: uint64(start.UnixNano()), End: uint64(end.UnixNano()), Step: uint64(time.Hour)})
		if key := refusedBy(t, err); key != c.want || err == nil && len(got.Series) != 1 {
			t.Errorf("%s: %v, %+v; want %q", c.query, err, got, c.want)
		}
	}
	req := &rollups.Request{From: rollups.Of(start), To: rollups.Of(end), Step: 60}
	if got, err := usual.Rollups(t.Context(), tenant.Single, req); err != nil || len(got.Series) != 1 {
		t.Errorf("minutes: %v, %+v", err, got)
	}
	req.Attributes = []storage.Field{{Of: storage.OfSpan, Key: "a"}}
	if _, err := usual.Rollups(t.Context(), tenant.Single, req); refusedBy(t, err) != "querier.max_metrics_range" {
		t.Errorf("minutes for which spans are read: %v", err)
	}
}

// TestManyOperations gives each span its own name. With little memory, only queries that need the names
// are refused.
func TestManyOperations(t *testing.T) {
	spans := make([]*oSpan, 5000)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{1, byte(i), byte(i >> 8)}, id: [8]byte{1}, service: "a", name: fmt.Sprint("GET /", i), start: base}
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 1 << 20
	q := querier.New(cfg, sets{setOf(t, encode(t, spans))}, newMemoryBlocks(nil), querier.Options{})
	for by, want := range map[rollups.Fields]string{rollups.ByService: "", rollups.ByName: "querier.max_memory_bytes"} {
		got, err := q.Rollups(t.Context(), tenant.Single, &rollups.Request{From: rollups.Of(minutesBegin), To: rollups.Of(minutesBegin) + 1, Step: 1, By: by})
		if refusedBy(t, err) != want || err == nil && got.Series[0].Total().Calls != 5000 {
			t.Errorf("by %d: %v, %+v", by, err, got)
		}
	}
}

// TestOperationsOfManyBatches has more operations in live columns than one batch passes on to the next.
// Operations of later batches must count for their own services.
func TestOperationsOfManyBatches(t *testing.T) {
	spans := make([]*oSpan, 60_000)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{1, byte(i), byte(i >> 8)}, id: [8]byte{1}, service: fmt.Sprint("s", i/20_000), name: fmt.Sprint("GET /", i), start: base}
	}
	q := newCaching(sets{setOf(t, encode(t, spans))}, newMemoryBlocks(nil), 64<<20)
	got, err := q.Rollups(t.Context(), tenant.Single, &rollups.Request{From: rollups.Of(minutesBegin), To: rollups.Of(minutesBegin) + 1, Step: 1, By: rollups.ByService})
	if err != nil || len(got.Series) != 3 {
		t.Fatalf("%v, %+v", err, got)
	}
	for _, s := range got.Series {
		if s.Total().Calls != 20_000 {
			t.Errorf("%s has %v calls, want 20000", s.Service, s.Total().Calls)
		}
	}
}

// TestCallInManyBlocks pushes one call into more and more blocks, beyond the number up to which blocks are
// compared in pairs. Counting operations finds the duplicates, and edges then use that result.
func TestCallInManyBlocks(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	q, call := newCaching(sets{}, f.blocks, 64<<20), slices.Concat(callOfTrace(t, 1, false, 0, time.Second), callOfTrace(t, 1, true, 0, time.Second))
	f.inBlock[nil] = [][]byte{call}
	for blocks := 1; blocks <= 20; blocks++ {
		f.blocks.writeGroups(t, f.rng, setOf(t, call), 100, 0)
		for _, s := range []rollups.Subject{rollups.Operations, rollups.Edges} {
			req := allMinutes(s)
			got, err := q.Rollups(t.Context(), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
				t.Fatalf("%d blocks: %s", blocks, how)
			}
		}
	}
}

// TestRollupsAreCached repeats a query with a cold block cache. No block may be read.
func TestRollupsAreCached(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	f := newFleet(t, rng)
	f.blocks = newMemoryBlocks(nil)
	for range 8 {
		f.push()
		f.cut()
	}
	q := newCaching(sets{}, f.blocks, 64<<20)
	for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
		req := &rollups.Request{Subject: subject, To: 1 << 25, Step: 1, By: rollups.ByAll, Durations: true}
		for _, again := range []bool{false, true} {
			got, err := q.Rollups(t.Context(), tenant.Single, req)
			if err != nil || again == (got.Completeness.Gets > 0) {
				t.Errorf("subject %d, again %t: %v, %+v", subject, again, err, got.Completeness)
			}
		}
	}
}

// TestRollupsOfSlowBlocks needs more reads than fit in the timeout. Each answer must arrive in time and
// report what is missing. Finished blocks are cached, so a later answer is complete.
func TestRollupsOfSlowBlocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	blocks, slow := newMemoryBlocks(nil), false
	blocks.read = func() {
		if slow {
			time.Sleep(50 * time.Millisecond)
		}
	}
	const n = 60
	for i := range n {
		at := base + uint64(i)*uint64(time.Hour)/n
		blocks.writeGroups(t, rng, setOf(t, encode(t, []*oSpan{{trace: [16]byte{1, byte(i)}, id: [8]byte{1}, service: "a", kind: 2, start: at, end: at}})), 0, 0)
	}
	blocks.buildTraceTable(t)
	slow = true
	for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
		cfg := querier.DefaultConfig()
		cfg.Concurrency = 1
		testwait.Bubble(t, func(t *testing.T) {
			q, before := querier.New(cfg, sets{}, blocks, querier.Options{}), 0.0
			for try := 0; ; try++ {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				got, err := q.Rollups(ctx, tenant.Single, &rollups.Request{Subject: subject, To: 1 << 25, Step: 1 << 25})
				cancel()
				if err != nil || len(got.Series) != 1 || try > n {
					t.Fatalf("subject %d, try %d: %v, %+v", subject, try, err, got)
				}
				calls := got.Series[0].Total().Calls
				if whole := got.Completeness.Complete(); whole && (calls != n || try == 0) || calls < before {
					t.Fatalf("subject %d, try %d: %v calls after %v, %+v", subject, try, calls, before, got.Completeness)
				} else if whole {
					return
				}
				before = calls
			}
		})
	}
}
