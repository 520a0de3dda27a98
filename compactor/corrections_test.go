package compactor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestCorrections: they are made when blocks come of age, a few times at most, and go with their digests and blocks.
func TestCorrections(t *testing.T) {
	l, store := newMemoryLab(t, 3)
	add := func(rows uint64) ulid.ULID {
		a, _ := l.build("a", 1)
		a.Block.Normal.Rows, a.Block.Normal.MinStart = rows, uint64(l.now.UnixNano())
		a.Block.Normal.MaxStart, a.Block.Normal.MaxEnd, a.Block.Normal.MaxTraceStart = a.Block.Normal.MinStart, a.Block.Normal.MinStart, a.Block.Normal.MinStart
		if err := l.commit("a", a); err != nil {
			t.Fatal(err)
		}
		return a.Block.ID
	}
	var c *Compactor
	var digest uint64
	var runs int
	var more bool
	var failure error
	restart := func() {
		c = l.compactor(DefaultConfig())
		c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
			runs++
			for _, e := range l.blocks(id) {
				if n := (corrections.Name{Block: e.ID, Kind: corrections.Split, Digest: digest}); notes.Wants(e, n) && !more && failure == nil {
					if err := notes.Put(ctx, n, nil); err != nil {
						return false, err
					}
				}
			}
			return more, failure
		}
	}
	step := func(what string, after time.Duration, wantRuns int, want map[ulid.ULID]uint64) {
		t.Helper()
		l.now, runs = l.now.Add(after), 0
		if err := c.correctAll(t.Context()); !errors.Is(err, failure) && runs > 0 {
			t.Fatalf("%s: %v", what, err)
		}
		stored, err := corrections.List(t.Context(), store, "a")
		got := map[ulid.ULID]uint64{}
		for n := range stored {
			got[n.Block] = n.Digest
		}
		if err != nil || runs != wantRuns || len(stored) != len(want) || !maps.Equal(got, want) {
			t.Fatalf("%s: %d runs, and stored are %v, %v; want %d, %v", what, runs, stored, err, wantRuns, want)
		}
	}
	type digests = map[ulid.ULID]uint64
	expire := func(b ulid.ULID) {
		if err := l.commit("a", manifest.Expire{Job: job.NewID(l.now), Blocks: []ulid.ULID{b}}); err != nil {
			t.Fatal(err)
		}
	}

	restart()
	first, small := add(1e6), add(corrections.MinRows-1)
	step("young blocks", 2*time.Hour, 0, nil)
	second := add(1e6)
	step("one is of age", 90*time.Minute, 1, digests{first: 0})
	step("nothing new", time.Minute, 0, digests{first: 0})
	digest, more = 1, true
	step("too little time", 2*time.Hour, 1, digests{first: 0})
	more, failure = false, errors.New("no")
	step("an error", time.Minute, 1, digests{first: 0})
	failure = nil
	step("soon after it", time.Minute, 0, digests{first: 0})
	step("later", time.Hour, 1, digests{first: 1, second: 1})
	third := add(1e6)
	digest = 2
	step("a third time", 4*time.Hour, 1, digests{first: 2, second: 2, third: 2})
	expire(third)
	digest = 3
	step("within the interval", time.Minute, 0, digests{first: 2, second: 2})
	step("no fourth time", 6*time.Hour, 1, digests{second: 3})

	restart()
	c.env.Owns = func(string) bool { return false }
	step("another's tenant", time.Minute, 0, digests{second: 3})
	c.env.Owns = nil
	step("taken over", time.Minute, 1, digests{first: 3, second: 3})
	old := add(100_000)
	step("few new spans", 4*time.Hour, 0, digests{first: 3, second: 3})
	digest = 4
	step("near the end of the retention", 8*24*time.Hour, 1, digests{second: 4, old: 4})
	expire(old)
	expire(first)
	expire(second)
	restart()
	step("expired before a start", time.Minute, 0, nil)
	expire(small)

	last := add(1e6)
	c.env.Config.CorrectionsInterval = 0
	step("switched off", 4*time.Hour, 0, nil)
	c.env.Config.CorrectionsInterval = time.Hour
	step("another", time.Minute, 1, digests{last: 4})
	if err := l.commit("a", manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{{1}}}); err != nil {
		t.Fatal(err)
	}
	step("a trace of no block is deleted", time.Minute, 0, digests{last: 4})
}

func TestFailedPlanWaits(t *testing.T) {
	for _, refused := range []string{"List", "Delete"} {
		l := newOneDeltaLab(t)
		l.must(corrections.Put(t.Context(), l.store, "a", corrections.Name{Block: ulid.Make(), Kind: corrections.Split}, nil))
		correct := l.c.env.Correct
		l.start()
		l.c.env.Correct = correct
		attempts := 0
		l.c.env.Store = l.memory.Client(func(op, key string, do func() error) error {
			if op != refused || !strings.HasPrefix(key, corrections.Prefix("a")) {
				return do()
			}
			attempts++
			return errors.New("access denied")
		})
		for range 9 {
			l.now = l.now.Add(10 * time.Minute)
			_ = l.c.correctAll(t.Context())
		}
		if attempts != 2 {
			t.Errorf("%d attempts to %s in 90 minutes, want 2", attempts, refused)
		}
	}
}

// TestDayIsGivenUpOnlyIfSlow ends five visits early while they build the summary of a day.
func TestDayIsGivenUpOnlyIfSlow(t *testing.T) {
	for _, slow := range []bool{false, true} {
		l := newOneDeltaLab(t)
		l.start()
		l.name.Kind = corrections.DayEdges
		blocks := l.blocks("a")
		anchor := blocks[slices.IndexFunc(blocks, func(e *manifest.Entry) bool { return e.ID == l.name.Block })]
		begun := 0
		l.c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, id tenant.ID, notes corrections.Sink) (bool, error) {
			if !notes.Wants(anchor, l.name) {
				return false, nil
			}
			begun++
			switch {
			case begun > 5:
			case slow:
				return true, nil
			default:
				l.must(l.commit(id, manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{{1}}}))
			}
			return false, notes.Put(ctx, l.name, []byte("counts"))
		}
		for range 6 {
			l.now = l.now.Add(time.Minute)
			l.must(l.c.correctAll(t.Context()))
		}
		if stored := len(l.keys(l.name.Key("a"))) > 0; stored == slow {
			t.Errorf("slow %t: begun %d times, stored: %t", slow, begun, stored)
		}
	}
}
