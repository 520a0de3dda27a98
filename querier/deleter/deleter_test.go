package deleter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const aliceQuery = `{ span.user = "alice" }`

var errDown = errors.New("the store is down")

// fill stores some traces in three blocks and in the ingester.
func (l *lab) fill(traces int) []span {
	spans := callsOf(0, traces)
	for n, part := range slices.Collect(slices.Chunk(spans, len(spans)/4)) {
		if l.push(part); n < 3 {
			l.check(l.in.Flush(l.Context()))
		}
	}
	return spans
}

// stored returns how many of the first n traces a process finds.
func (l *lab) stored(p *process, n int) (found int) {
	ids := make([]trace.ID, n)
	for i := range ids {
		ids[i] = traceID(i)
	}
	traces, _, err := p.q.Traces(l.Context(), acme, ids, storage.TimeRange{})
	l.check(err)
	return len(slices.DeleteFunc(traces, func(t *trace.Trace) bool { return t == nil }))
}

func (l *lab) spanCount(p *process) (n float64) {
	a := must(p.q.QueryMetrics(l.Context(), acme, &traceql.MetricsRequest{Query: must(traceql.Parse(`{ } | count_over_time()`)), Start: at(-1), End: at(3600), Instant: true, Step: at(3600) - at(-1)}))
	if !a.Complete() {
		l.Fatalf("incomplete: %v", a.Failed)
	}
	for _, s := range a.Series {
		for _, point := range s.Points {
			n += point.Value
		}
	}
	return n
}

// TestCrashAtEveryStep kills the process at each of its writes to the store, before and after the write
// takes effect. Another process must then finish the deletion, with the same result.
func TestCrashAtEveryStep(t *testing.T) {
	const traces = 4200 // alice's need a run from the third block on
	for _, r := range []deletion.Record{byQuery(aliceQuery), {Kind: deletion.ByIDs}, {Kind: deletion.All}} {
		l := newLab(t)
		l.fill(traces)
		before := l.holding("", "")
		root, _, _ := l.store.Read(t.Context(), "acme/manifest/root", "")
		var ids []int
		deleted := traces / 3
		if r.Kind == deletion.All {
			deleted = traces
		}
		for n := 0; n < traces && r.Kind == deletion.ByIDs; n += 3 {
			ids = append(ids, n)
		}
		for step, finished := 0, false; !finished; step++ {
			id := l.request(r, ids...)
			var writes atomic.Int64
			var crashed atomic.Bool
			_ = l.start(func(op, _ string, do func() error) error {
				switch {
				case crashed.Load():
					return errDown
				case op == "Read" || op == "ReadRange" || op == "Stat" || op == "List" || writes.Add(1) <= int64(step/2):
					return do()
				case step%2 == 1:
					_ = do() // the response is lost
				}
				crashed.Store(true)
				return errDown
			}).job(id).attempt(t.Context())
			finished = !crashed.Load()

			if n := l.spanCount(l.start(nil)); n != 2*traces && n != float64(2*(traces-deleted)) {
				t.Fatalf("%s, step %d: %v spans after the crash, want all or only those that stay", r.Kind, step, n)
			}
			p := l.start(nil)
			l.check(p.job(id).attempt(t.Context()))
			got := l.record(id)
			if n := l.spanCount(p); got.State != deletion.Purging || got.Match.Traces != deleted && !got.Match.Estimated || n != float64(2*(traces-deleted)) {
				t.Fatalf("%s, step %d: %v spans are left, and the record is %+v", r.Kind, step, n, got)
			}
			if left := must(deletion.Unmatched(t.Context(), l.store, acme)); len(left) > 0 || len(l.holding("acme/deletions/", "alice")) > 0 {
				t.Fatalf("%s, step %d: unmatched %v, and the query is in %v", r.Kind, step, left, l.holding("acme/deletions/", "alice"))
			}
			if finished && step < 12 {
				t.Fatalf("%s: only %d steps", r.Kind, step)
			}
			l.check(l.store.Delete(t.Context(), slices.DeleteFunc(l.holding("", ""), func(key string) bool { return slices.Contains(before, key) })...))
			l.check(l.store.Put(t.Context(), "acme/manifest/root", root))
		}
	}
}

