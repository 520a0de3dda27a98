package compactor

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

func storeCorrections(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
	return offline.StoreCorrections(ctx, blocks, budget, id, notes)
}

// correctSmallBlocks makes the edge deltas and summaries of blocks of any size due. The test must not be parallel.
func correctSmallBlocks(t testing.TB) {
	all, large := corrections.MinRows, corrections.LargeRows
	corrections.MinRows, corrections.LargeRows = 1, 1
	t.Cleanup(func() { corrections.MinRows, corrections.LargeRows = all, large })
}

// deltasLab is a rulesLab whose compactor stores edge deltas, and records the blocks of each visit.
type deltasLab struct {
	*rulesLab
	mu     sync.Mutex
	visits [][]ulid.ULID
}

func newDeltasLab(t *testing.T) *deltasLab {
	correctSmallBlocks(t)
	l := &deltasLab{rulesLab: newRulesLab(t, 1, "rules: []", nil)}
	l.restart()
	return l
}

func (l *deltasLab) restart() {
	l.start()
	l.c.env.Purge = &PurgeOptions{Places: new(deletion.Places), Unreachable: func(tenant.ID) []string { return nil },
		Ask: func(context.Context, deletion.Step, tenant.ID, []*deletion.Record) []string { return nil }}
	l.c.env.Correct = func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
		if !notes.Kind().IsDay() {
			l.mu.Lock()
			l.visits = append(l.visits, notes.Blocks())
			l.mu.Unlock()
		}
		return storeCorrections(ctx, blocks, budget, id, notes)
	}
}

// at is rulesLab.at, with the loop for edge deltas.
func (l *deltasLab) at(d time.Duration) {
	l.t.Helper()
	l.rulesLab.at(d)
	if err := l.c.correctSegmented(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
}

func (l *deltasLab) hours(until time.Duration) {
	for d := time.Since(l.began).Truncate(time.Hour) + time.Hour; d <= until; d += time.Hour {
		l.at(d + 10*time.Minute)
	}
}

// calls stores a block in each of some hours. One trace begins in it and continues in the next hour, and another
// links to that one.
func (l *deltasLab) calls(from, to int) {
	for n := from; n < to; n++ {
		l.push(spanOf(n+2, 1, "get", unset), spanOf(n+1, 2, "get", unset), withLink(spanOf(1000+n, 3, "get", unset), n+2))
		time.Sleep(time.Until(l.began.Add(time.Duration(n+1) * time.Hour)))
		l.at(0)
	}
}

func (l *deltasLab) stored() map[corrections.Name]bool {
	names, err := corrections.List(l.t.Context(), l.store, thinned)
	if err != nil {
		l.t.Fatal(err)
	}
	return names
}

// days returns the names of the stored summaries of days.
func (l *deltasLab) days() []corrections.Name {
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.stored())), func(n corrections.Name) bool { return !n.Kind.IsDay() })
}

// checkGraph has a new querier answer the whole service graph. It must be exact, and compute no edge deltas.
func (l *deltasLab) checkGraph(without ...trace.ID) {
	l.t.Helper()
	l.q = querier.New(querier.DefaultConfig(), noLiveSpans{}, blocklist.New(l.store, l.manifests, blocklist.Options{}), querier.Options{})
	req := &rollups.Request{Subject: rollups.Edges, To: 1 << 25, Step: 1, By: rollups.ByAll, Explain: true}
	got, err := l.q.Rollups(l.t.Context(), thinned, req)
	if err != nil {
		l.t.Fatal(err)
	}
	for _, s := range got.Plan {
		if s.Step == "count traces of several sources" || s.Step == "read links" {
			l.t.Fatalf("after %v, a query takes the step %+v", time.Since(l.began), s)
		}
	}
	l.checkRollups(req, slices.DeleteFunc(l.all(), func(t *trace.Trace) bool { return slices.Contains(without, t.ID) }))
}

