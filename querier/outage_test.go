package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestHangingBlocks makes the reads of some or all blocks hang. Before the timeout, the query must answer
// from the readable blocks and report the others.
func TestHangingBlocks(t *testing.T) {
	const timeout = 30 * time.Second
	for _, hanging := range []int{1, 20, 40} {
		rng, blocks := rand.New(rand.NewPCG(5, 6)), newMemoryBlocks(nil)
		var spans []*oSpan
		for n := range 40 {
			s := &oSpan{trace: [16]byte{byte(n), 1}, id: [8]byte{1}, name: "get", start: base + uint64(n)*1e9, end: base + uint64(n)*1e9}
			blocks.write(t, rng, setOf(t, encode(t, []*oSpan{s})))
			if n >= hanging {
				spans = append(spans, s)
			}
		}
		live := columns.New("live", columns.DefaultOptions())
		now := &oSpan{trace: [16]byte{99}, id: [8]byte{1}, name: "get", start: base + 1e12, end: base + 1e12}
		if _, err := live.Append(encode(t, []*oSpan{now}), now.start); err != nil {
			t.Fatal(err)
		}
		spans = append(spans, now)
		q := newQuerier(sets{live}, blocks)
		query := &storage.Query{Operation: "get"}
		if got, _, err := q.Search(t.Context(), tenant.Single, query, 100); err != nil || len(got) != 41 {
			t.Fatalf("%d traces before, %v", len(got), err)
		}
		for _, e := range blocks.list()[:hanging] {
			blocks.objects(e.ID).hang.Store(true)
		}
		testwait.Bubble(t, func(t *testing.T) { // time passes at once
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			got, c, err := q.Search(ctx, tenant.Single, query, 100)
			if ctx.Err() != nil || err != nil {
				t.Fatalf("%d blocks hang: no answer in time: %v, %v", hanging, ctx.Err(), err)
			}
			// The oldest ones hang, so all others were searched before.
			if want := oracleSearch(spans, &storage.Query{}, 100); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%d blocks hang: got %d traces, want %d", hanging, len(got), len(want))
			}
			if len(c.Failed) != hanging {
				t.Errorf("%d blocks hang, %d are named", hanging, len(c.Failed))
			}
			if !c.HasFailure(storage.FailureHung) {
				t.Errorf("%d blocks hang, and all are taken for healthy: %+v", hanging, c.Failed)
			}
		})
		testwait.Bubble(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			tr, _, err := q.Trace(ctx, tenant.Single, trace.ID(now.trace), storage.TimeRange{})
			if ctx.Err() != nil || err != nil || tr == nil {
				t.Errorf("%d blocks hang: trace: %v, %v, %v", hanging, tr, ctx.Err(), err)
			}
		})
	}
}

// TestHangingMidway makes a block hang after each of its reads in turn. The answer must arrive in time,
// and be complete or report the block. Some traces are split over two blocks.
func TestHangingMidway(t *testing.T) {
	blocks := newMemoryBlocks(nil)
	rng := rand.New(rand.NewPCG(7, 8))
	for n := range 2 {
		var spans []*oSpan
		for i := range 6 {
			spans = append(spans, &oSpan{trace: [16]byte{byte(i * (1 + n%2)), 1}, id: [8]byte{1, byte(n)}, name: "get", start: base + uint64(i)*1e9, end: base + uint64(i)*1e9 + 1,
				attrs: []oAttr{{"user", fmt.Sprint("u", i)}}})
		}
		blocks.write(t, rng, setOf(t, encode(t, spans)))
	}
	bad := blocks.objects(blocks.list()[0].ID)
	var reads atomic.Int64
	bad.read = func() {
		if reads.Add(-1) < 0 {
			bad.hang.Store(true)
		}
	}
	q := newUncached(sets{}, blocks)
	for _, text := range []string{`{ name = "get" } | select(span.user)`, `{ name = "get" } | count() > 1 | select(span.user)`, `{ } | rate() by (span.user)`} {
		query, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		ask := func(ctx context.Context) (out string, failed []storage.FailedSource, err error) {
			if query.Metrics != nil {
				a, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: query, Start: base, End: base + 10e9, Step: 1e9})
				if err != nil {
					return "", nil, err
				}
				return fmt.Sprintf("%v", a.Series), a.Failed, nil
			}
			a, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: query, Limit: 100, SpansPerSpanset: 10})
			if err != nil {
				return "", nil, err
			}
			return fmt.Sprintf("%+v", a.Traces), a.Failed, nil
		}
		reads.Store(1 << 40)
		want, _, err := ask(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		all, partial := 1<<40-reads.Load(), 0
		for after := range all {
			testwait.Bubble(t, func(t *testing.T) {
				bad.hang.Store(false)
				reads.Store(after)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				got, failed, err := ask(ctx)
				if err != nil || ctx.Err() != nil {
					t.Errorf("%s: the block hangs after %d of %d reads: no answer in time: %v", text, after, all, err)
				} else if len(failed) > 0 {
					partial++
				} else if got != want {
					t.Errorf("%s: the block hangs after %d of %d reads: nothing is said of it, and the answer is %s, want %s", text, after, all, got, want)
				}
			})
		}
		bad.hang.Store(false)
		if partial == 0 {
			t.Errorf("%s: no answer of %d names the block", text, all)
		}
	}
}

