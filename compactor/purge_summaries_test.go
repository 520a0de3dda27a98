package compactor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestPruneByKind stores a current and an outdated object of each kind, and one of a block that is gone. The keeper
// has never heard of two of the kinds.
func TestPruneByKind(t *testing.T) {
	const all = "own-new1 day-edges1 copies2 split2 links2 new1"
	const allButDays = "own-new1 copies2 split2 links2 new1"
	for name, c := range map[string]struct {
		change            summaries.Change
		failure           error
		slow              bool
		current, outdated string // the kinds that stay
	}{
		"expiry":               {current: all, outdated: allButDays},
		"expiry, failed check": {failure: errors.New("no"), current: allButDays, outdated: allButDays},
		"deletion":             {change: summaries.Change{Loss: summaries.Deleted}, current: all, outdated: "own-new1"},
		"redaction":            {change: summaries.Change{Loss: summaries.Redacted}, current: all, outdated: "own-new1"},
		"failed check":         {change: summaries.Change{Loss: summaries.Deleted}, failure: errors.New("no"), current: "own-new1", outdated: "own-new1"},
		"slow check":           {change: summaries.Change{Loss: summaries.Deleted}, slow: true, current: "own-new1", outdated: "own-new1"},
		"segmented deletion":   {change: summaries.Change{Loss: summaries.Deleted, Segmented: true}, current: "own-new1 day-edges1 copies2 split2", outdated: "own-new1 copies2 split2"},
		"segmented redaction":  {change: summaries.Change{Loss: summaries.Redacted, Segmented: true}, current: "own-new1 day-edges1 copies2", outdated: "own-new1 copies2"},
	} {
		l := newPurgeLab(t)
		e := l.blocks("a")[0]
		stays := map[corrections.Name]bool{}
		for kind := range strings.FieldsSeq(all) {
			stays[corrections.Name{Block: e.ID, Kind: corrections.Kind(kind), Digest: 1}] = slices.Contains(strings.Fields(c.current), kind)
			stays[corrections.Name{Block: e.ID, Kind: corrections.Kind(kind), Digest: 2}] = slices.Contains(strings.Fields(c.outdated), kind)
			stays[corrections.Name{Block: ulid.Make(), Kind: corrections.Kind(kind), Digest: 1}] = false
		}
		for n := range stays {
			l.must(corrections.Put(t.Context(), l.store, "a", n, []byte("counts")))
		}
		runs := 0
		l.c.env.Correct = func(_ context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (bool, error) {
			runs++
			for n := range stays {
				if n.Digest == 1 && c.failure == nil && !c.slow && notes.Wants(e, n) {
					t.Errorf("%s: %v is to be built", name, n)
				}
			}
			return c.slow, c.failure
		}
		l.must(l.c.tenant("a").summaries.Prune(t.Context(), c.change))
		left, err := corrections.List(t.Context(), l.store, "a")
		l.must(err)
		for n, want := range stays {
			if left[n] != want {
				t.Errorf("%s: %v is stored: %t", name, n, left[n])
			}
		}
		if runs > 2 {
			t.Errorf("%s: %d runs, want at most one for the day and one for the rest", name, runs)
		}
	}
}

// oneDeltaLab has stored the edge deltas of a block that the deletion does not rewrite.
type oneDeltaLab struct {
	*purgeLab
	name    corrections.Name // the current one
	failure error
}

func newOneDeltaLab(t *testing.T) *oneDeltaLab {
	l := &oneDeltaLab{purgeLab: newPurgeLab(t)}
	large, _ := l.build("a", 1)
	large.Block.Normal.Rows = 1e6
	large.Block.Normal.MinStart = 1
	l.must(l.commit("a", large))
	l.name = corrections.Name{Block: large.Block.ID, Kind: corrections.Split}
	l.c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (bool, error) {
		if l.failure == nil && notes.Wants(large.Block, l.name) {
			return false, notes.Put(ctx, l.name, []byte("deltas"))
		}
		return false, l.failure
	}
	l.must(l.c.correctAll(t.Context()))
	l.wantStored(l.name.Key("a"))
	return l
}

func (l *oneDeltaLab) wantStored(keys ...string) {
	l.t.Helper()
	if got := l.keys(corrections.Prefix("a")); !slices.Equal(got, keys) {
		l.t.Fatalf("%v are stored, want %v", got, keys)
	}
}

func TestPurgeDoesNotWaitForEdgeDeltas(t *testing.T) {
	l := newOneDeltaLab(t)
	l.failure = errors.New("the store hangs")
	l.delete(true)
	l.must(l.run(2 * time.Minute))
	l.wantFinished()
	l.wantStored()
	l.failure = nil
	l.must(l.c.correctAll(t.Context()))
	l.wantStored(l.name.Key("a"))
}

// undeletableSummaries is a store that refuses to delete summaries.
type undeletableSummaries struct{ backend.Store }

func (s undeletableSummaries) Delete(ctx context.Context, keys ...string) error {
	if strings.Contains(strings.Join(keys, " "), corrections.Prefix("a")) {
		return errors.New("access denied")
	}
	return s.Store.Delete(ctx, keys...)
}

func TestPurgeWaitsUntilEdgeDeltasAreDeleted(t *testing.T) {
	l := newOneDeltaLab(t)
	l.name.Digest++
	l.c.env.Store = undeletableSummaries{l.store}
	l.delete(true)
	_ = l.run(2 * time.Minute) // the receipt has the error
	l.wantOpen("access denied")
	l.c.env.Store = l.store
	l.must(l.run(2 * time.Minute))
	l.wantFinished()
	l.wantStored()
}

// TestPurgeLeavesOnlyCurrentSummaries compares the objects after a purge with those of the visits that follow it.
// A large tenant may keep outdated ones that cannot hold the data; see TestPruneByKind.
func TestPurgeLeavesOnlyCurrentSummaries(t *testing.T) {
	withSummarizedDay(t, func(l *deltasLab, _ []corrections.Name) {
		ctx := l.t.Context()
		built := l.metric("noted_corrections_total")
		p := &purgeLab{lab: l.lab}
		l.now = time.Now()
		p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(5)}})
		for n := 0; n < 60 && p.receipt().State != deletion.Finished; n++ {
			time.Sleep(time.Minute)
			p.must(errors.Join(l.c.mergeAll(ctx), l.c.indexAllTraces(ctx), l.c.purgeAll(ctx)))
		}
		left := l.stored()
		if p.receipt().State != deletion.Finished || len(left) == 0 || l.metric("noted_corrections_total") != built {
			l.t.Fatalf("%+v leaves %v, and has built %v", p.receipt().Purge, left, l.metric("noted_corrections_total")-built)
		}
		l.hours(20 * time.Hour)
		l.checkGraph(numbered(5))
		current := l.stored()
		for n := range left {
			if !current[n] && !l.large {
				l.t.Errorf("the purge has left %v", n)
			}
		}
	})
}

