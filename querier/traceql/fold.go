package traceql

import "math"

// fold evaluates an operator on two constants. As elsewhere in the language, two integers give an integer.
// A duration that is multiplied or divided by a number stays a duration.
func (p *parser) fold(t token, a, b Value) *Literal {
	o := operators[t.text].field
	if a.Type == Int && b.Type == Int && o != OpPow {
		if b.N == 0 && (o == OpDiv || o == OpMod) {
			p.fail(t.pos, "division by zero")
			return nil
		}
		return &Literal{Value{Type: Int, N: integer(o, a.N, b.N)}}
	}
	x, y := a.float(), b.float()
	var f float64
	switch o {
	case OpAdd:
		f = x + y
	case OpSub:
		f = x - y
	case OpMul:
		f = x * y
	case OpDiv:
		f = x / y
	case OpMod:
		f = math.Mod(x, y)
	case OpPow:
		f = math.Pow(x, y)
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		p.fail(t.pos, "`%s %s %s` is not a finite number", a, o, b)
		return nil
	}
	durations := 0
	for _, v := range []Value{a, b} {
		if v.Type == Duration {
			durations++
		}
	}
	switch {
	case durations == 0, durations == 2 && o == OpDiv:
		return &Literal{Value{Type: Float, F: f}}
	case durations == 2 && (o == OpMul || o == OpPow), o == OpPow, math.Abs(f) >= math.MaxInt64,
		b.Type == Duration && (o == OpDiv || o == OpMod) && durations == 1:
		p.fail(t.pos, "`%s %s %s` is not a duration", a, o, b)
		return nil
	}
	return &Literal{Value{Type: Duration, N: int64(math.Round(f))}}
}

// integer applies an operator to two integers. For division and modulo, b must not be 0.
func integer(o Op, a, b int64) int64 {
	switch o {
	case OpAdd:
		return a + b
	case OpSub:
		return a - b
	case OpMul:
		return a * b
	case OpDiv:
		return a / b
	}
	return a % b
}

// float returns a number as a float64. A duration gives its nanoseconds.
func (v Value) float() float64 {
	if v.Type == Float {
		return v.F
	}
	return float64(v.N)
}