// TestDeltasOfLargeTenant checks that each block is visited when it is due, without reading distant blocks, and
// that the edge deltas follow a paused trace and the expiry of blocks.
func TestDeltasOfLargeTenant(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newDeltasLab(t)
		l.cfg.CorrectionsInterval = day
		l.makeLarge()
		l.restart()
		l.calls(0, 8)
		read := &watchedStore{Store: l.store}
		l.hours(9 * time.Hour)
		l.c.env.Reads = read
		blocks, visits := l.blocks(thinned), len(l.visits)
		early := blocks[1].ID.String()
		l.hours(10 * time.Hour)
		if len(l.visits) == visits || len(l.days()) > 0 || read.has(early) {
			t.Errorf("%d more visits have stored %v, and read an early block: %v", len(l.visits)-visits, l.days(), read.has(early))
		}
		l.hours(14 * time.Hour) // the last visit also adds up the rollups of the day
		if l.checkGraph(); len(l.visits) != len(blocks) || len(l.days()) != 2 || read.has(early+"/data") || !read.has(blocks[7].ID.String()) {
			t.Errorf("%d visits for %d blocks have stored %v; the last ones have read early spans: %v", len(l.visits), len(blocks), l.days(), read.has(early+"/data"))
		}

		before := l.stored()
		l.restart()
		if l.hours(16 * time.Hour); !maps.Equal(before, l.stored()) || l.metric("noted_corrections_total") > 0 {
			t.Errorf("a restart has changed the edge deltas")
		}

		l.push(spanOf(3, 3, "get", unset)) // the deltas of its trace move from the third block to this one
		l.hours(33 * time.Hour)
		l.checkGraph()

		l.at(15 * day)
		l.at(16 * day)
		l.at(17 * day)
		if left := l.stored(); len(left) > 0 {
			t.Errorf("a tenant without blocks has %v", left)
		}
	})
}

// TestDeltasWhenTenantGrows has a tenant with the single trace index, edge deltas of this release, and some that
// bf2859b0 has left. It then becomes large. The current edge deltas must stay in use, and the others must go.
func TestDeltasWhenTenantGrows(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, ctx := newDeltasLab(t), t.Context()
		l.calls(0, 10)
		l.hours(18 * time.Hour)
		l.checkGraph()
		before, blocks := l.stored(), l.blocks(thinned)
		if traceindex.New(l.store, nil).Of(ctx, thinned) == nil {
			t.Fatal("there is no single trace index")
		}
		for _, n := range []corrections.Name{{Block: blocks[3].ID, Kind: "split", Digest: 1}, {Block: blocks[3].ID, Kind: "links", Digest: 2}, {Block: ulid.Make(), Kind: "split"}} {
			if err := l.store.Put(ctx, n.Key(thinned), []byte("CLEWCALL\x01\x00\x00\x00....counts")); err != nil {
				t.Fatal(err)
			}
		}
		l.makeLarge()
		l.restart()
		for hour := range time.Duration(3) { // also while the segments are built
			l.at((19 + hour) * time.Hour)
			l.checkGraph()
		}
		if x := l.c.tenant(thinned).traces.Segments(); x == nil || len(x.Lacking(blocks)) > 0 || len(l.visits[len(l.visits)-1]) != 1 {
			t.Fatal("the tenant is not treated as large")
		}
		if after := l.stored(); !maps.Equal(before, after) || l.metric("noted_corrections_total") > 0 {
			t.Errorf("%d edge deltas are now %d, and %v were computed", len(before), len(after), l.metric("noted_corrections_total"))
		}
	})
}

// TestDeletionPurgesDividedDeltas deletes the target of a span link in another block, whose edge deltas name its
// service.
func TestDeletionPurgesDividedDeltas(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, ctx := newDeltasLab(t), t.Context()
		l.makeLarge()
		l.restart()
		l.calls(0, 3)
		time.Sleep(50 * time.Minute)
		l.push(bytes.Replace(spanOf(77, 1, "get", unset), []byte("service1"), []byte("secret-1"), 1), spanOf(78, 1, "get", unset))
		time.Sleep(20 * time.Minute)
		l.push(withLink(spanOf(79, 2, "get", unset), 77), withLink(spanOf(80, 2, "get", unset), 78))
		l.hours(10 * time.Hour)
		hasSecret := func() bool {
			return slices.ContainsFunc(l.keys(corrections.Prefix(thinned)), func(key string) bool {
				data, _, _ := l.store.Read(ctx, key, "")
				return bytes.Contains(data, []byte("secret-1"))
			})
		}
		if !hasSecret() {
			t.Fatal("no edge deltas name the service")
		}
		correct := l.c.env.Correct
		l.c.env.Correct = nil // as if the compactor of that block were busy
		p := &purgeLab{lab: l.lab}
		l.now = time.Now()
		p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(77)}})
		for n := 0; n < 30 && p.receipt().State != deletion.Finished; n++ {
			time.Sleep(5 * time.Minute)
			if err := errors.Join(l.work(), l.c.purgeAll(ctx)); err != nil {
				t.Fatal(err)
			}
		}
		if p.receipt().State != deletion.Finished || hasSecret() {
			t.Fatalf("%+v; edge deltas name the service: %v", p.receipt().Purge, hasSecret())
		}
		l.c.env.Correct = correct
		l.hours(time.Since(l.began) + 4*time.Hour)
		l.checkGraph(numbered(77))
	})
}

