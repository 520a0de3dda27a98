package search

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// SkipShortStep is what explain calls the choice of the row groups that may have a long trace.
const SkipShortStep = "skip short traces"

const (
	// crowd is how many split traces the same sources must share for measuring them to pay. It takes the trace times
	// of all those sources.
	crowd = 16
	// spansPerMeasured is how many spans of the sources to read there must be for each trace that is measured. With
	// more split traces, measuring them costs more than evaluating all row groups.
	spansPerMeasured = 1000
)

// durationFloor rules out the traces of blocks that are shorter than some duration, without reading spans.
//
//	a trace that      is at most as long as             which is known from
//	is in one block   that block, and exactly its times  the manifest, and the block's index
//	is split          its blocks together                the trace index, and the manifest
//
// The bound of a trace that merely crosses from one block into the next is far too high, and most row groups have such
// a trace. Those are measured. A nil *durationFloor rules out nothing.
type durationFloor struct {
	set *view.Set
	// least is the duration in nanoseconds. It may rise between two rounds.
	least uint64

	// prepare sets these for a round.
	longest map[int32]uint64  // by source, the bound for its split traces
	short   map[trace.ID]bool // the split traces that were measured, and are too short
}

func (d *durationFloor) applies() bool { return d != nil && d.least > 0 }

// extentOf returns the time from the first start to the last end in some sources. Live sources may still grow.
func (d *durationFloor) extentOf(sources ...int32) uint64 {
	from, to := uint64(math.MaxUint64), uint64(0)
	for _, i := range sources {
		if !d.set.InManifest(i) {
			return math.MaxUint64
		}
		b := &d.set.Sources[i].Bounds
		from, to = min(from, b.MinStart), max(to, b.MaxStart, b.MaxEnd)
	}
	return to - min(from, to)
}

// boundOf returns a duration that a split trace of a source does not exceed.
func (d *durationFloor) boundOf(hash uint64, source int32) uint64 {
	sources := []int32{source}
	d.set.Split.EachSource(hash, func(other int32) { sources = append(sources, other) })
	return d.extentOf(sources...)
}

// prepare is called before a round reads some sources. It needs their split traces.
func (d *durationFloor) prepare(ctx context.Context, round []int32) error {
	d.longest, d.short = map[int32]uint64{}, map[trace.ID]bool{}
	blocks, spans := slices.DeleteFunc(slices.Clone(round), func(i int32) bool { return !d.set.InManifest(i) }), 0
	for _, i := range blocks {
		spans += d.set.Sources[i].Bounds.Spans
	}
	if len(blocks) == 0 {
		return nil
	}
	crowded, having := map[uint64]bool{}, map[int32]bool{}
	d.set.Split.EachOverlap(func(sources []int32, hashes []uint64) {
		bound := d.extentOf(sources...)
		for _, i := range sources {
			if bound < d.least || !slices.Contains(blocks, i) {
				continue
			}
			d.longest[i] = max(d.longest[i], bound)
			for k := 0; k < len(hashes) && len(hashes) >= crowd && len(crowded) <= spans/spansPerMeasured; k++ {
				crowded[hashes[k]&traceindex.Mask], having[i] = true, true
			}
		}
	})
	if len(crowded) == 0 || len(crowded) > spans/spansPerMeasured {
		return nil
	}
	return d.measure(ctx, slices.DeleteFunc(blocks, func(i int32) bool { return !having[i] }), crowded)
}

// measure finds out which of the traces of some blocks that have some hashes are too short.
func (d *durationFloor) measure(ctx context.Context, blocks []int32, hashes map[uint64]bool) error {
	return d.set.Step(ctx, "measure split traces", "", func(ctx context.Context, _ *traceql.PlanStep) error {
		list, err := d.set.TracesIn(ctx, blocks, func(id *trace.ID) bool {
			hash := traceindex.Hash(id)
			return d.set.Split.Has(hash) && hashes[hash&traceindex.Mask]
		})
		if err != nil {
			return err
		}
		measured, err := durations(ctx, d.set, list)
		for _, t := range measured {
			d.short[t.ID] = t.key < d.least
		}
		return err
	})
}

// rulesOut reports whether all traces of a source are too short.
func (d *durationFloor) rulesOut(source int32) bool {
	return d.applies() && max(d.extentOf(source), d.longest[source]) < d.least
}

// narrow removes the traces that are too short from the batches of a view, and returns the batches that have others.
func (d *durationFloor) narrow(ctx context.Context, v view.View, batches []view.Batch) (kept []view.Batch, err error) {
	if !d.applies() || !d.set.InManifest(v.Source) {
		return batches, nil
	}
	err = d.set.Step(ctx, SkipShortStep, v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		snapshot.ExpectTraces(ctx, d.set.Sources[v.Source].Handle)
		for _, b := range batches {
			long, err := d.longIn(ctx, v.Source, b.Spans)
			if err != nil {
				return err
			}
			if keepOnly(&b, long) {
				kept = append(kept, b)
			}
		}
		step.Note = fmt.Sprintf("%d of %d row groups may have a trace that is long enough", len(kept), len(batches))
		return nil
	})
	return kept, err
}

// longIn returns the traces of a batch that may be long enough.
func (d *durationFloor) longIn(ctx context.Context, source int32, b storage.Batch) (storage.Bitmap, error) {
	list, needsTimes := storage.TraceIDsOf, d.extentOf(source) >= d.least
	if needsTimes {
		list = func(ctx context.Context, b storage.Batch) (*storage.TraceRows, error) { return b.Traces(ctx) }
	}
	t, err := list(ctx, b)
	if err != nil {
		return nil, err
	}
	long := storage.NewBitmap(len(t.IDs))
	for at := range t.IDs {
		hash := traceindex.Hash(&t.IDs[at])
		switch {
		case needsTimes && t.End[at]-min(t.Start[at], t.End[at]) >= d.least:
			long.Set(at)
		case d.set.Split.Has(hash) && !d.short[t.IDs[at]] && d.boundOf(hash, source) >= d.least:
			long.Set(at)
		}
	}
	return long, ctx.Err()
}
