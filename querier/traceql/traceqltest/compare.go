package traceqltest

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// compared returns the series of compare().
func (d *Data) compared(m *traceql.MetricsPipeline, steps traceql.Steps) (out []series) {
	type line struct {
		meta, name string
		value      string // "" for totals
	}
	lines := map[line]*series{}
	sums := map[line]float64{}
	count := func(meta, name string, v traceql.Value, point int, weight float64) {
		l := line{meta, name, ""}
		if v.Type != traceql.Nil {
			l.value = keyOf(v)
		}
		if lines[l] == nil {
			lines[l] = &series{[]traceql.Attribute{{Name: traceql.LabelMeta, Value: text(meta)}, {Name: name, Value: v}}, map[int]float64{}}
			for i := range steps.Points {
				lines[l].points[i] = 0
			}
		}
		lines[l].points[point] += weight
		sums[l] += weight
	}
	fields := d.comparable()
	for s, point := range d.selected(m.Pipeline, steps) {
		c, weight := m.Compare, d.weight(s)
		meta, total := traceql.MetaBaseline, traceql.MetaBaselineTotal
		if holds(eval(c.Selection.Expr, s)) && (c.End == 0 || s.start > c.Start && s.start <= c.End) {
			meta, total = traceql.MetaSelection, traceql.MetaSelectionTotal
		}
		for _, f := range fields {
			values := elements(s.field(f))
			for _, v := range values {
				count(meta, f.String(), v, point, weight)
			}
			if len(values) > 0 {
				count(total, f.String(), traceql.Value{}, point, weight)
			}
		}
	}
	tooMany := map[string]bool{}
	for l, s := range lines {
		more := 0 // values that are more frequent, or equally frequent and sort first
		for o, other := range lines {
			if o.meta == l.meta && o.name == l.name && o != l &&
				cmp.Or(cmp.Compare(sums[l], sums[o]), compareValues(other.labels[1].Value, s.labels[1].Value)) < 0 {
				more++
			}
		}
		if more < m.Compare.TopN {
			out = append(out, *s)
		} else {
			tooMany[l.name] = true
		}
	}
	out = sorted(out)
	for name := range tooMany {
		out = append(out, series{labels: []traceql.Attribute{{Name: traceql.LabelError, Value: text(traceql.ErrorTooManyValues)}, {Name: name}}})
	}
	slices.SortFunc(out, func(a, b series) int { return slices.CompareFunc(a.labels, b.labels, compareLabels) })
	return out
}

// comparable lists the fields that compare() looks at.
func (d *Data) comparable() []*traceql.Field {
	var out []*traceql.Field
	for _, i := range []traceql.Intrinsic{traceql.SpanName, traceql.SpanKind, traceql.SpanStatus, traceql.SpanStatusMessage, traceql.TraceRootName, traceql.TraceRootService} {
		out = append(out, &traceql.Field{Intrinsic: i})
	}
	for _, names := range d.TagNames(&traceql.TagNamesRequest{}).Scopes {
		for _, key := range names.Names {
			if names.Scope != traceql.ScopeLink {
				out = append(out, &traceql.Field{Scope: names.Scope, Name: key})
			}
		}
	}
	return out
}

// elements returns the distinct values of a field, with arrays flattened.
func elements(v traceql.Value) (out []traceql.Value) {
	list := []traceql.Value{v}
	if v.Type == traceql.Array {
		list = nil
		for _, e := range v.A {
			list = append(list, elements(e)...)
		}
	}
	for _, e := range list {
		if expressible(e).Type != traceql.Nil && !slices.ContainsFunc(out, func(o traceql.Value) bool { return strings.Compare(keyOf(o), keyOf(e)) == 0 }) {
			out = append(out, e)
		}
	}
	return out
}