// TestProgressAndResume watches the record between rounds, and restarts in the middle.
func TestProgressAndResume(t *testing.T) {
	l := newLab(t)
	l.fill(60)
	id, p := l.request(byQuery(aliceQuery)), l.start(nil)
	ctx, crash := context.WithCancel(t.Context())
	defer crash()
	var progress []string
	p.afterRound = func(*search.Round) {
		m := l.record(id).Match
		if progress = append(progress, fmt.Sprintf("%d/%d: %d", m.SpansSearched, m.SpansToSearch, m.Traces)); len(progress) == 3 {
			crash()
		}
	}
	if err := p.job(id).attempt(ctx); err == nil || !slices.Equal(progress, []string{"0/0: 0", "30/120: 5", "60/120: 10"}) {
		t.Fatalf("progress %q, %v", progress, err)
	}
	if n := l.stored(p, 60); n != 60 {
		t.Errorf("%d traces are visible before matching has ended", n)
	}
	p, searched := l.start(nil), 0
	p.afterRound = func(r *search.Round) { searched += len(r.Searched) }
	l.check(p.job(id).attempt(t.Context()))
	if r := l.record(id); searched != 1 || r.Match.Traces != 20 || l.stored(p, 60) != 40 {
		t.Errorf("the second process searched %d blocks, want 1: %+v", searched, r)
	}
}

// TestLongSearchesTakeTurns has a second query wait for the only free slot of its lane.
func TestLongSearchesTakeTurns(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.fill(60)
		first, second, p := l.request(byQuery(aliceQuery)), l.request(byQuery(`{ .user = "bob" }`)), l.start(nil)
		p.turnTime = 0
		p.lanes[lane{byQuery: true}] <- struct{}{}
		var other sync.WaitGroup
		rounds := 0
		p.afterRound = func(*search.Round) {
			switch rounds++; rounds {
			case 1:
				other.Go(func() { l.check(p.job(second).attempt(t.Context())) })
				synctest.Wait()
			case 3:
				if a, b := l.record(first).Match, l.record(second).Match; a.Traces != 5 || b.Traces != 5 {
					t.Errorf("after two rounds the queries have %d and %d matches, want 5 each", a.Traces, b.Traces)
				}
			}
		}
		l.check(p.job(first).attempt(t.Context()))
		if other.Wait(); l.stored(l.start(nil), 60) != 20 {
			t.Errorf("%+v, %+v", l.record(first), l.record(second))
		}
	})
}

// TestSpansThatMoveAreMatched merges and flushes between the rounds.
func TestSpansThatMoveAreMatched(t *testing.T) {
	l, rounds := newLab(t), 0
	spans, p := l.fill(60), l.start(nil)
	p.afterRound = func(*search.Round) {
		if rounds++; rounds == 1 {
			l.check(l.in.Flush(t.Context()))
			l.merge(p.o.Manifests, 3, false) // one that was searched, with two that were not
		}
	}
	if r := l.delete(p, byQuery(aliceQuery)); r.Match.Traces != 20 || rounds < 3 {
		t.Errorf("after %d rounds: %+v", rounds, r)
	}
	l.expect("afterwards", p, answersFor(t, without(spans, isAlice)))
}

func failing(prefix string, while *atomic.Bool) func(op, key string, do func() error) error {
	return func(_, key string, do func() error) error {
		if while.Load() && strings.HasPrefix(key, prefix) {
			return fmt.Errorf("%w, looking for alice", errDown)
		}
		return do()
	}
}

