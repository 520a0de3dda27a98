package traceqltest

import (
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// scalar evaluates a scalar expression on a spanset, and adds each aggregate to the spanset's attributes.
func scalar(e traceql.ScalarExpr, set *spanset) traceql.Value {
	switch e := e.(type) {
	case *traceql.Literal:
		return e.Value
	case *traceql.ScalarOp:
		l, r := scalar(e.L, set), scalar(e.R, set)
		return calculate(e.Op, l, r)
	}
	a := e.(*traceql.Aggregate)
	v := aggregate(a, set.spans)
	set.attributes = withAttribute(set.attributes, a.String(), v)
	return v
}

func aggregate(a *traceql.Aggregate, spans []*span) traceql.Value {
	if a.Func == traceql.Count {
		return integer(int64(len(spans)))
	}
	var numbers []traceql.Value
	distinct := map[string]bool{}
	for _, s := range spans {
		v := expressible(eval(a.Expr, s))
		for _, one := range values(a.Expr, v) {
			if one.Type != traceql.Nil {
				distinct[keyOf(one)] = true
			}
		}
		numbers = append(numbers, numbersOf(v)...)
	}
	if a.Func == traceql.CountDistinct {
		return integer(int64(len(distinct)))
	}
	if len(numbers) == 0 {
		return traceql.Value{}
	}
	sum, same, typ := new(big.Rat), true, numbers[0].Type
	low, high := numbers[0], numbers[0]
	for _, v := range numbers {
		same = same && v.Type == typ
		sum.Add(sum, exact(v))
		if exact(v).Cmp(exact(low)) < 0 {
			low = v
		}
		if exact(v).Cmp(exact(high)) > 0 {
			high = v
		}
	}
	n := int64(len(numbers))
	switch a.Func {
	case traceql.Min:
		return as(same, typ, exact(low))
	case traceql.Max:
		return as(same, typ, exact(high))
	case traceql.Sum:
		return as(same, typ, sum)
	}
	if same && typ == traceql.Duration {
		return traceql.Value{Type: typ, N: new(big.Int).Quo(sum.Num(), big.NewInt(n)).Int64()}
	}
	f, _ := sum.Float64()
	return traceql.Value{Type: traceql.Float, F: f / float64(n)}
}

// values splits the result of an expression into the values that count separately. The elements of an
// array count separately, except that an array attribute is a single value.
func values(e traceql.FieldExpr, v traceql.Value) []traceql.Value {
	if f, field := e.(*traceql.Field); v.Type != traceql.Array || field && !isPerEvent(f) {
		return []traceql.Value{v}
	}
	return v.A
}

// isPerEvent reports whether f is a field of events or links.
func isPerEvent(f *traceql.Field) bool {
	of := strings.TrimPrefix(f.String(), "parent.")
	return strings.HasPrefix(of, "event") || strings.HasPrefix(of, "link")
}

// numbersOf returns the finite numbers in a value.
func numbersOf(v traceql.Value) (out []traceql.Value) {
	if isNumber(v) && !math.IsNaN(v.F) && !math.IsInf(v.F, 0) {
		out = append(out, v)
	}
	for _, e := range v.A {
		out = append(out, numbersOf(e)...)
	}
	return out
}

func exact(v traceql.Value) *big.Rat {
	if v.Type == traceql.Float {
		return new(big.Rat).SetFloat64(v.F)
	}
	return new(big.Rat).SetInt64(v.N)
}

// as converts x to typ if same is set, which means that all inputs had that type. Otherwise it returns a
// Float.
func as(same bool, typ traceql.Type, x *big.Rat) traceql.Value {
	if same && typ != traceql.Float && x.Num().IsInt64() {
		return traceql.Value{Type: typ, N: x.Num().Int64()}
	}
	f, _ := x.Float64()
	return traceql.Value{Type: traceql.Float, F: f}
}

// keyOf returns a map key that is equal for equal values.
func keyOf(v traceql.Value) string { return fmt.Sprintf("%d %v", v.Type, v) }
