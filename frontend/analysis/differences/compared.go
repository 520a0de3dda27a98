package differences

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// comparedValues is how many values of an attribute are requested for each side. Any other value
	// occurs in at most 1/comparedValues of that side's spans, and is assumed to occur as often as it
	// could.
	comparedValues = 200
	// comparedBuckets is the same for rounded numbers. It is enough for eleven powers of ten.
	comparedBuckets = 1000
)

var (
	extrapolate  = traceql.Hint{Name: "extrapolate", Value: traceql.Value{Type: traceql.Bool, N: 1}}
	roundNumbers = traceql.Hint{Name: "round_numbers", Value: traceql.Value{Type: traceql.Bool, N: 1}}
)

// sides counts spans of the selection and of the rest.
type sides [2]float64

const selected, rest = 0, 1

func (n sides) plus(m sides) sides { return sides{n[selected] + m[selected], n[rest] + m[rest]} }
func (n sides) both() float64      { return n[selected] + n[rest] }

// comparison is the result of compare().
type comparison struct {
	compared map[string]*compared // all attributes
	spans    sides
}

// compared is the result of compare() for one attribute.
type compared struct {
	total  sides
	values map[string]*sides // keyed by TraceQL literal
	texts  map[string]string // the unquoted text of string values
	// unlisted is how often a value may occur that a side does not list.
	unlisted sides
	// numbers counts all numeric values. It is nil if there are none, or if they are not all known. If rounded is
	// set, they are rounded down to two significant digits.
	numbers map[float64]sides
	rounded bool
	// cutNumbers is set if there are, or may be, more numbers than compare() has listed.
	cutNumbers bool
	isList     bool
}

// overflowed reports whether compare() has counted only the total, because there are too many values.
func (of *compared) overflowed() bool { return len(of.values) == 0 && of.cutNumbers }

// count returns how often a value occurs on each side. If a side's list is cut and lacks the value, that is
// as often as it could. of may be nil.
func (of *compared) count(value string) (n sides) {
	if of == nil {
		return n
	}
	if listed := of.values[value]; listed != nil {
		n = *listed
	}
	return sides{cmp.Or(n[selected], of.unlisted[selected]), cmp.Or(n[rest], of.unlisted[rest])}
}

// literals returns the values that a side lists, in any order.
func (of *compared) literals(side int) (listed []string) {
	for literal, n := range of.values {
		if n[side] > 0 {
			listed = append(listed, literal)
		}
	}
	return listed
}

// countValues counts the values of all attributes. The result is not ranked.
func countValues(ctx context.Context, ql spans.TraceQL, id tenant.ID, c *Comparison) (d *Differences, err error) {
	d = &Differences{}
	d.comparison, d.stored, err = d.query(ctx, ql, id, c, comparedValues)
	return d, err
}

// countNumbers adds the histograms of the numeric attributes that have too many values to be listed.
func (d *Differences) countNumbers(ctx context.Context, ql spans.TraceQL, id tenant.ID, c *Comparison) error {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(d.compared)), func(name string) bool { return d.compared[name].cutNumbers && isQuantity(name) }) {
		return nil
	}
	weighted, stored, err := d.query(ctx, ql, id, c, comparedBuckets, roundNumbers)
	for name, of := range d.compared {
		w, s, plain := weighted.compared[name], stored.compared[name], d.stored.compared[name]
		if of.cutNumbers && w != nil && s != nil && plain != nil {
			of.numbers, of.rounded = w.numbers, true
			plain.numbers, plain.rounded = s.numbers, true
		}
	}
	return err
}

// query runs compare() with and without weights, and adds its completeness to d. Unless c.Weighted is set, the
// results are the same.
func (d *Differences) query(ctx context.Context, ql spans.TraceQL, id tenant.ID, c *Comparison, top int, hints ...traceql.Hint) (weighted, stored comparison, err error) {
	run := func(hints ...traceql.Hint) (comparison, error) {
		query := &traceql.Query{Hints: hints, Metrics: &traceql.MetricsPipeline{Pipeline: c.Spans, Func: traceql.CompareOverTime,
			Compare: &traceql.Compare{Selection: c.Selection, TopN: top, Start: c.SelectionStart, End: c.SelectionEnd}}}
		a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{Query: query, Start: c.Start, End: c.End, Instant: true, MaxSeries: math.MaxInt32})
		if err != nil {
			return comparison{}, err
		}
		earlier := d.Completeness
		if d.Completeness = a.Completeness; d.queried {
			d.Completeness.Completeness = storage.MergeCompleteness(&earlier.Completeness, &a.Completeness.Completeness)
			d.Completeness.Truncated = cmp.Or(a.Truncated, earlier.Truncated)
		}
		d.queried = true
		return readCompared(a.Series, top), nil
	}
	if stored, err = run(hints...); err != nil || !c.Weighted {
		return stored, stored, err
	}
	weighted, err = run(append(slices.Clip(hints), extrapolate)...)
	return weighted, stored, err
}

