package traceqltest

import (
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
)

// joined returns the series of an arithmetic expression, before second stages are applied.
func (d *Data) joined(o *traceql.MetricsOp, steps traceql.Steps) (out []series) {
	left, right := d.seriesOf(o.L, steps), d.seriesOf(o.R, steps)
	number := func(l *traceql.Literal) map[int]float64 {
		points := map[int]float64{}
		for i := range steps.Points {
			points[i] = float(l.Value)
		}
		return points
	}
	if l, ok := o.L.(*traceql.Literal); ok {
		for _, r := range right {
			out = append(out, series{r.labels, calculated(o.Op, number(l), r.points)})
		}
		return out
	}
	if r, ok := o.R.(*traceql.Literal); ok {
		for _, l := range left {
			out = append(out, series{l.labels, calculated(o.Op, l.points, number(r))})
		}
		return out
	}
	for _, l := range left {
		if r := partner(l, right); r != nil {
			out = append(out, series{joinedLabels(o.Op, l, *r), calculated(o.Op, l.points, r.points)})
		}
	}
	for _, r := range right {
		if l := partner(r, left); l != nil && otherLabels(*l) != otherLabels(r) {
			out = append(out, series{joinedLabels(o.Op, *l, r), calculated(o.Op, l.points, r.points)})
		}
	}
	return out
}

// otherLabels returns a canonical text of the labels of a series, excluding its name.
func otherLabels(s series) string {
	labels := slices.Clone(s.labels)
	labels = slices.DeleteFunc(labels, func(a traceql.Attribute) bool { return a.Name == traceql.LabelName })
	slices.SortFunc(labels, compareLabels)
	return attributesText(labels)
}

// partner returns the series in list with the same labels as s, or else a series without labels.
func partner(s series, list []series) *series {
	for _, want := range []string{otherLabels(s), "[]"} {
		for i := range list {
			if otherLabels(list[i]) == want {
				return &list[i]
			}
		}
	}
	return nil
}

func joinedLabels(op traceql.Op, l, r series) []traceql.Attribute {
	name := func(s series) string {
		for _, a := range s.labels {
			if a.Name == traceql.LabelName {
				return a.Value.S
			}
		}
		return ""
	}
	if name(l) != "" && name(r) != "" {
		return []traceql.Attribute{{Name: traceql.LabelName, Value: text(fmt.Sprintf("(%s %s %s)", name(l), op, name(r)))}}
	}
	if name(l) != "" {
		return r.labels
	}
	return l.labels
}

// calculated applies op to the points that both sides have, and keeps the finite results.
func calculated(op traceql.Op, l, r map[int]float64) map[int]float64 {
	out := map[int]float64{}
	for i, x := range l {
		y, there := r[i]
		v := calculate(op, traceql.Value{Type: traceql.Float, F: x}, traceql.Value{Type: traceql.Float, F: y}).F
		if there && !math.IsNaN(v) && !math.IsInf(v, 0) {
			out[i] = v
		}
	}
	return out
}
