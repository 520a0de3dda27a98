package read

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// StartMinutes lists the minutes in which the spans of a block start. It is more precise than the block's
// bounds, which a single outlier can widen.
type StartMinutes struct {
	minutes []uint32 // since the epoch, ascending
	median  uint32
}

// Median returns the minute by which half of the spans have started.
func (s *StartMinutes) Median() time.Time { return time.Unix(60*int64(s.median), 0) }

// Within returns the first and last nanosecond of the listed minutes that overlap t. ok is false if none
// does.
func (s *StartMinutes) Within(t storage.TimeRange) (first, last uint64, ok bool) {
	const minute = uint64(time.Minute)
	from, _ := slices.BinarySearch(s.minutes, uint32(t.Start/minute))
	to, _ := slices.BinarySearch(s.minutes, uint32((t.End-1)/minute)+1) // End 0 (no end) wraps to the largest time
	if from >= to {
		return 0, 0, false
	}
	last = uint64(s.minutes[to-1]) * minute
	return uint64(s.minutes[from]) * minute, last + min(minute-1, math.MaxUint64-last), true
}

// StartMinutes reads one section of the index. The result covers all spans, including out-of-window ones.
func (b *Block) StartMinutes(ctx context.Context) (*StartMinutes, error) {
	s, err := cache.Load(ctx, b.Cache, b.Key(cache.StartMinutes, 0, 0), func() (s *StartMinutes, cost int64, err error) {
		x, _, err := b.DecodeSections(ctx, 1<<index.SectionOperations)
		if err != nil {
			return nil, 0, err
		}
		s, err = startMinutesOf(x.Operations, b.Meta().Rows)
		if err != nil {
			return nil, 0, err
		}
		return s, 64 + 4*int64(cap(s.minutes)), nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return s, nil
}

func startMinutesOf(operations []index.OperationStats, rows uint64) (*StartMinutes, error) {
	spans := map[uint32]uint64{}
	for i := range operations {
		for _, m := range operations[i].Minutes {
			spans[m.Minute] += uint64(m.Spans)
		}
	}
	s, sum := &StartMinutes{minutes: slices.Sorted(maps.Keys(spans))}, uint64(0)
	for _, minute := range s.minutes {
		if 2*sum < rows {
			s.median = minute
		}
		sum += spans[minute]
	}
	if sum != rows {
		return nil, object.Corruptf("operations have %d spans: %s says %d", sum, object.Meta, rows)
	}
	return s, nil
}