// TestDeletionPurgesDays deletes a trace of a block after which the summaries of its day are not named.
func TestDeletionPurgesDays(t *testing.T) {
	for _, large := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newDeltasLab(t)
			if large {
				l.makeLarge()
				l.restart()
			}
			l.calls(0, 4)
			l.hours(18 * time.Hour)
			before := l.days()
			p := &purgeLab{lab: l.lab}
			l.now = time.Now()
			p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(1000)}})
			for n := 0; n < 30 && p.receipt().State != deletion.Finished; n++ {
				time.Sleep(5 * time.Minute)
				if err := errors.Join(l.work(), l.c.purgeAll(t.Context())); err != nil {
					t.Fatal(err)
				}
			}
			left := slices.ContainsFunc(l.days(), func(n corrections.Name) bool { return slices.Contains(before, n) })
			if len(before) != 2 || left || p.receipt().State != deletion.Finished {
				t.Fatalf("large %v: %+v; of %v, the store has %v", large, p.receipt().Purge, before, l.days())
			}
			l.hours(time.Since(l.began) + 8*time.Hour)
			if len(l.days()) != 2 {
				t.Errorf("large %v: the new summaries are %v", large, l.days())
			}
		})
	}
}

// withSummarizedDay runs a test for a small and for a large tenant, each with the summaries of a day of eight blocks.
// No visit for paused traces is near.
func withSummarizedDay(t *testing.T, test func(l *deltasLab, days []corrections.Name)) {
	for name, large := range map[string]bool{"small": false, "large": true} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newDeltasLab(t)
				l.cfg.CorrectionsInterval = time.Hour
				if large {
					l.makeLarge()
				}
				l.restart()
				l.calls(0, 8)
				l.hours(16 * time.Hour)
				if len(l.days()) != 2 {
					t.Fatalf("the summaries are %v", l.days())
				}
				test(l, l.days())
			})
		})
	}
}

func (l *deltasLab) expireOldest() {
	if err := l.commit(thinned, manifest.Expire{Job: job.NewID(time.Now()), Blocks: job.IDsOf(l.blocks(thinned)[:1])}); err != nil {
		l.t.Fatal(err)
	}
}

// daysLeft returns how many of some summaries are still stored.
func (l *deltasLab) daysLeft(of []corrections.Name) int {
	return len(slices.DeleteFunc(l.days(), func(n corrections.Name) bool { return !slices.Contains(of, n) }))
}

// TestDeletionAfterExpiryPurgesDays deletes a trace that no block has, but that the summaries of its day still count.
func TestDeletionAfterExpiryPurgesDays(t *testing.T) {
	withSummarizedDay(t, func(l *deltasLab, before []corrections.Name) {
		purge := func(id trace.ID) {
			p := &purgeLab{lab: l.lab}
			l.now = time.Now()
			p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{id}})
			for n := 0; n < 30 && p.receipt().State != deletion.Finished; n++ {
				time.Sleep(time.Minute)
				p.must(errors.Join(l.c.mergeAll(l.t.Context()), l.c.purgeAll(l.t.Context())))
			}
			if r := p.receipt(); r.State != deletion.Finished || r.Purge.Blocks > 0 {
				l.t.Fatalf("%s with %+v", r.State, r.Purge)
			}
		}
		purge(numbered(5000))
		if l.daysLeft(before) != 2 {
			l.t.Errorf("the deletion of an unknown trace leaves %v of %v", l.days(), before)
		}
		l.expireOldest()
		purge(numbered(1000))
		if l.daysLeft(before) > 0 {
			l.t.Errorf("%v are left", l.days())
		}
	})
}

// unreadableBlocks is a store in which no block can be read.
type unreadableBlocks struct{ backend.Store }

func (s unreadableBlocks) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if strings.Contains(key, "/blocks/") {
		return nil, errors.New("connection reset")
	}
	return s.Store.ReadRange(ctx, key, off, length)
}

