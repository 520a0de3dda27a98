package metrics

import (
	"context"
	"fmt"
	"math"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
)

// A counter that exceeds its memory limit first drops its exemplars. It then narrows the range of hashes whose groups
// it counts, and a merge keeps the narrower of two ranges. The groups in the range of the total therefore have all
// their spans. Passes counts the other groups later, and finds exemplars for the series that the answer has.

// MemoryUsed returns the size of the counts.
func (t *seriesCounter) MemoryUsed() int64 {
	n := t.bytes + t.cellBytes*int64(t.length) + t.keys.Bytes() + t.cells.Bytes()
	n += t.buckets.Bytes() + 8*int64(len(t.series))
	x := t.exemplars
	if x == nil {
		return n
	}
	n += slotBytes * int64(len(x.bySlot))
	if t.query.forSource {
		return n + x.count*unreadExemplarBytes
	}
	return n + x.count*exemplars.Bytes
}

// enforceLimit shrinks the counter if it exceeds its limit. The numbers of groups, series and cells may change.
func (t *seriesCounter) enforceLimit(ctx context.Context) error {
	for t.limitedBytes() > t.query.maxBytes {
		if t.query.forSource {
			return ErrPartialTooLarge
		}
		if t.exemplars != nil {
			t.dropExemplars()
		} else if err := t.dropGroups(ctx); err != nil {
			return err
		}
	}
	return nil
}

// limitedBytes returns the size to which the limit applies. A Partial does not keep unused capacity.
func (t *seriesCounter) limitedBytes() int64 {
	if t.query.forSource {
		return t.MemoryUsed()
	}
	return t.MemoryUsed() + t.spareBytes()
}

func (t *seriesCounter) dropExemplars() { t.exemplars = nil }

// dropGroups drops some groups, but not all.
func (t *seriesCounter) dropGroups(ctx context.Context) error {
	if t.query.request.Groups == nil { // no later pass would count them
		return t.tooMuchError()
	}
	lowest := uint64(math.MaxUint64)
	highest := uint64(0)
	for _, key := range t.keys.All {
		lowest = min(lowest, key.Hash)
		highest = max(highest, key.Hash)
	}
	if lowest >= highest {
		return t.tooMuchError()
	}
	return t.narrow(ctx, lowest+(highest-lowest)/2)
}

// narrow drops the groups whose hashes are above last.
func (t *seriesCounter) narrow(ctx context.Context, last uint64) error {
	if last >= t.groups.Last {
		return nil
	}
	t.groups.Last = last
	if t.chunk != nil {
		t.chunk.forgetGroups()
	}
	before := t.counts
	t.dropExemplars()
	t.clear()
	m := merging{seriesCounter: t, from: &before, within: pointRange{to: t.points}, mayMove: true}
	return m.run(ctx, func() error { return nil })
}

const (
	memoryBudget = "the query's memory budget (querier.max_memory_bytes)"
	howToShrink  = "use fewer attributes in by(), a longer step, or a shorter time range"
)

// tooMuchError returns the error for counts that exceed the limit and cannot shrink.
func (t *seriesCounter) tooMuchError() error {
	reason := fmt.Sprintf("its series have %d points each, and exceed %s; %s", t.points, memoryBudget, howToShrink)
	return &traceql.RequestError{Field: "q", Reason: reason}
}

// MemoryUsed estimates the size of everything that the query has counted.
func (m *Aggregator) MemoryUsed() (n int64) {
	for _, c := range m.counts {
		n += c.MemoryUsed()
		if t, ok := c.(*seriesCounter); ok {
			n += t.spareBytes() + t.scratchBytes()
		}
	}
	return n
}

// spareBytes returns the unused capacity, which MemoryUsed leaves out.
func (t *seriesCounter) spareBytes() int64 {
	n := t.counts.spareBytes()
	if x := t.exemplars; x != nil {
		n += spareCapacity(x.minRank) + spareCapacity(x.bySlot)
	}
	return n
}

func (t *seriesCounter) scratchBytes() int64 {
	c := t.chunk
	if c == nil {
		return 0
	}
	return int64(unsafe.Sizeof(*c)) + 4*int64(cap(c.groupNumbers)+cap(c.otherNumbers)+cap(c.groupIndexes))
}

// maxUncharged is roughly how much a counter may grow before it is charged to the memory budget.
const maxUncharged = 1 << 20

// growth charges a counter's growth to the memory budget while it counts a batch or adds a Partial. Either
// can fill the counter to its limit. Afterwards the Aggregator's caller charges MemoryUsed instead.
type growth struct {
	counter *seriesCounter
	before  int64
	meter   memory.Meter
}

func (t *seriesCounter) meter(ctx context.Context) growth {
	return growth{t, t.MemoryUsed() + t.spareBytes() + t.scratchBytes(), memory.NewMeter(ctx)}
}

func (g *growth) charge() error {
	t := g.counter
	err := g.meter.Reach(int(t.MemoryUsed() + t.spareBytes() + t.scratchBytes() - g.before))
	if err != nil && t.query.forSource { // counting the source without a Partial needs less memory
		return ErrPartialTooLarge
	}
	return err
}

func (g *growth) release() { g.meter.Release() }
