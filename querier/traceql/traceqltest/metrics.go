package traceqltest

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"sort"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// series is a time series, with its values keyed by step index.
type series struct {
	labels []traceql.Attribute
	points map[int]float64
}

// Metrics answers a request, whose time range must be valid. It sets neither Completeness nor exemplars.
func (d *Data) Metrics(r *traceql.MetricsRequest) *traceql.MetricsAnswer {
	steps, err := r.Steps(math.MaxInt32)
	if err != nil {
		panic(err)
	}
	a := &traceql.MetricsAnswer{}
	d = &Data{d.traces, r.Query.Extrapolates(), &a.Distinct}
	for _, s := range d.seriesOf(r.Query.Metrics, steps) {
		line := traceql.Series{Labels: s.labels}
		for i := range steps.Points {
			if v, ok := s.points[i]; ok {
				line.Points = append(line.Points, traceql.Point{Time: steps.Time(i), Value: v})
			}
		}
		a.Series = append(a.Series, line)
	}
	return a
}

func (d *Data) seriesOf(e traceql.MetricsExpr, steps traceql.Steps) []series {
	var list []series
	var stages []traceql.SecondStage
	switch e := e.(type) {
	case *traceql.MetricsPipeline:
		if e.Func == traceql.CompareOverTime {
			return d.compared(e, steps)
		}
		list, stages = d.counted(e, steps), e.Second
	case *traceql.MetricsOp:
		list, stages = d.joined(e, steps), e.Second
	}
	list = sorted(list)
	for _, s := range stages {
		list = sorted(second(s, list, steps.Points))
	}
	return list
}

// sorted drops the series without points, and sorts the rest by their labels.
func sorted(list []series) []series {
	list = slices.DeleteFunc(list, func(s series) bool { return len(s.points) == 0 })
	slices.SortFunc(list, func(a, b series) int { return slices.CompareFunc(a.labels, b.labels, compareLabels) })
	return list
}

func compareLabels(a, b traceql.Attribute) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), compareValues(a.Value, b.Value))
}

// compareValues orders by type, then by content.
func compareValues(a, b traceql.Value) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.N, b.N), cmp.Compare(a.F, b.F), strings.Compare(a.S, b.S),
		slices.CompareFunc(a.A, b.A, compareValues))
}

// selected returns the spans that a pipeline selects, each with the index of its step.
func (d *Data) selected(p *traceql.Pipeline, steps traceql.Steps) map[*span]int {
	points := map[*span]int{}
	for _, t := range d.traces {
		for _, s := range union(run(p.Stages, []spanset{{spans: slices.Clone(t.spans)}})) {
			for i := range steps.Points {
				if at := steps.First + uint64(i)*steps.Step; s.start <= at && s.start+steps.Step > at && s.start+steps.Step > s.start {
					points[s] = i
				}
			}
		}
	}
	return points
}

// counted returns the series of a metrics function, before second stages are applied.
func (d *Data) counted(m *traceql.MetricsPipeline, steps traceql.Steps) []series {
	counts := m.Func == traceql.Rate || m.Func == traceql.CountOverTime
	groups := map[string]*group{}
	if (counts || m.Func == traceql.CountDistinctOverTime) && len(m.By) == 0 {
		groups["[]"] = &group{}
	}
	for s, point := range d.selected(m.Pipeline, steps) {
		for _, c := range countsOf(m, s, !counts) {
			g := groups[attributesText(c.labels)]
			if g == nil {
				g = &group{labels: c.labels}
				groups[attributesText(c.labels)] = g
			}
			if g.values == nil {
				g.values = map[int][]sample{}
			}
			g.values[point] = append(g.values[point], sample{c.value, d.weight(s)})
			if m.Func == traceql.CountDistinctOverTime && weightOf(s.traceState) > 1 {
				d.distinct.AtLeast = true
			}
		}
	}
	var out []series
	for _, g := range groups {
		out = append(out, g.series(m, steps)...)
	}
	return out
}

// count is one value that a span contributes, with the labels of its series.
type count struct {
	value  traceql.Value
	labels []traceql.Attribute
}

