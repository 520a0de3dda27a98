package load

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
)

// The trace table of a merged block takes 50 MB and 0.1 s to decode, and a query may return to it
// repeatedly for a few traces. If the table is unlikely to stay cached, only its times are read, and they
// are decoded on demand.

const (
	// usualTraceBytes is the typical memory of one trace in the trace table, excluding its ID.
	usualTraceBytes = 64
	// cachedTables is how many tables of this size must fit in the cache for the whole table to be used.
	cachedTables = 32
)

// TimesAlone reports whether callers that need only times should avoid loading the whole trace table.
func (b *Block) TimesAlone() bool {
	return b.Cache != nil && int64(b.meta.Traces)*usualTraceBytes*cachedTables > b.Cache.IndexBytes() && !b.Cached(cache.Traces, 0, 0)
}

// TraceTimes holds the encoded trace times of a block and the ranges decoded so far. It is safe for
// concurrent use.
type TraceTimes struct {
	*index.TraceTimes
	mu      sync.Mutex
	decoded map[uint32][]uint64 // by the first trace of a batch: starts, then ends
}

func (b *Block) TraceTimes(ctx context.Context) (*TraceTimes, error) {
	return cache.Load(ctx, b.Cache, b.Key(cache.TraceTimes, 0, 0), func() (*TraceTimes, int64, error) {
		t := &TraceTimes{decoded: map[uint32][]uint64{}}
		err := b.readTraceSection(ctx, func(s *index.SectionPlace, data []byte) (err error) {
			t.TraceTimes, err = s.UnpackTimes(data, s.Offset, int(b.meta.Traces))
			return err
		})
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		return t, t.Cost() + 16*int64(b.meta.Traces), nil
	})
}

// Of returns the times of the n traces of a batch.
func (t *TraceTimes) Of(first uint32, n int) (starts, ends []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	both := t.decoded[first]
	if both == nil {
		both = make([]uint64, 2*n)
		t.Read(int(first), both[:n], both[n:])
		t.decoded[first] = both
	}
	return both[:n:n], both[n:]
}

// LocateByTimes fills in the start, end and span count of the traces that were found.
func (b *Block) LocateByTimes(ctx context.Context, list []storage.Location) error {
	rows, err := b.TraceList(ctx)
	if err != nil {
		return err
	}
	times, err := b.TraceTimes(ctx)
	if err != nil {
		return err
	}
	for i := range list {
		if at := &list[i]; at.Found {
			var start, end [1]uint64
			times.Read(int(at.Ordinal), start[:], end[:])
			at.Start, at.End, at.Spans = start[0], end[0], int(rows.First[at.Ordinal+1]-rows.First[at.Ordinal])
		}
	}
	return nil
}
