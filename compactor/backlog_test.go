package compactor

import (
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
)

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
		median, ok := c.tenant("a").merger.MedianStarts(t.Context(), &manifest.State{Blocks: l.blocks("a")})(e)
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
