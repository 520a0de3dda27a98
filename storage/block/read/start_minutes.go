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
	"github.com/clewtrace/clew/storage/block/load"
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
		raw, err := b.Sections(ctx, 1<<index.SectionOperations)
		if err != nil {
			return nil, 0, err
		}
		err = load.WithSlot(ctx, func() (err error) {
			s, err = startMinutesOf(raw[index.SectionOperations], b.Meta().Rows)
			return err
		})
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

// minutesInPage is the number of consecutive minutes that are counted in one array. A map by minute would be slow, and one
// array too large if a span has a wrong clock.
const minutesInPage = 64

func startMinutesOf(operations []byte, rows uint64) (*StartMinutes, error) {
	pages := map[uint32]*[minutesInPage]uint64{}
	var page *[minutesInPage]uint64
	var number uint32
	err := index.EachMinute(operations, func(minute uint32, spans uint64) {
		if page == nil || minute/minutesInPage != number {
			number = minute / minutesInPage
			if pages[number] == nil {
				pages[number] = new([minutesInPage]uint64)
			}
			page = pages[number]
		}
		page[minute%minutesInPage] += spans
	})
	if err != nil {
		return nil, err
	}
	s := new(StartMinutes)
	sum := uint64(0)
	for _, number := range slices.Sorted(maps.Keys(pages)) {
		for i, spans := range pages[number] {
			if spans == 0 {
				continue
			}
			minute := number*minutesInPage + uint32(i)
			s.minutes = append(s.minutes, minute)
			if 2*sum < rows {
				s.median = minute
			}
			sum += spans
		}
	}
	if sum != rows {
		return nil, object.Corruptf("operations have %d spans: %s says %d", sum, object.Meta, rows)
	}
	return s, nil
}