// readCompared reads the answer of a compare() that lists top values for each side.
func readCompared(series []traceql.Series, top int) comparison {
	out := comparison{compared: map[string]*compared{}}
	// For the values that each side lists: their number, their total span count, and the span count of the rarest.
	type list struct{ values, sum, rarest sides }
	lists := map[*compared]*list{}
	for i := range series {
		s := &series[i]
		if len(s.Labels) != 2 || s.Labels[0].Name != traceql.LabelMeta || len(s.Points) == 0 {
			continue
		}
		kind, label, n := s.Labels[0].Value.S, &s.Labels[1], s.Points[0].Value
		of := out.compared[label.Name]
		if of == nil {
			of = &compared{values: map[string]*sides{}, texts: map[string]string{}}
			out.compared[label.Name], lists[of] = of, &list{}
		}
		side, l := rest, lists[of]
		if kind == traceql.MetaSelection || kind == traceql.MetaSelectionTotal {
			side = selected
		}
		if kind == traceql.MetaSelectionTotal || kind == traceql.MetaBaselineTotal {
			of.total[side], out.spans[side] = n, max(out.spans[side], n) // every span has a status
			continue
		}
		if l.values[side] == 0 || n < l.rarest[side] {
			l.rarest[side] = n
		}
		l.values[side]++
		l.sum[side] += n
		of.add(&label.Value, side, n)
	}
	for of, l := range lists {
		if l.values.both() == 0 {
			of.unlisted, of.cutNumbers = of.total, true
		}
		for side := range l.values {
			if int(l.values[side]) >= top {
				of.unlisted[side] = max(min(l.rarest[side], of.total[side]-l.sum[side]), 0)
				of.cutNumbers = of.cutNumbers || of.numbers != nil
			}
		}
		// A span with a list has several values, and would count more than once in a range.
		if of.isList = of.total.both() > 0 && l.sum.both() > 1.001*of.total.both(); of.cutNumbers || of.isList {
			of.numbers = nil
		}
	}
	return out
}

// add records the count of a value on one side.
func (of *compared) add(v *traceql.Value, side int, n float64) {
	if v.Type == traceql.Float && (math.IsNaN(v.F) || math.IsInf(v.F, 0)) {
		return // TraceQL has no literal for this value
	}
	text := v.String()
	if of.values[text] == nil {
		of.values[text] = new(sides)
	}
	of.values[text][side] = n
	switch x := v.F; v.Type {
	case traceql.String:
		of.texts[text] = v.S
	case traceql.Int, traceql.Float:
		if v.Type == traceql.Int {
			x = float64(v.N)
		}
		if of.numbers == nil {
			of.numbers = map[float64]sides{}
		}
		counts := of.numbers[x]
		counts[side] += n
		of.numbers[x] = counts
	}
}

// against returns a comparison of c's selection with all spans of another comparison.
func (c comparison) against(other comparison) comparison {
	out := comparison{compared: map[string]*compared{}, spans: sides{c.spans[selected], other.spans.both()}}
	for name, a := range c.compared {
		b := cmp.Or(other.compared[name], &compared{})
		of := &compared{
			total: sides{a.total[selected], b.total.both()}, unlisted: sides{a.unlisted[selected], b.unlisted.both()},
			values: map[string]*sides{}, texts: a.texts, cutNumbers: a.cutNumbers, rounded: a.rounded || b.rounded,
		}
		for text, n := range a.values {
			if n[selected] > 0 {
				of.values[text] = &sides{n[selected], b.count(text).both()}
			}
		}
		if here, there := a.numbers, b.numbers; here != nil && there != nil {
			if of.numbers = map[float64]sides{}; of.rounded {
				here, there = roundAll(here), roundAll(there)
			}
			for x, n := range here {
				of.numbers[x] = sides{selected: n[selected]}
			}
			for x, n := range there {
				of.numbers[x] = of.numbers[x].plus(sides{rest: n.both()})
			}
		}
		out.compared[name] = of
	}
	return out
}
