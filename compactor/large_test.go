package compactor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/thin"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// allowSegments lets a tenant of any size have a segmented trace index. The test must not be parallel.
func allowSegments(t testing.TB) {
	before := segments.MinTraces
	segments.MinTraces = 0
	t.Cleanup(func() { segments.MinTraces = before })
}

// makeLarge has the compactor treat the tenant as large, with a segmented trace index.
func (l *rulesLab) makeLarge() {
	allowSegments(l.t)
	l.large = true
	l.start()
}

// hours has the compactor work once an hour, until some time after the lab began.
func (l *rulesLab) hours(until time.Duration) {
	for d := time.Since(l.began).Truncate(time.Hour) + time.Hour; d <= until; d += time.Hour {
		l.at(d + 10*time.Minute)
	}
}

func (l *lab) keys(prefix string) (keys []string) {
	if err := l.store.List(l.t.Context(), prefix, func(o backend.Object) error { keys = append(keys, o.Key); return nil }); err != nil {
		l.t.Fatal(err)
	}
	return keys
}

// TestRetentionOracleOfLargeTenant is TestRetentionOracle with a segmented trace index, hourly duplicate indexes,
// and thinnings that take no other blocks along.
func TestRetentionOracleOfLargeTenant(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		o := newOracle(t, testseed.New(t), map[string]int{})
		o.makeLarge()
		due := func() bool {
			return len(thin.Due(inventory.Of(o.blocks(thinned)), o.c.tenant(thinned).policy.Known(), plan.Limits{Now: time.Now()})) > 0
		}
		for hour := range 6 * 24 {
			time.Sleep(time.Until(o.began.Add(time.Duration(hour)*time.Hour + 10*time.Minute)))
			if hour == 0 || hour == 2 {
				o.wave(hour)
			}
			if o.arrive(hour); hour < 30 || due() {
				o.at(0)
			}
			if hour == 12 || hour == 54 && effort.AtLeast(t, effort.Full) {
				o.verify(false)
			}
		}
		o.verify(true)
	})
}

// pausedTraces stores a block an hour, in which trace n begins and trace n-5 continues.
func (l *rulesLab) pausedTraces(hours int, last ptrace.StatusCode) {
	for n := 1; n <= hours; n++ {
		spans := [][]byte{spanOf(n, 1, "get", unset)}
		if n > 5 {
			spans = append(spans, spanOf(n-5, 2, "get", []ptrace.StatusCode{unset, last}[n%2]))
		}
		l.push(spans...)
		l.hours(time.Duration(n) * time.Hour)
	}
}

// TestRulesReadOnlyTheirBlocks checks that rules judge whole traces with a segmented index, and that a thinning
// reads no block that has none of its traces.
func TestRulesReadOnlyTheirBlocks(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{ status = error }', retention: 9d}, {query: '{}', retention: 1d}]", nil)
		l.makeLarge()
		l.pausedTraces(14, failure)
		l.hours(23 * time.Hour)
		blocks, read := l.blocks(thinned), &watchedStore{Store: l.store}
		l.c.env.Reads = read
		l.hours(25 * time.Hour)
		for n, e := range blocks {
			if was := read.has(e.ID.String()); was != (n == 0 || n == 5) { // the first trace continues in the sixth block
				t.Errorf("block %d was read: %v", n, was)
			}
		}
		l.hours(48 * time.Hour)
		l.expect(map[int]int{1: 0, 2: 2, 3: 0, 4: 2, 8: 2, 9: 0, 10: 0, 14: 0})
		l.checkAllRollups(l.all())
	})
}

// TestRulesWithMillionsOfSplitTraces stores more split fragments than the root of the trace index takes. The
// compactor must change to a segmented index by itself, and rules must judge whole traces with it.
func TestRulesWithMillionsOfSplitTraces(t *testing.T) {
	effort.Require(t, effort.Soak)
	testwait.Bubble(t, func(t *testing.T) {
		const hours, each = 22, 98_000 // the traces of an hour continue 22 hours later
		l := newRulesLab(t, 1, "rules: [{query: '{ status = error }', retention: 9d}, {query: '{}', retention: 3d}]", nil)
		for hour := range 2 * hours {
			td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(spanOf(0, 1+hour/hours, "get", unset))
			spans := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans()
			for n := 1; n < each; n++ {
				spans.At(0).CopyTo(spans.AppendEmpty())
			}
			for n, s := range spans.All() {
				if s.SetTraceID(pcommon.TraceID(numbered(hour%hours*each + n))); hour >= hours && n%10 == 0 {
					s.Status().SetCode(failure)
				}
			}
			request, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td)
			l.now = time.Now()
			if add, _ := l.buildOf(thinned, [][]byte{request}); l.commit(thinned, add) != nil {
				t.Fatal("cannot add a block")
			}
			time.Sleep(time.Hour)
		}
		l.hours(55 * time.Hour)
		if x := l.c.tenant(thinned).traces.Segments(); x == nil || len(x.Lacking(l.blocks(thinned))) > 0 {
			t.Fatal("the tenant has no complete segmented index")
		}
		l.at(3*day + (hours+1)*time.Hour) // the traces of the first hour have ended
		l.expect(map[int]int{1: 0, 10: 2, each - 1: 0, each + 1: 2})
		if n := l.metric("thinned_spans_total"); n != 2*each*9/10 {
			t.Errorf("%v spans are removed", n)
		}
	})
}

