package timeseries

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Calculate evaluates a binary operation without its stages. One operand may be a number. It calls operand for the
// series of the others, and modifies them.
func Calculate(ctx context.Context, e *traceql.MetricsOp, operand func(traceql.MetricsExpr) ([]Series, error)) ([]Series, error) {
	if v, ok := e.L.(*traceql.Literal); ok {
		right, err := operand(e.R)
		if err != nil {
			return nil, err
		}
		return right, changeValues(ctx, right, func(x float64) float64 { return calculate(e.Op, datum.Float(&v.Value), x) })
	}
	left, err := operand(e.L)
	if err != nil {
		return nil, err
	}
	if v, ok := e.R.(*traceql.Literal); ok {
		return left, changeValues(ctx, left, func(x float64) float64 { return calculate(e.Op, x, datum.Float(&v.Value)) })
	}
	right, err := operand(e.R)
	if err != nil {
		return nil, err
	}
	return joinSeries(ctx, e.Op, left, right)
}

// calculate returns `a op b`, or NaN if the result is undefined or infinite.
func calculate(op traceql.Op, a, b float64) float64 {
	v := math.NaN()
	switch op {
	case traceql.OpAdd:
		v = a + b
	case traceql.OpSub:
		v = a - b
	case traceql.OpMul:
		v = a * b
	case traceql.OpDiv:
		v = a / b
	}
	if math.IsInf(v, 0) {
		return math.NaN()
	}
	return v
}

// changeValues applies a function to every value of the series and of their exemplars.
func changeValues(ctx context.Context, series []Series, change func(float64) float64) error {
	check := storage.NewCancelCheck(ctx)
	for _, l := range series {
		if err := check.Step(1 + len(l.Values)>>6); err != nil {
			return err
		}
		for i, v := range l.Values {
			l.Values[i] = change(v)
		}
		for i := range l.Exemplars {
			l.Exemplars[i].Value = change(l.Exemplars[i].Value)
		}
	}
	return nil
}

// joinSeries applies op to the series of both operands that have the same labels. A series without labels
// is paired with every series of the other operand that has no such match.
func joinSeries(ctx context.Context, op traceql.Op, left, right []Series) ([]Series, error) {
	l, err := byLabels(ctx, left)
	if err != nil {
		return nil, err
	}
	r, err := byLabels(ctx, right)
	if err != nil {
		return nil, err
	}
	check := storage.NewCancelCheck(ctx)
	var out []Series
	for key, a := range l {
		if err := check.Step(2 + len(a.Values)>>5); err != nil {
			return nil, err
		}
		if b, ok := r[key]; ok {
			out = append(out, joinPair(op, a, b, slices.Concat(a.Exemplars, b.Exemplars)))
		} else if b, ok := r[""]; ok {
			out = append(out, joinPair(op, a, b, a.Exemplars))
		}
	}
	if a, ok := l[""]; ok {
		for key, b := range r {
			if err := check.Step(2 + len(a.Values)>>5); err != nil {
				return nil, err
			}
			if _, both := l[key]; !both {
				out = append(out, joinPair(op, a, b, b.Exemplars))
			}
		}
	}
	return out, nil
}

// byLabels indexes series by their labels, ignoring LabelName.
func byLabels(ctx context.Context, series []Series) (map[string]*Series, error) {
	check, out := storage.NewCancelCheck(ctx), make(map[string]*Series, len(series))
	var key []byte
	for i := range series {
		if err := check.Step(2); err != nil {
			return nil, err
		}
		labels := slices.Clone(series[i].Labels)
		slices.SortFunc(labels, func(a, b traceql.Attribute) int { return CompareLabels([]traceql.Attribute{a}, []traceql.Attribute{b}) })
		key = key[:0]
		for _, a := range labels {
			if a.Name != traceql.LabelName {
				key = datum.AppendKey(key, &traceql.Value{Type: traceql.String, S: a.Name})
				key = datum.AppendKey(key, &a.Value)
			}
		}
		out[string(key)] = &series[i]
	}
	return out, nil
}

// joinPair applies op to two series. The exemplars must be spans that match the labels of both.
func joinPair(op traceql.Op, a, b *Series, examples []exemplars.Candidate) Series {
	out := Series{Labels: joinLabels(op, a.Labels, b.Labels), Values: make([]float64, len(a.Values))}
	out.Spans = a.Spans + b.Spans
	out.Group = max(a.Group, b.Group) // a series without labels has 0
	for i := range out.Values {
		out.Values[i] = calculate(op, a.Values[i], b.Values[i])
	}
	for _, s := range examples {
		s.Value = math.NaN()
		out.Exemplars = append(out.Exemplars, s)
	}
	return out
}

// joinLabels returns the labels of the result: a combined name if both operands have a name, and otherwise
// the labels of an operand that has none.
func joinLabels(op traceql.Op, a, b []traceql.Attribute) []traceql.Attribute {
	isName := func(l traceql.Attribute) bool { return l.Name == traceql.LabelName }
	i, k := slices.IndexFunc(a, isName), slices.IndexFunc(b, isName)
	switch {
	case i >= 0 && k >= 0:
		name := "(" + a[i].Value.S + " " + op.String() + " " + b[k].Value.S + ")"
		return []traceql.Attribute{{Name: traceql.LabelName, Value: traceql.Value{Type: traceql.String, S: name}}}
	case i >= 0:
		return b
	}
	return a
}