// TestRedactionPurgesDeltasOfSplitTraces checks that the keeper learns from the purge of a large tenant what the
// blocks have lost. Only a redaction can leave data in these deltas of a block that is not rewritten.
func TestRedactionPurgesDeltasOfSplitTraces(t *testing.T) {
	for _, attribute := range []string{"", "span.peer.service"} {
		testwait.Bubble(t, func(t *testing.T) {
			ctx := t.Context()
			l := newDeltasLab(t)
			l.makeLarge()
			l.restart()
			l.calls(0, 3)
			batch := spans.New()
			batch.Add(spans.Span{Trace: numbered(77), ID: spans.ID(1), Service: "cart", Start: time.Now(), Attributes: spans.Attributes{"peer.service": "secret"}})
			l.push(batch.OTLP())
			l.hours(5 * time.Hour)
			p := &purgeLab{lab: l.lab}
			name := corrections.Name{Block: l.blocks(thinned)[0].ID, Kind: corrections.Split}
			p.must(corrections.Put(ctx, l.store, thinned, name, []byte("counts")))
			l.now = time.Now()
			p.deleteWith(deletion.ByIDs, true, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(77)}, Attribute: attribute})
			for n := 0; n < 30 && p.receipt().State != deletion.Finished; n++ {
				time.Sleep(5 * time.Minute)
				p.must(errors.Join(l.work(), l.c.purgeAll(ctx)))
			}
			if r := p.receipt(); r.State != deletion.Finished || r.Purge.Blocks != 1 || l.stored()[name] != (attribute == "") {
				t.Errorf("%q: %s with %+v; the deltas are stored: %t", attribute, r.State, r.Purge, l.stored()[name])
			}
		})
	}
}

// TestPruneChecksEachDayOnce has outdated summaries of one day. A run for a kind of another release would read the
// indexes, without Env.Working.
func TestPruneChecksEachDayOnce(t *testing.T) {
	l := newPurgeLab(t)
	for _, kind := range []corrections.Kind{"day-edges0", corrections.DayEdges, corrections.DayOperations} {
		l.must(corrections.Put(t.Context(), l.store, "a", corrections.Name{Block: l.blocks("a")[0].ID, Kind: kind}, []byte("counts")))
	}
	var runs []corrections.Kind
	l.c.env.Correct = func(_ context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (bool, error) {
		runs = append(runs, notes.Kind())
		return false, nil
	}
	l.must(l.c.tenant("a").summaries.Prune(t.Context(), summaries.Change{Loss: summaries.Expired}))
	if left := l.keys(corrections.Prefix("a")); len(runs) != 1 || !runs[0].IsDay() || len(left) > 0 {
		t.Errorf("runs for %v leave %v", runs, left)
	}
}