// TestSearchWithSegments checks that a search finds the whole of a paused trace without reading the blocks
// between its fragments.
func TestSearchWithSegments(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 9d}]", nil)
		l.makeLarge()
		l.pausedTraces(8, unset)
		l.hours(13 * time.Hour)
		l.push(spanOf(1, 3, "get", unset)) // this block is not in the index
		blocks, read := l.blocks(thinned), &watchedStore{Store: l.store}
		l.store = read
		l.start()
		found, c, err := l.q.Search(t.Context(), thinned, &storage.Query{Start: uint64(l.began.UnixNano()), End: uint64(l.began.Add(time.Hour).UnixNano())}, 10)
		if err != nil || !c.Complete() || len(found) != 1 || found[0].Spans != 3 {
			t.Fatalf("%+v, %+v, %v: want one trace with 3 spans", found, c, err)
		}
		for n, e := range blocks {
			if was := read.has(e.ID.String()); was != (n == 0 || n == 5 || n == 8) {
				t.Errorf("block %d was read: %v", n, was)
			}
		}
	})
}

// TestHourlyDuplicateIndex stores a span again in the next hour. A query must count it once, without comparing
// the blocks.
func TestHourlyDuplicateIndex(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 9d}]", func(c *Config) { c.Retention = 9 * day })
		l.makeLarge()
		again := spanOf(1, 1, "get", unset)
		l.push(again, spanOf(2, 1, "get", unset))
		l.hours(time.Hour)
		l.push(again)
		l.hours(6 * time.Hour)
		blocks := l.blocks(thinned)
		table := duplicates.NewTables(l.store, l.c.env.Logger).OfHour(t.Context(), thinned, duplicates.HourOf(blocks[1]), slices.Repeat(blocks, 5))
		if c, ok := table.Get(duplicates.Key{Block: blocks[0].ID}, duplicates.Key{Block: blocks[1].ID}); !ok || c.Len() != 1 {
			t.Errorf("%d traces have duplicates; the pair is known: %v", c.Len(), ok)
		}
		// A query asks for the index of an hour only if it has many blocks to compare.
		for range 9 {
			l.push(again)
		}
		time.Sleep(time.Hour + job.OverdueAfter) // the index no longer waits for their merge
		if worked, err := l.c.tenant(thinned).duplicates.UpdateNextHour(t.Context()); !worked || err != nil {
			t.Fatal(worked, err)
		}
		read := &watchedStore{Store: l.store}
		l.store = read
		l.start()
		if n := totalOf(l.metrics(t.Context(), thinned, "{ duration >= 0 } | count_over_time()", time.Hour)); n != 2 || !read.has("/copies.") {
			t.Errorf("%v spans, want 2; the index was read: %v", n, read.has("/copies."))
		}
		l.at(10 * day)
		l.at(11 * day)
		if left := l.keys(traceindex.Prefix(thinned)); len(left) > 0 {
			t.Errorf("a tenant without blocks has %v", left)
		}
	})
}

// largeCrew is compactors that share the tenant "a", which has a segmented trace index.
func largeCrew(t *testing.T) *crew {
	allowSegments(t)
	w := newCrew(t, 25, "a", "b", "c")
	for _, c := range w.all {
		c.env.LargeBytes, c.env.SegmentedTraces = 0, 0
		c.env.Purge = &PurgeOptions{Places: new(deletion.Places), Unreachable: func(tenant.ID) []string { return nil },
			Ask: func(context.Context, deletion.Step, tenant.ID, []*deletion.Record) []string { return nil }}
	}
	return w
}