// unlisted is a memoryBlocks whose manifest cannot be read.
type unlisted struct {
	*memoryBlocks
	known bool // whether an earlier version is cached
}

func (u unlisted) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	s, _ := u.memoryBlocks.View(ctx, id, atLeast)
	if !u.known {
		s = nil
	}
	return s, errors.New("the bucket is gone")
}

// movedRecent is a Recent that has dropped spans at a version.
type movedRecent struct {
	sets
	dropped uint64
}

func (m movedRecent) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	if m.dropped > version {
		return storage.Recent{}, m.dropped
	}
	return m.sets.Recent(ctx, id, version)
}

// TestUnreadableManifest expects an answer from live spans and, if there is one, from the last known
// manifest.
func TestUnreadableManifest(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(5, 6)), newMemoryBlocks(nil)
	old := &oSpan{trace: [16]byte{1}, id: [8]byte{1}, name: "old", start: base, end: base}
	now := &oSpan{trace: [16]byte{2}, id: [8]byte{1}, name: "new", start: base + 9, end: base + 9}
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{old})))
	live := movedRecent{sets{setOf(t, encode(t, []*oSpan{now}))}, 1000}
	for known, want := range map[bool]int{false: 1, true: 2} {
		got, c, err := newQuerier(live, unlisted{blocks, known}).Search(t.Context(), tenant.Single, &storage.Query{}, 10)
		if err != nil || len(got) != want || len(c.Failed) != 1 || c.Failed[0].Name != "list of blocks" || !strings.Contains(c.Failed[0].Reason, "gone") {
			t.Errorf("known %t: %d traces, want %d; %+v, %v", known, len(got), want, c, err)
		}
	}
}

// slowRecent are ingesters that take time to answer.
type slowRecent struct {
	sets
	took  []time.Duration // per call; the last entry also applies to all later calls
	asked int
}

func (s *slowRecent) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	time.Sleep(s.took[min(s.asked, len(s.took)-1)])
	s.asked++
	return s.sets.Recent(ctx, id, version)
}

// TestOldPlans makes ingesters answer so late that the manifest may lack blocks that they flushed
// meanwhile. The query must be planned again or report it.
func TestOldPlans(t *testing.T) {
	for _, c := range []struct {
		took   []time.Duration
		asked  int
		failed string
	}{
		{[]time.Duration{3 * time.Second}, 1, ""},
		{[]time.Duration{time.Minute, 0}, 2, ""},
		{[]time.Duration{time.Minute}, 3, "list of blocks: it may be stale: reading it and querying the ingesters took 1m0s"},
	} {
		testwait.Bubble(t, func(t *testing.T) {
			recent := &slowRecent{took: c.took}
			_, got, err := newQuerier(recent, newMemoryBlocks(nil)).Search(t.Context(), tenant.Single, &storage.Query{}, 1)
			failed := ""
			for _, f := range got.Failed {
				failed += f.Name + ": " + f.Reason
			}
			if err != nil || recent.asked != c.asked || failed != c.failed {
				t.Errorf("answers after %v: asked %d times, missing %q, %v; want %d, %q", c.took, recent.asked, failed, err, c.asked, c.failed)
			}
		})
	}
}
