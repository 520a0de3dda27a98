package metrics

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/engine/exactsum"
	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// seriesCounter counts spans by series and point, in arrays that have all points of one series
// after the other. A series is a group, which is a combination of values of by(), or
// with buckets a group and a bucket.
type seriesCounter struct {
	*metricsPipeline
	points  int
	seconds bool // the field is a duration
	bytes   int64

	places map[string]int32  // of groups, by the keys of their values
	groups [][]traceql.Value // the values of by()
	series []seriesOf
	// buckets has the place of a series for each group and bucket, from 1; 0: none.
	buckets []*[bucketCount]int32
	// droppedFrom, if not nil, is the rank from which on groups are not counted, see enforceLimit.
	droppedFrom []traceql.Attribute

	spans     []uint64       // how many count; nil for min and max
	best      []float64      // of min and max; NaN: none
	sums      []exactsum.Sum // of sum and avg
	exemplars *exemplarSlots

	exemplarsOnly bool   // the spans were counted already, see FindExemplars
	chunk         *chunk // scratch space
}

type seriesOf struct {
	group  int32
	bucket int32 // see bucketOf; 0 without buckets
}

func newSeriesCounter(p *metricsPipeline) *seriesCounter {
	t := &seriesCounter{metricsPipeline: p, points: p.query.steps.Points, places: map[string]int32{}}
	if p.Attr != nil {
		switch p.Attr.Intrinsic {
		case traceql.SpanDuration, traceql.TraceDuration, traceql.EventTimeSinceStart:
			t.seconds = true
		}
	}
	if n := p.query.maxExemplars; n > 0 {
		t.exemplars = newExemplarSlots(p, n)
	}
	return t
}

// inBuckets is true of functions that count spans by the size of a value.
func (p *metricsPipeline) inBuckets() bool {
	return p.Func == traceql.QuantileOverTime || p.Func == traceql.HistogramOverTime
}

