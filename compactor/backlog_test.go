package compactor

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// timedWorld is a world that knows when the spans of its blocks start. A block's time range does not
// reveal that, because each block has one span that is days late and one from the time it was stored.
type timedWorld struct {
	*world
	starts map[*manifest.Entry][]time.Time // medians of the blocks of level 0 that it was made of, sorted
}

func newTimedWorld() *timedWorld {
	w := &timedWorld{newWorld(14 * 24 * time.Hour), map[*manifest.Entry][]time.Time{}}
	w.limits.MedianStart = func(e *manifest.Entry) (time.Time, bool) { return w.starts[e][len(w.starts[e])/2], true }
	return w
}

func (w *timedWorld) note(starts []time.Time) {
	for _, e := range w.state.Blocks {
		if w.starts[e] == nil {
			w.starts[e] = starts
			e.Normal.MinStart, e.Normal.MaxStart = uint64(e.Committed-int64(72*time.Hour)), uint64(e.Committed)
		}
	}
}

func (w *timedWorld) addOf(start time.Time, spans uint64) {
	w.add(spans)
	w.note([]time.Time{start})
}

// mergeSome runs a limited number of merges, and replans before each.
func (w *timedWorld) mergeSome(t *testing.T, most int) {
	for range most {
		jobs := Plan(&w.state, w.limits)
		if check(t, w.world, jobs); len(jobs) == 0 {
			return
		}
		var starts []time.Time
		for _, e := range jobs[0].Inputs {
			starts = append(starts, w.starts[e]...)
		}
		slices.SortFunc(starts, time.Time.Compare)
		w.merge(&jobs[0])
		w.note(starts)
	}
}

// TestBacklog stores a day of spans within minutes, with merges keeping up and falling behind. In the end
// a query for a few minutes must read at most a few hours of spans, and blocks must not be small.
func TestBacklog(t *testing.T) {
	seed := testseed.New(t)
	const blocks, spans = 83, 1_200_000
	for n := range uint64(200) {
		rng, w := rand.New(rand.NewPCG(seed, n)), newTimedWorld()
		w.limits.Now = w.limits.Now.Add(time.Duration(rng.IntN(60)) * time.Minute)
		end, order, eager := w.limits.Now, rng.Perm(blocks), rng.IntN(10)
		widest := 24 * time.Hour // of blocks that come in no order, the first ones of several hours are merged
		if n%4 != 0 {
			slices.Sort(order)
			widest = 3 * time.Hour
		} else if n%8 == 0 {
			eager, widest = 0, 3*time.Hour
			end = end.Truncate(time.Hour)
			w.limits.Now = end
		}
		if n%4 == 1 {
			slices.Reverse(order)
		}
		for _, k := range order {
			w.addOf(end.Add(-24*time.Hour*time.Duration(blocks-k)/blocks), spans)
			if w.limits.Now = w.limits.Now.Add(5 * time.Second); rng.IntN(10) < eager {
				w.mergeSome(t, 1)
			}
		}
		w.limits.Now = w.limits.Now.Add(2 * time.Hour)
		w.mergeSome(t, 2*blocks)
		if left := Plan(&w.state, w.limits); len(left) > 0 || len(w.state.Blocks) > 30 || w.rewrites > 2*w.arrived {
			t.Fatalf("backlog %d: %d merges left, %d blocks, %d of %d spans rewritten", n, len(left), len(w.state.Blocks), w.rewrites, w.arrived)
		}
		for _, e := range w.state.Blocks {
			if s := w.starts[e]; s[len(s)-1].Sub(s[0]) > widest {
				t.Fatalf("backlog %d: a block of level %d has the spans from %v to %v", n, e.Level, s[0], s[len(s)-1])
			}
		}
	}
}

