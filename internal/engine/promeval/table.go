package promeval

import (
	"math"
	"slices"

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
	// sweep replaces sums if the values are computed from whole histograms.
	sweep *sweep
	// sums has one row per cut, with the running total up to that cut, and a final row for windows.before.
	// A row has one column, or one column per bucket.
	sums []float64
	// lows has the rounding errors of the running totals, if the table may count fractions. See preciseSum.
	lows  []float64
	width int
	// spans records which segments of windows contain spans, with a final entry for windows.before.
	// aliveSpans does the same for alive. A sum of 0 does not imply no spans, because a metric may count
	// only some of them.
	spans, aliveSpans []bool
	exists            []bool // by time; finish sets it
}

// perBucket reports whether each bucket is a series.
func (p *part) perBucket() bool { return p.buckets != nil && !p.sweeps() && p.keep(boundLabel) }

func (p *part) columns() int {
	if p.buckets != nil && !p.sweeps() {
		return len(p.buckets)
	}
	return 1
}

// size returns how many series and samples to charge for a table. A value that is stored only in the table
// counts as a third of a sample.
func (p *part) size(weighted bool) (series, samples int) {
	series = 1
	if p.perBucket() {
		series = len(p.buckets)
	}
	if p.windows == nil {
		return series, series * p.times.n
	}
	stored := p.columns() * (len(p.windows.cuts) + 1)
	if weighted || p.isOfModels() {
		stored *= 2
	}
	return series, max(series*p.times.n, stored/3)
}

func (p *part) newTable(set labels.Labels, weighted bool) *table {
	t := &table{part: p, labels: set, width: p.columns()}
	if w := p.windows; w != nil {
		if t.spans = make([]bool, len(w.cuts)); p.sweeps() {
			t.sweep = &sweep{segments: make([]*rollups.Histogram, len(w.cuts))}
		} else if t.sums = make([]float64, t.width*(len(w.cuts)+1)); weighted || p.isOfModels() {
			t.lows = make([]float64, len(t.sums))
		}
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
	switch {
	case t.sweep != nil:
		t.sweep.add(i-1, t.histogram(p))
	case t.value != nil:
		t.row(i)[0] += t.value(p)
	default:
		addCounts(t.row(i), t.buckets, t.histogram(p).Counts)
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

// accumulate turns the sums of the segments into running totals.
func (t *table) accumulate() {
	for i := t.width; i < len(t.sums)-t.width; i++ {
		if t.lows == nil {
			t.sums[i] += t.sums[i-t.width]
			continue
		}
		total := preciseSum{t.sums[i-t.width], t.lows[i-t.width]}.plus(t.sums[i])
		t.sums[i], t.lows[i] = total.high, total.low
	}
}

// sum returns the sum of a column over the window of a time.
func (t *table) sum(time, column int) float64 {
	w := t.windows
	from, to := int(w.from[time])*t.width+column, int(w.to[time])*t.width+column
	v := t.sums[to] - t.sums[from]
	if t.lows != nil {
		v += t.lows[to] - t.lows[from]
	}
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

func (t *table) appendSeries(all []promstorage.Series) []promstorage.Series {
	b := labels.NewBuilder(t.labels)
	if !t.function.isCall() {
		b.Set(nameLabel, t.name)
	}
	if !t.perBucket() {
		return append(all, &series{t, b.Labels(), 0, t.width})
	}
	for i, bucket := range t.buckets {
		all = append(all, &series{t, b.Set(boundLabel, bucket.text).Labels(), i, i + 1})
	}
	return all
}

// series is the sum of a range of columns of a table.
type series struct {
	table    *table
	labels   labels.Labels
	from, to int
}

func (s *series) Labels() labels.Labels { return s.labels }

// absent is the staleness marker, the value of a series at a time when it does not exist.
var absent = math.Float64frombits(value.StaleNaN)

// Iterator yields one sample for each time of the selection.
func (s *series) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	t := s.table
	out, divisor := promql.Series{Floats: make([]promql.FPoint, 0, t.times.n)}, t.divisor()
	for i := range t.times.n {
		v := 0.0
		switch {
		case !t.exists[i]:
			v = absent
		case t.function == present:
			v = 1
		case t.sweep == nil:
			for column := s.from; column < s.to; column++ {
				v += t.sum(i, column)
			}
			v /= divisor
		case t.statistic != nil:
			v = t.sweep.values[i]
		default:
			out.Histograms = append(out.Histograms, promql.HPoint{T: t.times.at(i), H: t.sweep.natives[i]})
			continue
		}
		out.Floats = append(out.Floats, promql.FPoint{T: t.times.at(i), F: v})
	}
	return promql.NewStorageSeries(out).Iterator(reuse)
}
