package metrics

import (
	"context"
	"math"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// results turns counts into series, one at a time and in the same memory.
type results struct {
	*seriesCounter
	yield func(*timeseries.Candidate) error
	check storage.CancelCheck
	blank []float64 // the values of a series without spans

	// These fields describe the current series.
	candidate  timeseries.Candidate
	key        groupkeys.Key
	group, row int32
	cellsOfRow []cellindex.Cell
	labels     []traceql.Attribute // empty until they are needed
	lastName   string              // of the label for the quantile or the bucket
	lastValue  float64

	// These fields are for quantiles.
	spansOfCells    []float64
	bucketsOfPoints []int32
	window          *quantiles.Window
}

// eachSeries yields the series of some groups. A pipeline without by() yields all. Counting can continue afterwards.
func (t *seriesCounter) eachSeries(ctx context.Context, groups *traceql.GroupRange, yield func(*timeseries.Candidate) error) error {
	r := t.newResults(ctx, yield)
	if t.keys.Len() == 0 && len(t.By) == 0 && t.hasZeros() {
		r.begin("", 0)
		r.candidate.Exemplars = func() []exemplars.Candidate { return nil }
		return r.end()
	}
	each := r.eachCount
	switch t.Func {
	case traceql.QuantileOverTime:
		each = r.eachQuantile
	case traceql.HistogramOverTime:
		each = r.eachBucket
	}
	for g, key := range t.keys.All {
		if len(t.By) > 0 && !groups.Has(key.Hash) {
			continue
		}
		r.key = key
		r.group = int32(g)
		if err := each(); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// hasZeros reports whether a group is 0 at a point without spans. Buckets aside, other functions have no value there.
func (p *metricsPipeline) hasZeros() bool {
	return p.Func == traceql.Rate || p.Func == traceql.CountOverTime || p.countsDistinct()
}

func (t *seriesCounter) newResults(ctx context.Context, yield func(*timeseries.Candidate) error) *results {
	r := &results{seriesCounter: t, yield: yield, check: storage.NewCancelCheck(ctx), blank: make([]float64, t.points)}
	r.candidate = timeseries.Candidate{Values: make([]float64, t.points), Labels: r.ownLabels, Exemplars: r.ownExemplars}
	if !t.hasZeros() && t.Func != traceql.HistogramOverTime {
		for p := range r.blank {
			r.blank[p] = math.NaN()
		}
	}
	if t.hasBins {
		r.bucketsOfPoints = make([]int32, t.points)
	}
	return r
}

// begin starts a series of the current group. Unless name is empty, the series has a further label.
func (r *results) begin(name string, value float64) {
	copy(r.candidate.Values, r.blank)
	r.candidate.Group = r.key.Hash
	r.candidate.Spans = 0
	r.labels = r.labels[:0]
	r.lastName = name
	r.lastValue = value
}

func (r *results) end() error {
	if err := r.check.Step(2 + r.points>>5 + len(r.cellsOfRow)); err != nil {
		return err
	}
	return r.yield(&r.candidate)
}

func (r *results) eachCount() error {
	r.begin("", 0)
	return r.endWith(r.group)
}

func (r *results) eachBucket() error {
	for _, s := range r.buckets.AppendRow(nil, r.group) {
		r.begin(traceql.LabelBucket, r.unit(quantiles.UpperBound(s.Column)))
		if err := r.endWith(s.Number); err != nil {
			return err
		}
	}
	return nil
}

// endWith gives the series the values of a row, and yields it.
func (r *results) endWith(row int32) error {
	r.row = row
	r.cellsOfRow = r.cellsOf(row, r.cellsOfRow)
	for _, c := range r.cellsOfRow {
		r.candidate.Values[c.Column] = r.value(c.Number)
		if r.hasSpans {
			r.candidate.Spans += r.count(c.Number)
		}
		if r.hasSums || r.hasSets { // wide sums are slow to divide, and sketches to read
			if err := r.check.Step(4); err != nil {
				return err
			}
		}
	}
	return r.end()
}

func (r *results) ownLabels() []traceql.Attribute {
	if len(r.labels) > 0 {
		return r.labels
	}
	r.labels = r.appendLabels(r.labels, r.key)
	if r.lastName != "" {
		value := traceql.Value{Type: traceql.Float, F: r.lastValue}
		r.labels = append(r.labels, traceql.Attribute{Name: r.lastName, Value: value})
	}
	return r.labels
}

func (r *results) ownExemplars() []exemplars.Candidate {
	switch {
	case r.exemplars == nil:
		return nil
	case r.hasBins:
		return r.quantileExemplars()
	}
	return r.exemplars.of(int(r.row), r.unit, func(int) bool { return true })
}

// value returns the result for one cell.
func (t *seriesCounter) value(cell int32) float64 {
	switch t.Func {
	case traceql.CountDistinctOverTime:
		return t.sets[cell].Count()
	case traceql.Rate:
		return t.count(cell) / (float64(t.query.steps.Step) / 1e9)
	case traceql.MinOverTime, traceql.MaxOverTime:
		return t.unit(t.best[cell])
	case traceql.SumOverTime, traceql.AvgOverTime:
		if t.weighted && t.Func == traceql.AvgOverTime {
			return t.weightedAverage(cell)
		}
		n := t.spans[cell]
		if n == 0 {
			return math.NaN()
		}
		if t.Func == traceql.SumOverTime {
			n = 1
		}
		if t.seconds {
			n *= 1e9
		}
		return t.sums[cell].DividedBy(n)
	}
	return t.count(cell)
}

// unit converts nanoseconds to seconds if the values are durations.
func (t *seriesCounter) unit(v float64) float64 {
	if t.seconds {
		return v / 1e9
	}
	return v
}

// appendLabels appends the labels of a group to an empty list. They refer to its key.
func (p *metricsPipeline) appendLabels(out []traceql.Attribute, key groupkeys.Key) []traceql.Attribute {
	if len(p.By) == 0 {
		if p.inBuckets() {
			return out
		}
		name := traceql.Value{Type: traceql.String, S: p.Func.String()}
		return append(out, traceql.Attribute{Name: traceql.LabelName, Value: name})
	}
	rest := key.Text
	for _, name := range p.byNames {
		var v traceql.Value
		v, rest, _ = datum.ReadKey(rest)
		if v.Type != traceql.Nil {
			out = append(out, traceql.Attribute{Name: name, Value: v})
		}
	}
	if len(out) == 0 {
		out = append(out, traceql.Attribute{Name: p.byNames[0]})
	}
	return out
}
