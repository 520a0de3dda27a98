package querier

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// batchTrace is a trace of a source: its batch, and its place in that.
type batchTrace struct {
	batch int
	at    uint32
}

// ordinalRange is a batch whose traces have ordinals that follow each other.
type ordinalRange struct {
	first, traces uint32
	batch         int
}

// traceAt finds the trace with an ordinal; found is false if there is none. One goroutine
// at a time may ask.
func (own *scannedSource) traceAt(ctx context.Context, ordinal uint32) (t batchTrace, found bool, err error) {
	if own.places == nil {
		if err := own.numberTraces(ctx); err != nil {
			return t, false, err
		}
	}
	if t, found = own.places[ordinal]; found {
		return t, true, nil
	}
	i, found := slices.BinarySearchFunc(own.ranges, ordinal, func(r ordinalRange, o uint32) int { return cmp.Compare(r.first, o) })
	if !found {
		i--
	}
	if i < 0 || ordinal-own.ranges[i].first >= own.ranges[i].traces {
		return t, false, nil
	}
	return batchTrace{own.ranges[i].batch, ordinal - own.ranges[i].first}, true, nil
}

// numberTraces sets places and ranges.
func (own *scannedSource) numberTraces(ctx context.Context) error {
	places, ranges := map[uint32]batchTrace{}, []ordinalRange(nil)
	for n, b := range own.batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return err
		}
		if t.Ordinals == nil {
			ranges = append(ranges, ordinalRange{t.Ordinal, uint32(len(t.IDs)), n})
		}
		for i, o := range t.Ordinals {
			places[o] = batchTrace{n, uint32(i)}
		}
	}
	slices.SortFunc(ranges, func(a, b ordinalRange) int { return cmp.Compare(a.first, b.first) })
	own.places, own.ranges = places, ranges
	return nil
}

// eachPlace calls yield with the places of traces in each batch that has some. It reads fields, and
// keeps none of their columns. One goroutine at a time may ask.
func (own *scannedSource) eachPlace(ctx context.Context, ordinals []uint32, fields []storage.Field, yield func(context.Context, storage.Batch, []uint32) error) error {
	return own.eachBatchOf(ctx, ordinals, fields, func(n int, places []uint32) error {
		ctx, done := memory.Step(ctx)
		defer done()
		return yield(ctx, own.batches[n], places)
	})
}

// eachBatchOf is eachPlace with the numbers of the batches.
func (own *scannedSource) eachBatchOf(ctx context.Context, ordinals []uint32, fields []storage.Field, yield func(n int, places []uint32) error) error {
	places := make([][]uint32, len(own.batches))
	for _, o := range ordinals {
		t, found, err := own.traceAt(ctx, o)
		if err != nil {
			return err
		}
		if found {
			places[t.batch] = append(places[t.batch], t.at)
		}
	}
	ahead := newPrefetch(own.batches, func(context.Context, storage.Batch) []storage.Field { return fields })
	ahead.startSome(ctx, func(n int) bool { return len(places[n]) > 0 })
	for n, list := range places {
		if len(list) == 0 {
			continue
		}
		slices.Sort(list)
		if err := ahead.read(ctx, n, func() error { return yield(n, list) }); err != nil {
			return err
		}
	}
	return nil
}