// countsOf returns the contributions of a span. If the measured field is an array, each of its numbers
// contributes. Otherwise the span contributes once per combination of labels.
func countsOf(m *traceql.MetricsPipeline, s *span, measured bool) (out []count) {
	var own traceql.Value
	if measured {
		own = expressible(s.field(m.Attr))
	}
	fields := []traceql.Value{own}
	for _, f := range m.By {
		v := expressible(s.field(f))
		if v.Type == traceql.Array && !isPerEvent(f) && f.Scope != traceql.ScopeTrace {
			v = traceql.Value{Type: whole, A: []traceql.Value{v}}
		}
		fields = append(fields, v)
	}
	labels := func(row []traceql.Value) []traceql.Attribute {
		list := slices.Clone(row[1:])
		for i, v := range list {
			if v.Type == whole {
				list[i] = v.A[0]
			}
		}
		return labelsOf(m.By, list)
	}
	taken := numbersOf
	if m.Func == traceql.CountDistinctOverTime {
		taken = leavesOf
	}
	if own.Type == traceql.Array {
		for _, row := range inPlaces(fields...) {
			for _, v := range taken(row[0]) {
				out = append(out, count{v, labels(row)})
			}
		}
		return out
	}
	if measured && len(taken(own)) == 0 {
		return nil
	}
	seen := map[string]bool{}
	add := func(row []traceql.Value) {
		l := labels(row)
		if text := attributesText(l); !seen[text] {
			seen[text] = true
			out = append(out, count{own, l})
		}
	}
	for _, row := range inPlaces(fields...) {
		for i, v := range fields {
			if !hasList(fields) || v.Type == traceql.Array && row[i].Type != traceql.Nil {
				add(row)
				break
			}
		}
	}
	if len(out) == 0 { // the arrays hold nothing that the language can express
		for i, v := range fields {
			if v.Type == traceql.Array {
				fields[i] = traceql.Value{}
			}
		}
		add(fields)
	}
	return out
}

// leavesOf returns a value, or all that are in an array, without nil.
func leavesOf(v traceql.Value) (out []traceql.Value) {
	if v.Type != traceql.Nil && v.Type != traceql.Array {
		out = append(out, v)
	}
	for _, e := range v.A {
		out = append(out, leavesOf(e)...)
	}
	return out
}

// whole is a pseudo-type for an array that counts as one value.
const whole traceql.Type = 201

// group holds the values of the spans with the same labels, keyed by step index.
type group struct {
	labels []traceql.Attribute
	values map[int][]sample
}

// sample is a value with the weight of its span.
type sample struct {
	traceql.Value
	weight float64
}

// weigh returns the total weight of the samples whose values meet a condition.
func weigh(list []sample, counts func(traceql.Value) bool) float64 {
	sum := new(big.Rat)
	for _, s := range list {
		if counts(s.Value) {
			sum.Add(sum, new(big.Rat).SetFloat64(s.weight))
		}
	}
	x, _ := sum.Float64()
	return x
}

func anyValue(traceql.Value) bool { return true }

func (g *group) series(m *traceql.MetricsPipeline, steps traceql.Steps) (out []series) {
	line := func(of func(list []sample) (float64, bool), more ...traceql.Attribute) {
		s := series{append(slices.Clone(g.labels), more...), map[int]float64{}}
		if len(s.labels) == 0 {
			s.labels = []traceql.Attribute{{Name: traceql.LabelName, Value: text(m.Func.String())}}
		}
		for i := range steps.Points {
			if v, ok := of(g.values[i]); ok {
				s.points[i] = v
			}
		}
		out = append(out, s)
	}
	label := func(name string, v float64) traceql.Attribute {
		return traceql.Attribute{Name: name, Value: traceql.Value{Type: traceql.Float, F: v}}
	}
	switch m.Func {
	case traceql.Rate, traceql.CountOverTime:
		line(func(list []sample) (float64, bool) {
			if m.Func == traceql.Rate {
				return weigh(list, anyValue) / (float64(steps.Step) / 1e9), true
			}
			return weigh(list, anyValue), true
		})
	case traceql.CountDistinctOverTime:
		line(func(list []sample) (float64, bool) {
			seen := map[string]bool{}
			for _, v := range list {
				seen[fmt.Sprint(v.Type, v.N, v.F, v.S)] = true
			}
			return float64(len(seen)), true
		})
	case traceql.HistogramOverTime:
		uppers := map[float64]bool{}
		for _, list := range g.values {
			for _, v := range list {
				uppers[bucket(v.Value)] = true
			}
		}
		for upper := range uppers {
			line(func(list []sample) (float64, bool) {
				return weigh(list, func(v traceql.Value) bool { return bucket(v) == upper }), true
			}, label(traceql.LabelBucket, upper))
		}
	case traceql.QuantileOverTime:
		for _, q := range m.Quantiles {
			line(func(list []sample) (float64, bool) { return quantile(list, q) }, label(traceql.LabelQuantile, q))
		}
	default:
		line(func(list []sample) (float64, bool) { return reduce(m.Func, list) })
	}
	return out
}

