package metrics

import (
	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// seriesCounter counts spans by group and point, for all functions but compare().
type seriesCounter struct {
	*metricsPipeline
	cellKinds
	points  int
	seconds bool // the field is a duration

	counts
	exemplars *exemplarSlots // nil if the query has none, or if they did not fit

	groups traceql.GroupRange // those that are counted; see enforceLimit

	exemplarsOnly bool   // the spans have already been counted; see FindExemplars
	chunk         *chunk // scratch space
}

func newSeriesCounter(p *metricsPipeline) *seriesCounter {
	t := &seriesCounter{metricsPipeline: p, cellKinds: cellKindsOf(p), points: p.query.steps.Points, groups: allGroups}
	t.clear()
	if len(p.By) > 0 {
		t.groups = p.query.groups
	}
	t.seconds = p.Attr != nil && !p.countsDistinct() && p.Attr.Intrinsic.Info().Type == traceql.Duration
	if n := p.query.maxExemplars; n > 0 {
		t.exemplars = newExemplarSlots(p, n)
	}
	return t
}

// clear removes all counts.
func (t *seriesCounter) clear() {
	spare := min(t.query.maxBytes/32, 1<<20)
	t.counts = counts{cells: cellindex.New(t.points, spare), buckets: cellindex.New(quantiles.Buckets, spare)}
	if t.hasBins && t.query.maxExemplars == 0 { // a quantile has buckets only for its exemplars
		t.buckets = cellindex.New(quantiles.Buckets, 0)
	}
}

// lostExemplars reports whether the exemplars were dropped for want of memory.
func (t *seriesCounter) lostExemplars() bool { return t.exemplars == nil && t.query.maxExemplars > 0 }

// inBuckets reports whether the function counts spans in histogram buckets.
func (p *metricsPipeline) inBuckets() bool {
	return p.Func == traceql.QuantileOverTime || p.Func == traceql.HistogramOverTime
}

func (t *seriesCounter) Count(r *scan.Scan, rows storage.Bitmap) error {
	if t.chunk == nil {
		t.chunk = new(chunk)
	}
	c := t.chunk
	most := t.rowsAtOnce(1)
	var err error
	// Spans with several values take a separate, slower path.
	lists := t.Attr != nil && scan.IsPerEvent(t.Attr)
	for i := 0; i < len(t.By) && !lists; i++ {
		if lists, err = r.HasElements(t.By[i]); err != nil {
			return err
		}
	}
	var multi *multiValued
	var groups func(rows []int32)
	var measure func(rows []int32, dst []amount) (lists bool)
	gaps := false // some rows may have no numeric value
	if !lists {
		if groups, err = t.group(r, rows); err != nil {
			return err
		}
		if t.countsDistinct() {
			gaps = true
			if measure, err = hashesOf(r, t.Attr, rows); err != nil {
				return err
			}
		} else if t.Attr != nil {
			if measure, gaps, err = amountsOf(r, t.Attr); err != nil {
				return err
			}
		}
	}
	point, starts, err := t.starts(r)
	if err != nil {
		return err
	}
	if t.exemplars != nil {
		if err := t.exemplars.startBatch(r); err != nil {
			return err
		}
	}
	var weights *scan.Weights
	if t.weighted || t.countsDistinct() {
		if weights, err = r.Weights(); err != nil {
			return err
		}
	}
	grown := t.meter(r.Ctx)
	defer grown.release()
	// put counts the first n rows of the chunk, whose values and groups are set.
	put := func(n int) error {
		at := c.rows[:n]
		if point >= 0 {
			c.allAt(point, n)
		} else {
			t.pointsOf(at, starts)
		}
		if !t.groups.IsAll() {
			at = c.keepCounted(at)
		}
		if err := t.addChunk(len(at), weights); err != nil {
			return err
		}
		if t.exemplars != nil {
			if t.hasBins {
				t.inBucketsOf(c.series[:len(at)])
			}
			t.exemplars.consider(r, c, at, starts, t.Attr != nil && !t.hasSets)
		}
		if err := t.enforceLimit(r.Ctx); err != nil {
			return err
		}
		return grown.charge()
	}
	for from := scan.NextRow(rows, 0); from >= 0; {
		if err := r.Ctx.Err(); err != nil {
			return err
		}
		var n int
		n, from = fill(&c.rows, most, rows, from)
		at := c.rows[:n]
		if lists || measure != nil && measure(at, c.values[:len(at)]) {
			if multi == nil {
				if multi, err = t.multiValued(r); err != nil {
					return err
				}
			}
			if err := t.countMultiValued(r, multi, at, most, put); err != nil {
				return err
			}
			continue
		}
		if gaps {
			at = c.keep(at)
		}
		groups(at)
		if err := put(len(at)); err != nil {
			return err
		}
	}
	if t.exemplars != nil {
		return exemplars.ReadIfInMemory(r, t.exemplars.added)
	}
	return nil
}

// starts returns the point into which all spans of the batch fall, or -1 if there are several. It also
// returns the start times by row, unless neither the points nor exemplars need them.
func (t *seriesCounter) starts(r *scan.Scan) (point int, starts []int64, err error) {
	point = scan.SinglePoint(t.query.steps, r.Batch.Times())
	if point >= 0 && t.exemplars == nil {
		return point, nil, nil
	}
	column, err := r.Column(storage.Field{Of: storage.OfStart})
	if err != nil {
		return 0, nil, err
	}
	return point, column.Ints(), nil
}

// addChunk counts the first n rows of the chunk, whose values, groups and points are set.
func (t *seriesCounter) addChunk(n int, weights *scan.Weights) error {
	c := t.chunk
	if t.Func == traceql.HistogramOverTime {
		t.inBucketsOf(c.series[:n])
	}
	if t.exemplarsOnly {
		return nil
	}
	t.cells.Numbers(c.series[:n], c.points[:], c.cells[:])
	t.growCells()
	if t.weighted {
		return t.addWeighted(n, weights)
	}
	if t.hasSets {
		t.addDistinct(n, weights)
	}
	t.add(n)
	return nil
}

// rowsAtOnce returns the number of rows per chunk. It is small enough that a new series with some cells for every
// row would still take little memory.
func (t *seriesCounter) rowsAtOnce(cells int) int {
	if len(t.By) == 0 {
		return chunkRows
	}
	const groupBytes = 200
	bytes := groupBytes + t.cellBytes*int64(cells)
	if t.exemplars != nil {
		bytes += slotBytes * int64(t.exemplars.slots)
	}
	return int(min(max(min(t.query.maxBytes/8, maxUncharged)/bytes, 64), chunkRows))
}

// Special values of a group number.
const (
	notLookedUp = -1
	notCounted  = -2
)

// groupIfCounted is groupOf for any group. It returns notCounted for one that the counter does not select.
func (t *seriesCounter) groupIfCounted(key groupkeys.Key) int32 {
	if !t.groups.Has(key.Hash) {
		return notCounted
	}
	return t.groupOf(key)
}

// groupOf returns the number of a group, and adds the group if it is new.
func (t *seriesCounter) groupOf(key groupkeys.Key) int32 {
	g := t.groupWithoutCells(key)
	if t.cells.Len() > t.length {
		t.growCells()
	}
	return g
}

// groupWithoutCells is groupOf for a caller that calls growCells afterwards.
func (t *seriesCounter) groupWithoutCells(key groupkeys.Key) int32 {
	g, isNew := t.keys.Number(key)
	if !isNew {
		return g
	}
	if t.inBuckets() {
		t.buckets.AddRow()
	} else if t.exemplars != nil {
		t.exemplars.grow()
	}
	if t.Func != traceql.HistogramOverTime {
		t.cells.AddRow()
	}
	return g
}

// rows returns the number of rows of cells.
func (t *seriesCounter) rows() int {
	if t.Func == traceql.HistogramOverTime {
		return len(t.series)
	}
	return t.keys.Len()
}

// inBucketsOf replaces each group with its series for the row's bucket.
func (t *seriesCounter) inBucketsOf(series []int32) {
	values := t.chunk.values[:len(series)]
	for i, g := range series {
		series[i] = t.inBucket(g, quantiles.BucketOf(values[i].float()))
	}
}

// inBucket returns the series of a group and a bucket, and adds it if it is new.
func (t *seriesCounter) inBucket(group, bucket int32) int32 {
	s := t.buckets.Number(group, bucket)
	if int(s) < len(t.series) {
		return s
	}
	t.series = append(t.series, seriesOf{group, bucket})
	if t.exemplars != nil {
		t.exemplars.grow()
	}
	if t.Func == traceql.HistogramOverTime {
		t.cells.AddRow()
		t.growCells()
	}
	return s
}