// breakDayCheck makes the blocks unreadable, and adds a tombstone so that the check of a day must read them.
func (l *deltasLab) breakDayCheck() {
	p := &purgeLab{lab: l.lab}
	l.now = time.Now()
	p.deleteWith(deletion.ByIDs, false, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(5000)}})
	l.c.env.Reads = unreadableBlocks{l.store}
}

func TestPurgeErasesUncheckedDays(t *testing.T) {
	withSummarizedDay(t, func(l *deltasLab, before []corrections.Name) {
		l.breakDayCheck()
		err := l.c.tenant(thinned).summaries.Prune(l.t.Context(), summaries.Change{Loss: summaries.Expired})
		if err != nil || l.daysLeft(before) > 0 {
			l.t.Fatalf("%v are left: %v", l.days(), err)
		}
	})
}

func TestExpiryErasesUncheckedDays(t *testing.T) {
	withSummarizedDay(t, func(l *deltasLab, before []corrections.Name) {
		if l.large { // its sweep is the same call as a purge
			return
		}
		l.breakDayCheck()
		l.expireOldest()
		runs := len(l.visits)
		time.Sleep(time.Hour)
		err := l.c.tenant(thinned).summaries.UpdateTenant(l.t.Context())
		if l.daysLeft(before) > 0 || len(l.visits) == runs {
			l.t.Fatalf("%v are left after %d runs: %v", l.days(), len(l.visits)-runs, err)
		}
		l.c.env.Reads = l.store
		l.hours(19 * time.Hour)
		if len(l.days()) != 2 {
			l.t.Errorf("the new summaries are %v", l.days())
		}
	})
}

// TestDaysFollowDistantBlocks has a block expire that is no neighbor of the one after which its day is named.
func TestDaysFollowDistantBlocks(t *testing.T) {
	withSummarizedDay(t, func(l *deltasLab, before []corrections.Name) {
		l.hours(18 * time.Hour)
		if l.daysLeft(before) != 2 {
			l.t.Errorf("without a change, %v have become %v", before, l.days())
		}
		if !l.large { // the summaries must go long before its next run
			l.cfg.CorrectionsInterval = day
			l.restart()
			l.at(18*time.Hour + 20*time.Minute)
		}
		l.expireOldest()
		l.hours(19 * time.Hour)
		if l.daysLeft(before) > 0 || l.large && len(l.days()) != 2 {
			l.t.Errorf("%v have become %v", before, l.days())
		}
	})
}

// TestGroupsAreDivided runs three compactors. Each group must have one visit, a group that fails must not hold up
// the others, and the groups of a dead compactor must move.
func TestGroupsAreDivided(t *testing.T) {
	correctSmallBlocks(t)
	w, ctx := largeCrew(t), t.Context()
	w.now = w.now.Truncate(day).Add(day)
	const groups = 18
	visits, by := map[ulid.ULID]int{}, map[string]int{}
	var broken ulid.ULID
	var mu sync.Mutex
	for name, c := range w.all {
		c.env.Config.CorrectionsInterval = 10 * day
		c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (bool, error) {
			if b := notes.Blocks()[0]; b != broken {
				mu.Lock()
				defer mu.Unlock()
				visits[b], by[name] = visits[b]+1, by[name]+1
				return false, notes.Put(ctx, corrections.Name{Block: b, Kind: corrections.Split}, nil)
			}
			return false, errors.New("damaged")
		}
	}
	for n := range groups {
		add, _ := w.buildOf("a", [][]byte{spanOf(n+1, 1, "get", unset)})
		add.Block.Normal.MinStart = min(add.Block.Normal.MinStart, uint64(w.now.UnixNano()))
		if err := w.commit("a", add); err != nil {
			t.Fatal(err)
		}
		broken, w.now = add.Block.ID, w.now.Add(time.Hour)
	}
	correct := func() (failures int) {
		w.turns(groupsInterval)
		for _, name := range w.alive {
			if err := w.all[name].correctSegmented(ctx); err != nil {
				failures++
			}
		}
		return failures
	}
	w.turns(4 * time.Hour)
	if first, second := correct(), correct(); first != 1 || second != 0 || len(visits) != groups-1 || slices.Max(slices.Collect(maps.Values(visits))) != 1 || len(by) < 2 {
		t.Fatalf("%d and %d failures; %d groups have visits, by %v", first, second, len(visits), by)
	}
	dead := slices.MaxFunc(w.alive, func(a, b string) int { return by[a] - by[b] })
	w.alive, w.now = slices.DeleteFunc(w.alive, func(name string) bool { return name == dead }), w.now.Add(correctAgain)
	had := by[dead]
	clear(visits)
	broken = ulid.ULID{}
	if correct(); len(visits) != had+1 {
		t.Errorf("%d groups were visited; the dead compactor had %d, and one had failed", len(visits), had)
	}
}