// TestLateSpansAreNoBacklog checks that span times do not affect plans when most spans are on time.
func TestLateSpansAreNoBacklog(t *testing.T) {
	w := newTimedWorld()
	for range 300 {
		w.addOf(w.limits.Now.Add(-10*time.Minute), 1_200_000)
		blind := w.limits
		blind.MedianStart = nil
		if got, want := Plan(&w.state, w.limits), Plan(&w.state, blind); !reflect.DeepEqual(got, want) {
			t.Fatalf("at %v: %d merges, want %d", w.limits.Now, len(got), len(want))
		}
		w.mergeSome(t, 10)
		w.limits.Now = w.limits.Now.Add(time.Minute)
	}
	if w.merges < 10 {
		t.Errorf("%d merges are no test", w.merges)
	}
}

// addOld adds a block whose spans start at the given time, except for one older span and one current span.
func (l *lab) addOld(start time.Time) *manifest.Entry {
	var spans []*tracepb.Span
	for i := range 20 {
		id := make([]byte, 16)
		for k := range id {
			id[k] = byte(1 + l.rng.IntN(255))
		}
		at := []time.Time{l.now.Add(-100 * time.Hour), l.now, start}[min(i, 2)]
		spans = append(spans, &tracepb.Span{TraceId: id, SpanId: id[:8], StartTimeUnixNano: uint64(at.UnixNano()),
			Name: "op", TraceState: string(l.noise(20 << 10))})
	}
	b, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}}}})
	if err != nil {
		l.t.Fatal(err)
	}
	id := l.addRequests("a", b)
	blocks := l.blocks("a")
	return blocks[slices.IndexFunc(blocks, func(e *manifest.Entry) bool { return e.ID == id })]
}

// noise returns text that compresses to three quarters of its size.
func (l *lab) noise(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte('0' + l.rng.IntN(64))
	}
	return b
}

// TestBacklogOfBlocks checks that the compactor reads each block's span times once, and still merges the
// other blocks if that read fails.
func TestBacklogOfBlocks(t *testing.T) {
	l, store := newMemoryLab(t, 5)
	l.now = l.now.Truncate(time.Hour)
	began := l.now
	var old []*manifest.Entry
	for i := range 7 {
		old = append(old, l.addOld(began.Add(-time.Duration(2+i%3)*time.Hour+time.Duration(i)*time.Minute)))
	}
	if err := store.Put(t.Context(), backend.BlockPrefix("a", old[6].ID)+block.IndexObject, []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	var reads atomic.Int64
	l.restart(store.Client(func(_, key string, do func() error) error {
		if strings.Contains(key, "/blocks/") && !strings.Contains(key, old[6].ID.String()) {
			reads.Add(1)
		}
		return do()
	}))
	cfg := DefaultConfig()
	cfg.BlockBytes = 1 << 20
	c := l.compactor(cfg)
	l.now = l.now.Add(2 * time.Hour)
	l.blocks("a") // so that the tenant is known
	merge := func() {
		if err := c.mergeAll(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	merge()
	var hours []int
	for _, e := range l.blocks("a") {
		if e.ID == old[6].ID {
			continue
		}
		median, ok := c.medianStarts(t.Context(), "a", &manifest.State{Blocks: l.blocks("a")})(e)
		if !ok || e.Rows() != 40 {
			t.Errorf("block of %d spans, want 40; its median is %v", e.Rows(), median)
		}
		hours = append(hours, int(began.Sub(median.Truncate(time.Hour))/time.Hour))
	}
	if slices.Sort(hours); !slices.Equal(hours, []int{2, 3, 4}) {
		t.Errorf("the blocks are %v hours old, want 2, 3, 4", hours)
	}

	// Two hours that have one block each stay as they are, and are looked at in every plan.
	l.addOld(began.Add(-10 * time.Hour))
	l.addOld(began.Add(-20 * time.Hour))
	l.now = l.now.Add(2 * time.Hour)
	merge()
	before := reads.Load()
	if merge(); len(l.blocks("a")) != 6 || reads.Load() != before {
		t.Errorf("%d blocks, want 6; %d more reads, want none", len(l.blocks("a")), reads.Load()-before)
	}
}
