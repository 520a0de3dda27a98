package promeval

import (
	"math"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/clewtrace/clew/storage/rollups"
)

// table holds the values for one label set.
type table struct {
	*part
	labels labels.Labels // without __name__ and le
	// sums has one row per cut, with the running total up to that cut, and a final row for windows.before.
	// A row has one column, or one column per bucket.
	sums  []float64
	width int
	// spans records which segments of windows contain spans, with a final entry for windows.before.
	// aliveSpans does the same for alive. A sum of 0 does not imply no spans, because a metric may count
	// only some of them.
	spans, aliveSpans []bool
	exists            []bool // by time; finish sets it
}

// perBucket reports whether each bucket is a series.
func (p *part) perBucket() bool { return p.buckets != nil && p.quantile == nil && p.keep(boundLabel) }

func (p *part) columns() int {
	if p.buckets != nil {
		return numBuckets
	}
	return 1
}

// size returns how many series and samples to charge for a table. A value that is stored only in the table
// counts as a third of a sample.
func (p *part) size() (series, samples int) {
	series = 1
	if p.perBucket() {
		series = len(p.buckets)
	}
	if p.windows == nil {
		return series, series * p.times.n
	}
	return series, max(series*p.times.n, p.columns()*(len(p.windows.cuts)+1)/3)
}

func (p *part) newTable(set labels.Labels) *table {
	t := &table{part: p, labels: set, width: p.columns()}
	if w := p.windows; w != nil {
		t.sums, t.spans = make([]float64, t.width*(len(w.cuts)+1)), make([]bool, len(w.cuts))
	}
	if p.alive != nil {
		t.aliveSpans = make([]bool, len(p.alive.needed))
	}
	return t
}

func (t *table) row(i int) []float64 { return t.sums[i*t.width : (i+1)*t.width] }

// add adds a point to a segment, or to windows.before if segment is -1.
func (t *table) add(segment int, p *rollups.Point) {
	i := len(t.windows.cuts)
	if segment >= 0 {
		i = segment + 1
	}
	t.spans[i-1] = true
	row := t.row(i)
	if t.value != nil {
		row[0] += t.value(p)
		return
	}
	h := t.histogram(p)
	for _, c := range h.Counts {
		row[min(max(int(c.Bucket.Exponent())-int(rollups.FirstBound), 0), numBuckets-1)] += c.Count
	}
}

// finish prepares the table for reading, after the last point was added.
func (t *table) finish() {
	t.exists = make([]bool, t.times.n)
	if t.alive != nil {
		t.alive.withSpans(t.aliveSpans, t.exists)
	}
	w := t.windows
	if w == nil {
		return
	}
	t.accumulate()
	if !t.function.isCall() {
		return
	}
	clear(t.exists[w.future:]) // a future rate is unknown, not 0
	w.withSpans(t.spans, t.exists)
	for i := w.openFrom; i < w.openTo && t.spans[len(w.needed)]; i++ {
		t.exists[i] = true
	}
}

// accumulate makes running totals of what was added: over buckets, and over segments.
func (t *table) accumulate() {
	cuts := len(t.windows.cuts)
	for i := 1; i <= cuts; i++ {
		row, total := t.row(i), 0.0
		for j, before := range t.row(i - 1) {
			total += row[j]
			if row[j] = total; i < cuts {
				row[j] += before
			}
		}
	}
}

// sum returns the sum of a column over the window of a time.
func (t *table) sum(time, column int) float64 {
	w := t.windows
	v := t.sums[int(w.to[time])*t.width+column] - t.sums[int(w.from[time])*t.width+column]
	if w.isOpen(time) {
		v += w.share * t.sums[len(w.cuts)*t.width+column]
	}
	return v
}

// series returns the selection's series, sorted by labels.
func (s *selection) series() (all []promstorage.Series) {
	for _, p := range s.parts {
		for _, t := range p.tables {
			all = t.appendSeries(all)
		}
	}
	slices.SortFunc(all, func(a, b promstorage.Series) int { return labels.Compare(a.Labels(), b.Labels()) })
	return all
}

var onlyColumn = []int{0}

func (t *table) appendSeries(all []promstorage.Series) []promstorage.Series {
	b := labels.NewBuilder(t.labels)
	if !t.function.isCall() {
		b.Set(nameLabel, t.name)
	}
	switch {
	case t.perBucket():
		for i, column := range t.buckets {
			all = append(all, &series{t, b.Set(boundLabel, t.boundTexts[column]).Labels(), t.buckets[i : i+1]})
		}
		return all
	case t.buckets != nil:
		return append(all, &series{t, b.Labels(), t.buckets})
	}
	return append(all, &series{t, b.Labels(), onlyColumn})
}

// series is the sum of some columns of a table.
type series struct {
	table   *table
	labels  labels.Labels
	columns []int
}

func (s *series) Labels() labels.Labels { return s.labels }

// absent is the staleness marker, the value of a series at a time when it does not exist.
var absent = math.Float64frombits(value.StaleNaN)

// aroundQuantile appends the buckets that determine the quantile at a time: the bucket that contains it,
// the previous bucket and the last bucket.
func (t *table) aroundQuantile(to promql.Buckets, time int) promql.Buckets {
	const last = numBuckets - 1
	all := t.sum(time, last)
	own := sort.Search(last, func(column int) bool { return t.sum(time, column) >= *t.quantile*all })
	for column := max(0, own-1); column <= min(own, last-1); column++ {
		to = append(to, promql.Bucket{UpperBound: t.bounds[column], Count: t.sum(time, column)})
	}
	return append(to, promql.Bucket{UpperBound: t.bounds[last], Count: all})
}

// Iterator yields one sample for each time of the selection.
func (s *series) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	t := s.table
	points, divisor := make([]promql.FPoint, 0, t.times.n), t.divisor()
	buckets := make(promql.Buckets, 0, 3)
	for i := range t.times.n {
		v := 0.0
		switch {
		case !t.exists[i]:
			v = absent
		case t.function == present:
			v = 1
		case t.quantile == nil:
			for _, column := range s.columns {
				v += t.sum(i, column)
			}
			v /= divisor
		case t.sum(i, t.width-1) == 0:
			v = math.NaN()
		default:
			v, _, _, _, _, _ = promql.BucketQuantile(*t.quantile, t.aroundQuantile(buckets, i))
		}
		points = append(points, promql.FPoint{T: t.times.at(i), F: v})
	}
	return promql.NewStorageSeries(promql.Series{Floats: points}).Iterator(reuse)
}
