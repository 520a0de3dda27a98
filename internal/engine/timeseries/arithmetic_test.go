package timeseries

import (
	"math"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
)

func TestCalculate(t *testing.T) {
	for _, c := range []struct {
		op         traceql.Op
		a, b, want float64
	}{
		{traceql.OpMul, 3, 4, 12}, {traceql.OpDiv, 3, 4, 0.75}, {traceql.OpSub, 3, 4, -1}, {traceql.OpAdd, 3, 4, 7},
		{traceql.OpDiv, 3, 0, math.NaN()}, {traceql.OpDiv, 0, 0, math.NaN()}, {traceql.OpMul, 1e300, 1e300, math.NaN()}, {traceql.OpSub, -math.MaxFloat64, math.MaxFloat64, math.NaN()},
	} {
		if got := calculate(c.op, c.a, c.b); got != c.want && (got == got || c.want == c.want) {
			t.Errorf("%v %s %v is %v, want %v", c.a, c.op, c.b, got, c.want)
		}
	}
}
