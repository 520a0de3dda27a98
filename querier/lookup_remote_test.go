package querier_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// inBucket makes the querier treat the blocks as those of a remote store.
type inBucket struct{ *memoryBlocks }

func (inBucket) Prefetch(context.Context, tenant.ID) {}

// inRound puts the blocks into a bucket in half of the rounds of an oracle, both even and odd ones. Queries then read more
// at a time.
func (s *memoryBlocks) inRound(round int) querier.Blocks {
	if (round+1)/2%2 == 1 {
		return inBucket{s}
	}
	return s
}

// hourlyTrace is the ID of a trace that is in the blocks of its hour and of the next.
func hourlyTrace(hour int) trace.ID {
	return trace.ID{0: 0x80, 13: byte(hour >> 8), 14: byte(hour), 15: 1}
}

// addRemoteHours adds blocks whose ranges of IDs all include every hourlyTrace. In every third block, the trace
// of its hour is out of the window.
func addRemoteHours(t *testing.T, blocks *memoryBlocks, from, to int) {
	rng := rand.New(rand.NewPCG(1, 1))
	for hour := from; hour < to; hour++ {
		var spans []*oSpan
		for k, id := range []trace.ID{hourlyTrace(hour), hourlyTrace(hour - 1), {15: 1}, {0: 0xff}} {
			at := base + uint64(hour)*uint64(time.Hour)
			if k == 0 && hour%3 == 0 {
				at = 1
			}
			spans = append(spans, &oSpan{trace: id, id: [8]byte{byte(k + 1)}, service: "a", name: "get", start: at, end: at + 1})
		}
		o := blocks.objects(blocks.writeGroups(t, rng, setIn(t, hour, encode(t, spans)), 0, 0).ID)
		o.local, o.cached, o.read = false, nil, func() { time.Sleep(away) }
	}
}

// checkLookUp looks up the traces of some hours and one that does not exist, with cold caches.
func checkLookUp(t *testing.T, blocks *memoryBlocks, name string, mostTrips int, hours ...int) {
	t.Helper()
	var err error
	if blocks.cache, err = block.NewCache(64<<20, nil); err != nil {
		t.Fatal(err)
	}
	defer blocks.cache.Close()
	ids := []trace.ID{hourlyTrace(1000)}
	for _, hour := range hours {
		ids = append(ids, hourlyTrace(hour))
	}
	began := time.Now()
	found, c, err := newQuerier(sets(nil), inBucket{blocks}).Traces(t.Context(), tenant.Single, ids, storage.TimeRange{})
	if err != nil || !c.Complete() {
		t.Fatalf("%s: %+v, %v", name, c, err)
	}
	if found[0] != nil || slices.ContainsFunc(found[1:], func(t *trace.Trace) bool { return t == nil || len(t.Spans) != 2 }) {
		t.Errorf("%s: found %v, want nothing and then two spans of each trace", name, found)
	}
	if trips := int(time.Since(began) / away); trips > mostTrips {
		t.Errorf("%s: %d round trips in sequence, want at most %d", name, trips, mostTrips)
	}
}

// TestLookupsDoNotGrowWithRetention counts the round trips of lookups in a day and in 14 days of hourly blocks.
// The trace index lacks the newest blocks.
func TestLookupsDoNotGrowWithRetention(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T) {
		const day, indexed, all = 24, 330, 14 * 24
		blocks := newMemoryBlocks(nil)
		addRemoteHours(t, blocks, 0, day)
		checkLookUp(t, blocks, "a day", 2, 3)
		checkLookUp(t, blocks, "many traces of a day", 4, 0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22)

		addRemoteHours(t, blocks, day, indexed)
		var broken error
		slow := func(_, _ string, do func() error) error {
			if time.Sleep(away); broken != nil {
				return broken
			}
			return do()
		}
		blocks.buildTraceTable(t).Around = slow
		addRemoteHours(t, blocks, indexed, all)
		hours := []int{0, 100, indexed - 1, all - 2}
		checkLookUp(t, blocks, "14 days", 4, hours...) // a page of the index, a Bloom filter, its tail, and rows
		broken = errors.New("status 500")
		checkLookUp(t, blocks, "14 days without the index", 12, hours...)

		useSegments(t, 1<<62, 1<<20)
		blocks.table.Store(nil)
		blocks.addSegment(tenant.Single, blocks.list()[:indexed])
		blocks.segments.store.Around, broken = slow, nil
		checkLookUp(t, blocks, "14 days in segments", 6, hours...)
	})
}