// TestUnreadableSources hides what was found, and keeps the deletion open until the rest is searched.
func TestUnreadableSources(t *testing.T) {
	for _, what := range []string{"block", "ingester"} {
		l, broken := newLab(t), new(atomic.Bool)
		broken.Store(what == "block")
		spans := l.fill(60)
		p := l.start(failing(backend.BlockPrefix(acme, l.manifest().Blocks[1].ID), broken))
		p.liveFails = !broken.Load()
		dry := byQuery(aliceQuery)
		dry.DryRun = true
		if m := l.delete(p, dry).Match; m.Traces != 15 || !m.Estimated || !strings.HasPrefix(fmt.Sprint(m.WaitingFor), "["+what) {
			t.Errorf("dry run without the %s: %+v", what, m)
		}

		id := l.request(byQuery(aliceQuery))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { p.job(id).run(ctx) })
		testwait.Until(t, "the record names what is missing", func() bool { return len(l.record(id).Match.WaitingFor) > 0 })
		stop()
		running.Wait()
		r := l.record(id)
		if said := fmt.Sprint(r.Match.WaitingFor, p.log.String()); r.State != deletion.Matching || !strings.HasPrefix(said, "["+what) || strings.Contains(said, "alice") {
			t.Errorf("without the %s: %s, %s", what, r.State, said)
		}
		if n := l.stored(l.start(nil), 60); n != 45 {
			t.Errorf("without the %s: %d traces are visible, want the 40 others and its 5", what, n)
		}

		broken.Store(false)
		p.liveFails = false
		l.check(p.job(id).attempt(t.Context()))
		if r := l.record(id); r.State != deletion.Purging || r.Match.Traces != 20 || len(r.Match.WaitingFor) > 0 {
			t.Errorf("when the %s is back: %+v", what, r)
		}
		l.expect("when the "+what+" is back", p, answersFor(t, without(spans, isAlice)))
	}
}

// TestNoWrongMatchOfHalfATrace deletes traces of one span while the other halves of some are unreachable.
func TestNoWrongMatchOfHalfATrace(t *testing.T) {
	l, spans := newLab(t), callsOf(0, 10)
	l.pushBlock(without(spans, func(s span) bool { return s.id == 2 }))
	l.push(without(spans, func(s span) bool { return s.id == 1 || s.trace == 0 }))
	id, p := l.request(byQuery(`{ } | count() = 1`)), l.start(nil)
	p.liveFails = true
	if err := p.job(id).attempt(t.Context()); !errors.As(err, new(incomplete)) || l.stored(l.start(nil), 10) != 10 {
		t.Fatalf("without the ingester: %v, %+v", err, l.record(id))
	}
	p.liveFails = false
	if l.check(p.job(id).attempt(t.Context())); l.stored(p, 10) != 9 {
		t.Errorf("with the ingester: %+v", l.record(id))
	}
}