func reduce(f traceql.MetricsFunc, list []sample) (float64, bool) {
	if len(list) == 0 {
		return 0, false
	}
	sum, weights, low, high := new(big.Rat), new(big.Rat), seconds(list[0].Value), seconds(list[0].Value)
	for _, v := range list {
		x, w := seconds(v.Value), new(big.Rat).SetFloat64(v.weight)
		weights.Add(weights, w)
		sum.Add(sum, w.Mul(w, x))
		if x.Cmp(low) < 0 {
			low = x
		}
		if x.Cmp(high) > 0 {
			high = x
		}
	}
	switch f {
	case traceql.MinOverTime:
		sum = low
	case traceql.MaxOverTime:
		sum = high
	case traceql.AvgOverTime:
		sum.Quo(sum, weights)
	}
	x, _ := sum.Float64()
	return x, true
}

// bucket returns the upper bound of a number's histogram bucket, in seconds for durations.
func bucket(v traceql.Value) float64 {
	if float(v) <= 0 {
		return 0
	}
	upper := math.Exp2(-62)
	for upper < float(v) && upper < math.Exp2(64) {
		upper *= 2
	}
	if v.Type == traceql.Duration {
		upper /= 1e9
	}
	return upper
}

// quantile returns the middle of the fine bucket that holds the true quantile. The fine buckets end at
// powers of two, and at 10^9 times powers of the 32nd root of two.
func quantile(list []sample, q float64) (float64, bool) {
	if len(list) == 0 {
		return 0, false
	}
	list = slices.SortedFunc(slices.Values(list), func(a, b sample) int { return cmp.Compare(float(a.Value), float(b.Value)) })
	rank := q * weigh(list, anyValue) * (1 - 1e-12)
	v := list[sort.Search(len(list), func(i int) bool { return weigh(list[:i+1], anyValue) >= rank })].Value
	if float(v) <= 0 {
		return 0, true
	}
	x := min(max(float(v), math.Nextafter(math.Exp2(-63), 1)), math.Exp2(64))
	upper, root := bucket(traceql.Value{Type: traceql.Float, F: x}), math.Ceil(32*math.Log2(x/1e9))
	middle := 2 / (1/max(upper/2, 1e9*math.Exp2((root-1)/32)) + 1/min(upper, 1e9*math.Exp2(root/32)))
	if v.Type == traceql.Duration {
		middle /= 1e9
	}
	return middle, true
}

// seconds returns a number as an exact fraction, in seconds for durations.
func seconds(v traceql.Value) *big.Rat {
	x := exact(v)
	if v.Type == traceql.Duration {
		x.Quo(x, big.NewRat(1e9, 1))
	}
	return x
}

func labelsOf(by []*traceql.Field, values []traceql.Value) (labels []traceql.Attribute) {
	for i, v := range values {
		if v.Type != traceql.Nil {
			labels = append(labels, traceql.Attribute{Name: by[i].String(), Value: v})
		}
	}
	if len(by) > 0 && len(labels) == 0 {
		labels = append(labels, traceql.Attribute{Name: by[0].String()})
	}
	return labels
}
