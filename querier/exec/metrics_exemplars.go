package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
)

const (
	// A rollup names no exemplars, so they come from the first traces of the block. Trace IDs are
	// random, so these traces are spread over the block's whole time. The search covers at least
	// minExemplarRows, which is normally one row group. It goes on while a series has no exemplar at all, up to
	// maxExemplarBatches and as long as the result fits into the cache.
	minExemplarRows, maxExemplarBatches = 8 << 10, 8
	// In a bucket, that costs many times the rollup. Of more than twice as many blocks, only one is searched in each of
	// about exemplarWindows parts of their time, and up to lateExemplarBlocks for the series that those lack.
	exemplarWindows, lateExemplarBlocks = 8, 4
)

// exemplarSearch finds exemplars in the blocks that a metrics query counts from their rollups.
type exemplarSearch struct {
	job     *Job[*metrics.Aggregator]
	skipped map[int32]bool // the blocks that are not searched while they are counted
}

func newExemplarSearch(j *Job[*metrics.Aggregator]) *exemplarSearch {
	x, s := &exemplarSearch{job: j}, j.Set
	blocks := slices.DeleteFunc(slices.Clone(j.Sources), func(i int32) bool { return !s.InManifest(i) })
	if !j.Needs.SomeSpans || j.Needs.Rollups == 0 || !s.Remote() || len(blocks) <= 2*exemplarWindows {
		return x
	}
	within := j.Empty.Within()
	middle := func(i int32) uint64 {
		b := s.Sources[i].BoundsIn(within)
		return max(b.MinStart, within.Start)/2 + min(b.MaxStart, within.End)/2
	}
	first, last := within.End, within.Start
	for _, i := range blocks {
		first, last = min(first, middle(i)), max(last, middle(i))
	}
	// The windows are aligned to absolute time, so that a refreshed query finds most of its blocks in the cache.
	width := within.End - within.Start
	for width/2*exemplarWindows > (last-first)*3/4 {
		width /= 2
	}
	largest := map[uint64]int32{} // by window
	x.skipped = map[int32]bool{}
	for _, i := range blocks {
		x.skipped[i] = true
		window := middle(i) / width
		if other, ok := largest[window]; !ok || s.Sources[i].Bounds.Spans > s.Sources[other].Bounds.Spans {
			largest[window] = i
		}
	}
	for _, i := range largest {
		delete(x.skipped, i)
	}
	return x
}

// skips reports whether a source is counted without exemplars, if it has a rollup.
func (x *exemplarSearch) skips(source int32) bool { return x.skipped[source] }

// search adds exemplars from a view whose spans were counted.
func (x *exemplarSearch) search(ctx context.Context, to *metrics.Aggregator, v view.View) error {
	batches, err := v.Batches(ctx)
	first := 0 // batches that are searched in any case, and so prefetched
	for rows := 0; first < len(batches) && rows < minExemplarRows; first++ {
		rows += batches[first].Spans.Rows()
	}
	batches = batches[:min(len(batches), max(first, maxExemplarBatches))]
	reads := func(ctx context.Context, n int) []storage.Field { return x.job.Empty.Reads(ctx, batches[n].Spans) }
	prefetch := snapshot.NewPrefetch(view.SpansOf(batches), reads).StartFirst(ctx, first)
	for n := 0; n < len(batches) && err == nil; n++ {
		if n >= first && (to.NearlyFull() || !to.LacksExemplars()) {
			break
		}
		if n == first && x.skipped != nil { // so few blocks can afford to save the round trips
			prefetch.Start(ctx)
		}
		b := &batches[n]
		err = x.job.Set.ReadBatch(ctx, prefetch, n, to.Bytes(b.Spans), func(ctx context.Context) error {
			return to.FindExemplars(ctx, b.Spans, b.Traces, b.Except)
		})
	}
	return err
}

// addMissing searches for the series that have no exemplar after the job has run.
func (x *exemplarSearch) addMissing(ctx context.Context) error {
	j, s := x.job, x.job.Set
	if x.skipped == nil || s.NearlyOver(ctx) {
		return nil
	}
	blocks := x.atPeaks()
	ahead := s.NewLookahead(ctx)
	defer ahead.Stop()
	ahead.Request(blocks, func(int32) snapshot.Needs {
		n := snapshot.Needs{Columns: j.Empty.Reads, Batches: maxExemplarBatches}
		n.AddTraces()
		return n
	})
	err := s.ReadN(ctx, blocks, 1, func(ctx context.Context, k int, _ storage.Source) error {
		_ = x.search(ctx, j.Total, s.View(blocks[k])) // the block was counted, so the answer must not name it as missing
		return nil
	})
	return cmp.Or(err, j.chargeTotal(ctx))
}

// atPeaks returns some skipped blocks of the times at which the series without an exemplar have the most spans.
func (x *exemplarSearch) atPeaks() (blocks []int32) {
	s := x.job.Set
	own := s.Working(s.InPass())
	for peak := range x.job.Total.PeaksWithoutExemplars {
		for _, i := range own {
			b := &s.Sources[i].Bounds
			if !x.skipped[i] || b.MinStart >= peak.End || b.MaxStart < peak.Start || slices.Contains(blocks, i) {
				continue
			}
			if blocks = append(blocks, i); len(blocks) == lateExemplarBlocks {
				return blocks
			}
		}
	}
	return blocks
}