func TestTooManyMatchesDeleteNothing(t *testing.T) {
	l := newLab(t)
	l.fill(6000)
	p := l.start(nil)
	p.cfg.MaxTraces = 1999
	r := l.delete(p, byQuery(aliceQuery))
	if r.State != deletion.Failed || !strings.Contains(r.Error, "deletion.max_traces") || len(l.manifest().Tombstones) > 0 {
		t.Errorf("%+v", r)
	}
	if left := slices.Concat(l.holding("acme/deletions/ids/", ""), l.holding("acme/deletions/", "alice")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestCancelAndTakeOver changes the record between two rounds of a job, which must then stop.
func TestCancelAndTakeOver(t *testing.T) {
	for _, cancel := range []bool{true, false} {
		l, rounds := newLab(t), 0
		l.fill(60)
		id, p := l.request(byQuery(aliceQuery)), l.start(nil)
		p.afterRound = func(*search.Round) {
			if rounds++; rounds == 2 && cancel {
				must(deletion.Update(t.Context(), l.store, acme, id, func(r *deletion.Record) error { r.Close(deletion.Canceled, time.Now()); return nil }))
			} else if rounds == 2 {
				l.check(l.start(nil).job(id).attempt(t.Context()))
			}
		}
		err := p.job(id).attempt(t.Context())
		if want := map[bool]int{true: 60, false: 40}[cancel]; !errors.Is(err, errNotOurs) || l.stored(l.start(nil), 60) != want {
			t.Errorf("cancel %v: %v, %+v", cancel, err, l.record(id))
		}
	}
}

// TestDeleteTenant deletes more traces than the tombstone names, with an unreadable block, a merge just before
// the commit, and an ingester that is away at first.
func TestDeleteTenant(t *testing.T) {
	l, broken := newLab(t), new(atomic.Bool)
	broken.Store(true)
	l.fill(60)
	unreadable, merged := failing(backend.BlockPrefix(acme, l.manifest().Blocks[2].ID), broken), false
	p := l.start(func(op, key string, do func() error) error {
		if op == "Put" && strings.Contains(key, "/tombstones/") && !merged {
			merged = true
			l.merge(l.manifests(), 2, false)
		}
		return unreadable(op, key, do)
	})
	p.recentTraces, p.liveFails = 20, true
	id := l.request(deletion.Record{Kind: deletion.All})
	if err := p.job(id).attempt(t.Context()); !errors.As(err, new(incomplete)) || len(l.manifest().Blocks) > 0 || !merged {
		t.Fatalf("without the ingester: %v, and %d blocks are left", err, len(l.manifest().Blocks))
	}
	l.check(l.in.Flush(t.Context()))
	fresh := []span{{trace: 100, id: 1, service: "shop", user: "erin", second: 4 * 3600}}
	l.push(fresh)
	p.liveFails = false
	l.check(p.job(id).attempt(t.Context()))
	if r := l.record(id); r.State != deletion.Purging || !r.Match.Estimated || r.Match.Blocks != 3 || l.manifest().Tombstone(id).StoredBefore == 0 {
		t.Errorf("%+v", r)
	}
	l.expect("afterwards", p, answersFor(t, fresh))
}

// TestDeleteTenantAfterWrongClock deletes a tenant again, after a deletion that has a time in the future. The
// archive follows only the deletion with the latest time.
func TestDeleteTenantAfterWrongClock(t *testing.T) {
	l := newLab(t)
	l.fill(6)
	future := time.Now().AddDate(0, 1, 0).UnixNano()
	must(l.manifests().Commit(t.Context(), acme, manifest.AddTombstone{ID: ulid.Make(), StoredBefore: future}))
	r := l.delete(l.start(nil), deletion.Record{Kind: deletion.All})
	if got := l.manifest().Tombstone(r.ID).StoredBefore; got <= future {
		t.Errorf("the second deletion is %v before the first", time.Duration(future-got))
	}
}

// TestDashboardReadsNoMore compares the bytes that a new process reads for a dashboard and its refresh.
func TestDashboardReadsNoMore(t *testing.T) {
	for _, traces := range []int{600, 6000} { // inline IDs, and a run
		l := newLab(t)
		l.fill(traces)
		l.check(l.in.Flush(t.Context()))
		for range 4 {
			l.merge(l.manifests(), 1, false)
		}
		var runReads atomic.Int64
		dashboard := func(p *process) (bytes int64) {
			for _, text := range []string{`{ } | rate() by (name)`, `{ } | quantile_over_time(duration, .9)`, `{ .user = "bob" } | rate()`} {
				bytes += must(p.q.QueryMetrics(t.Context(), acme, &traceql.MetricsRequest{Query: must(traceql.Parse(text)), Start: at(0), End: at(3600), Step: uint64(time.Minute)})).Bytes
			}
			for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
				bytes += must(p.q.Rollups(t.Context(), acme, &rollups.Request{Subject: subject, From: rollups.Of(base), To: rollups.Of(base) + 60, Step: 1})).Completeness.Bytes
			}
			_, c, err := p.q.Services(t.Context(), acme)
			l.check(err)
			return bytes + c.Bytes
		}
		measure := func() (first, refresh int64, p *process) {
			p = l.start(func(_, key string, do func() error) error {
				if strings.Contains(key, "/deletions/") {
					runReads.Add(1)
				}
				return do()
			})
			return dashboard(p), dashboard(p), p
		}
		first, refresh, _ := measure()
		l.delete(l.start(nil), byQuery(aliceQuery))
		for range 4 {
			l.merge(l.manifests(), 1, true)
		}
		firstAfter, refreshAfter, p := measure()
		if first == 0 || firstAfter > first || refreshAfter > refresh || runReads.Load() > 0 {
			t.Errorf("%d traces: %d and %d bytes before, %d and %d afterwards, with %d reads of the tombstone", traces, first, refresh, firstAfter, refreshAfter, runReads.Load())
		}
		// Live spans may be late spans of deleted traces. Ruling that out reads the filter once, and no block.
		for n := range 3 {
			l.push(callsOf(10_000+100*n, 10_100+100*n))
			dashboard(p)
		}
		if n := runReads.Load(); n > 1 {
			t.Errorf("%d traces: %d reads of the tombstone with live spans", traces, n)
		}
	}
}

// TestUnreadableTombstoneShowsNothing deletes the run of a tombstone.
func TestUnreadableTombstoneShowsNothing(t *testing.T) {
	l := newLab(t)
	l.fill(3600)
	l.delete(l.start(nil), byQuery(aliceQuery))
	l.check(l.store.Delete(t.Context(), l.holding("acme/deletions/ids/", "")...))
	p := l.start(nil)
	tr, c, err := p.q.Trace(t.Context(), acme, traceID(0), storage.TimeRange{})
	services, _, _ := p.q.Services(t.Context(), acme)
	a := must(p.q.SearchTraceQL(t.Context(), acme, &traceql.SearchRequest{Query: must(traceql.Parse(aliceQuery)), Limit: 5}))
	if tr != nil || err != nil || c.Complete() || len(services) > 0 || len(a.Traces) > 0 || a.Complete() {
		t.Errorf("trace %v, %+v, %v; services %v; %d traces found", tr, c, err, services, len(a.Traces))
	}
}

// TestRun starts with a request from before the start, and then gets one for which it is not yet the owner.
func TestRun(t *testing.T) {
	l := newLab(t)
	l.fill(60)
	var owns atomic.Bool
	var hooked atomic.Value
	first, p := l.request(byQuery(aliceQuery)), l.start(nil)
	p.cfg.Enabled, p.o.Owns = true, func(tenant.ID) bool { return owns.Load() }
	p.o.Also = func(context.Context, tenant.ID, string, uint64, uint64) ([]trace.ID, error) {
		return []trace.ID{traceID(0), traceID(99)}, nil
	}
	p.o.BeforeHide = func(_ context.Context, r *deletion.Record) error { hooked.Store(r.Query); return nil }
	var jobs sync.WaitGroup
	l.check(p.scan(t.Context()))
	if busy := p.poll(t.Context(), &jobs); !busy || len(p.running) > 0 {
		t.Fatalf("another querier owns the tenant: busy %v, %d jobs", busy, len(p.running))
	}
	// Background queries accept an old manifest, so a querier that is told of a request must read it again.
	must(l.manifests().Commit(t.Context(), acme, manifest.AddPin{Name: "news"}))
	p.Notify(acme)
	if p.poll(t.Context(), &jobs); len(must(p.o.Manifests.Read(t.Context(), acme, time.Hour)).Pins) == 0 {
		t.Error("the manifest was not read again")
	}
	owns.Store(true)
	ctx, stop := context.WithCancel(t.Context())
	defer jobs.Wait()
	defer stop()
	jobs.Go(func() { p.Run(ctx) })
	testwait.Until(t, "the old request is matched", func() bool { return l.record(first).State == deletion.Purging })
	second := l.request(deletion.Record{Kind: deletion.ByIDs}, 1, 100)
	p.Notify(acme)
	testwait.Until(t, "the new request is matched", func() bool { return l.record(second).State == deletion.Purging })
	if a, b := l.record(first).Match, l.record(second).Match; a.Traces != 21 || b.Traces != 1 && !b.Estimated || hooked.Load() != aliceQuery {
		t.Errorf("matched %+v and %+v; the hook got %v", a, b, hooked.Load())
	}
	if s := l.manifest(); !slices.ContainsFunc(s.Tombstones, func(t manifest.Tombstone) bool { return t.ID == second && t.Count() == 2 }) {
		t.Errorf("the ID of a trace that is not stored must be kept for its late spans: %+v", s.Tombstones)
	}
}