// TestNoDeltasAcrossDeletion adds a tombstone while a visit runs. Nothing that it has computed before may be stored.
func TestNoDeltasAcrossDeletion(t *testing.T) {
	l, _ := newMemoryLab(t, 1)
	b, c := l.add("a", 1), l.compactor(DefaultConfig())
	c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
		err := l.commit(id, manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{{1}}})
		return false, errors.Join(err, notes.Put(ctx, corrections.Name{Block: b, Kind: corrections.Links}, []byte("counts")))
	}
	if more, err := c.tenant("a").summaries.VisitGroup(t.Context(), []ulid.ULID{b}); !more || err != nil || len(l.keys(corrections.Prefix("a"))) > 0 {
		t.Errorf("to be repeated: %v, %v; stored are %v", more, err, l.keys(corrections.Prefix("a")))
	}
}

// rangeCounter counts the requests and the bytes of range reads, each of which takes 100 ms.
type rangeCounter struct {
	backend.Store
	mu              sync.Mutex
	requests, bytes int64
}

func (s *rangeCounter) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	s.mu.Lock()
	s.requests, s.bytes = s.requests+1, s.bytes+length
	s.mu.Unlock()
	time.Sleep(100 * time.Millisecond)
	return s.Store.ReadRange(ctx, key, off, length)
}

// BenchmarkDeltas measures what integration/atscale charges for the edge deltas of a block of clew load: for the
// first visit, and for one that finds nothing to compute. Run it with -benchtime 1x.
func BenchmarkDeltas(b *testing.B) {
	allowSegments(b)
	correctSmallBlocks(b)
	ctx, requests := b.Context(), blocktest.TrafficOf(b, "synthetic").Requests
	for b.Loop() {
		l := newLab(b, new(backendtest.Memory), 1)
		l.now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) // when the traffic was generated
		var halves [2][][]byte
		for n, r := range requests { // every 400th request is in the other half, which splits about 3 % of the traces
			half := (2*n/len(requests) + n%400/399) % 2
			halves[half] = append(halves[half], r)
		}
		for range 9 { // duplicates, in enough blocks for the duplicate index to be used
			l.addRequests("a", halves[1][len(halves[1])/2])
		}
		l.addRequests("a", halves[0]...)
		later := l.addRequests("a", halves[1]...)
		l.now = time.Now().Add(day)
		c := l.compactor(DefaultConfig())
		c.env.SegmentedTraces, c.env.Correct = 0, storeCorrections
		s, err := l.manifests.Read(ctx, "a", 0)
		for n := 0; n < 5 && err == nil; n++ {
			err = c.tenant("a").traces.Update(ctx)
		}
		if err == nil {
			_, err = c.tenant("a").duplicates.UpdateNextHour(ctx)
		}
		split, _ := c.tenant("a").traces.Segments().SharedBy(ctx, later, false)
		b.ReportMetric(50*float64(len(split))/float64(s.Block(later).Traces()), "%split")
		for _, visit := range []string{"first", "again"} {
			reads, began, spans := &rangeCounter{Store: l.store}, blocktest.CPUSeconds(b), float64(s.Block(later).Rows())
			start := time.Now()
			c.env.Reads = reads
			if _, e := c.tenant("a").summaries.VisitGroup(ctx, []ulid.ULID{later}); errors.Join(err, e) != nil {
				b.Fatal(err, e)
			}
			b.ReportMetric((blocktest.CPUSeconds(b)-began)*1e9/spans, visit+"-ns/span")
			b.ReportMetric(float64(reads.bytes)/spans, visit+"-bytes/span")
			b.ReportMetric(float64(reads.requests)*1e6/spans, visit+"-requests/Mspans")
			b.ReportMetric(float64(time.Since(start))/spans, visit+"-wall-ns/span")
		}
		if stored := l.keys(corrections.Prefix("a")); len(stored) != 5 {
			b.Fatalf("not every kind was computed: %v", stored)
		}
	}
}