// turns has the compactors run all their loops in turn, every five minutes.
func (w *crew) turns(d time.Duration) {
	w.t.Helper()
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(5 * time.Minute) {
		for _, name := range w.alive {
			c := w.all[name]
			_, err := c.env.Manifests.Read(w.t.Context(), "a", 0)
			for _, step := range []func(context.Context) error{c.mergeAll, c.indexAllTraces, c.compareHours, c.purgeAll} {
				if err == nil {
					err = step(w.t.Context())
				}
			}
			if err != nil {
				w.t.Fatal(err)
			}
		}
	}
}

// TestSharedDeletion deletes a trace that is in every block of a large tenant. Several compactors must rewrite
// them, and the trace must leave the segmented index. Late spans must start another round.
func TestSharedDeletion(t *testing.T) {
	w, ctx, secret := largeCrew(t), t.Context(), numbered(1)
	w.now = w.now.Truncate(day).Add(day)
	const blocks = 16
	for n := range blocks {
		w.addRequests("a", spanOf(1, n+1, "get", unset), spanOf(n+2, 1, "get", unset))
		w.now = w.now.Add(time.Hour)
	}
	w.turns(4 * time.Hour)
	places := func() int {
		x, err := segments.Read(ctx, w.store, "a", nil)
		if err != nil || x == nil || len(x.Lacking(w.blocks("a"))) > 1 {
			t.Fatalf("the index is incomplete: %v", err)
		}
		found, err := x.Find(ctx, []uint64{traceindex.Hash(&secret)})
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	if places() < blocks-1 {
		t.Fatalf("the index has the trace in %d blocks", places())
	}
	before := slices.DeleteFunc(w.keys(traceindex.Prefix("a")), func(key string) bool { return !strings.Contains(key, ".keys.") })
	p := &purgeLab{lab: w.lab}
	p.deleteWith(deletion.ByIDs, false, manifest.AddTombstone{ID: job.NewID(w.now), Traces: []trace.ID{secret}})
	w.turns(2 * time.Hour)
	if r := p.receipt(); r.State != deletion.Finished || r.Purge.Spans != blocks {
		t.Fatalf("%s: %+v", r.State, r.Purge)
	}
	rewriters := 0
	for _, c := range w.all {
		if len(c.Status().Last) > 0 {
			rewriters++
		}
	}
	left := slices.DeleteFunc(w.keys(traceindex.Prefix("a")), func(key string) bool { return !slices.Contains(before, key) })
	if rewriters < 2 || places() > 0 || len(left) > 0 {
		t.Errorf("%d compactors have rewritten blocks; the index has the trace %d times, and still has %v", rewriters, places(), left)
	}
	for n := range 4 { // whoever finds them
		w.addRequests("a", spanOf(1, 100+n, "get", unset))
		w.turns(time.Hour)
		if r := p.receipt(); r.Purge.LateSpans != uint64(n+1) || r.NeedsPurge() {
			t.Fatalf("after late span %d: %+v", n, r.Purge)
		}
	}
}

// TestOwnerFinishesForOthers gives every merge and every check of a large tenant to a compactor that does none, as
// if it had found the blocks damaged.
func TestOwnerFinishesForOthers(t *testing.T) {
	w := largeCrew(t)
	w.alive, w.all["a"].env.Owns = w.alive[:1], func(work string) bool {
		return !strings.Contains(work, "/merge/") && !strings.Contains(work, "/block/")
	}
	w.anHour("a", 3)
	if w.turns(time.Hour); len(w.blocks("a")) != 3 {
		t.Fatal("the owner has run the merge of another compactor")
	}
	if w.turns(job.OverdueAfter); len(w.blocks("a")) != 1 {
		t.Fatal("the merge is never done")
	}
	p := &purgeLab{lab: w.lab}
	p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(w.now), Traces: []trace.ID{{1}}})
	if w.turns(stalledAfter); p.receipt().State == deletion.Finished {
		t.Fatal("the owner has checked the block of another compactor")
	}
	if w.turns(stalledAfter); p.receipt().State != deletion.Finished {
		t.Errorf("%+v", p.receipt().Purge)
	}
}

// watchedStore records the keys that were read.
type watchedStore struct {
	backend.Store
	read sync.Map
}

func (s *watchedStore) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	s.read.Store(key, true)
	return s.Store.ReadRange(ctx, key, off, length)
}

func (s *watchedStore) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	s.read.Store(key, true)
	return s.Store.Read(ctx, key, known)
}

func (s *watchedStore) has(text string) (found bool) {
	for key := range s.read.Range {
		found = found || strings.Contains(key.(string), text)
	}
	return found
}