func (t *seriesCounter) Count(r *scan.Scan, rows storage.Bitmap) error {
	if t.chunk == nil {
		t.chunk = new(chunk)
	}
	c, most := t.chunk, t.rowsAtOnce()
	var err error
	// Spans with several values are counted apart, which takes longer.
	lists := t.Attr != nil && scan.IsPerEvent(t.Attr) || slices.ContainsFunc(t.By, scan.IsPerEvent)
	var severals *multiValued
	var groups func(rows []int32) error
	var measure func(rows []int32, dst []amount) (lists bool)
	gaps := false // some rows may have no number
	if !lists {
		if groups, err = t.group(r, rows); err != nil {
			return err
		}
		if t.Attr != nil {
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
	grown := t.meter(r.Ctx)
	defer grown.release()
	// put counts the first n rows of the chunk, which have values and groups.
	put := func(n int) error {
		at := c.rows[:n]
		if point >= 0 {
			c.allAt(point, n)
		} else {
			t.pointsOf(at, starts)
		}
		if t.droppedFrom != nil {
			at = c.keepCounted(at)
		}
		if t.inBuckets() {
			t.inBucketsOf(c.series[:len(at)])
		}
		if !t.exemplarsOnly {
			t.add(len(at))
		}
		if t.exemplars != nil {
			t.exemplars.consider(r, c, at, starts, t.Attr != nil)
		}
		if err := t.enforceLimit(r.Ctx, t.slack()); err != nil {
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
			if severals == nil {
				if severals, err = t.multiValued(r); err != nil {
					return err
				}
			}
			if err := t.countMultiValued(r, severals, at, most, put); err != nil {
				return err
			}
			continue
		}
		if gaps {
			at = c.keep(at)
		}
		if err := groups(at); err != nil {
			return err
		}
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

// add counts the first n rows of the chunk.
func (t *seriesCounter) add(n int) {
	series, points, values := t.chunk.series[:n], t.chunk.points[:n], t.chunk.values[:n]
	width := t.points
	switch t.Func {
	case traceql.MinOverTime:
		for i, s := range series {
			if b := &t.best[int(s)*width+int(points[i])]; !(*b <= values[i].float()) {
				*b = values[i].float()
			}
		}
		return
	case traceql.MaxOverTime:
		for i, s := range series {
			if b := &t.best[int(s)*width+int(points[i])]; !(*b >= values[i].float()) {
				*b = values[i].float()
			}
		}
		return
	case traceql.SumOverTime, traceql.AvgOverTime:
		for i, s := range series {
			sum, v := &t.sums[int(s)*width+int(points[i])], values[i]
			grown := sum.Add(v.value)
			if v.rest != 0 {
				grown = sum.Add(v.rest) || grown
			}
			if grown {
				t.bytes += exactsum.WideBytes
			}
		}
	}
	for i, spans := 0, t.spans; i < len(series); i++ {
		spans[int(series[i])*width+int(points[i])]++
	}
}

// rowsAtOnce is how many rows to work on at a time, so that series that they all make anew
// do not take much.
func (t *seriesCounter) rowsAtOnce() int {
	if len(t.By) == 0 {
		return chunkRows
	}
	return int(min(max(min(t.slack(), maxUncharged)/t.seriesBytes(), 64), chunkRows))
}

// Instead of the place of a group.
const (
	notLookedUp = -1
	notCounted  = -2
)

// groupOf returns the place of a group, or notCounted. key has the keys of its values, which
// keep makes the counter's own.
func (t *seriesCounter) groupOf(key []byte, values []traceql.Value, keep func([]traceql.Value) []traceql.Value) int32 {
	g, ok := t.places[string(key)]
	if ok {
		return g
	}
	if t.dropped(values) {
		return notCounted
	}
	g = int32(len(t.groups))
	t.places[string(key)] = g
	t.groups = append(t.groups, keep(values))
	t.bytes += t.groupBytes(key)
	if t.inBuckets() {
		t.buckets = append(t.buckets, new([bucketCount]int32))
		return g
	}
	t.seriesFor(seriesOf{group: g})
	return g
}

// groupBytes is about what a group takes besides its series.
func (t *seriesCounter) groupBytes(key []byte) int64 {
	n := 2*len(key) + 64*len(t.By) + 100
	if t.inBuckets() {
		n += 4 * bucketCount
	}
	return int64(n)
}

// inBucketsOf makes series of groups, going by the values of the chunk.
func (t *seriesCounter) inBucketsOf(series []int32) {
	values, buckets := t.chunk.values[:len(series)], t.buckets
	for i, g := range series {
		b := bucketOf(values[i].float())
		if s := buckets[g][b]; s > 0 {
			series[i] = s - 1
		} else {
			series[i] = t.inBucket(g, b)
		}
	}
}

// inBucket is the series of a group and a bucket.
func (t *seriesCounter) inBucket(group, bucket int32) int32 {
	at := &t.buckets[group][bucket]
	if *at == 0 {
		*at = t.seriesFor(seriesOf{group, bucket}) + 1
	}
	return *at - 1
}

// seriesBytes is what a series takes, without exemplars and sums that are wide.
func (t *seriesCounter) seriesBytes() int64 {
	cell := 8
	if t.Func == traceql.SumOverTime || t.Func == traceql.AvgOverTime {
		cell = 24
	}
	if t.exemplars != nil {
		cell += 16 * t.exemplars.slots / t.points
	}
	return int64(cell * t.points)
}

// seriesFor adds a series.
func (t *seriesCounter) seriesFor(s seriesOf) int32 {
	switch t.Func {
	case traceql.MinOverTime, traceql.MaxOverTime:
		for range t.points {
			t.best = append(t.best, math.NaN())
		}
	case traceql.SumOverTime, traceql.AvgOverTime:
		t.sums = append(t.sums, make([]exactsum.Sum, t.points)...)
		t.spans = append(t.spans, make([]uint64, t.points)...)
	default:
		t.spans = append(t.spans, make([]uint64, t.points)...)
	}
	if t.exemplars != nil {
		t.exemplars.grow()
	}
	t.series = append(t.series, s)
	t.bytes += t.seriesBytes()
	return int32(len(t.series) - 1)
}
