package metrics

import (
	"math"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// amount is a finite number, or NaN for any other value. It is the sum of two floats, because one float
// cannot represent every int64.
type amount struct{ value, rest float64 }

func (a amount) float() float64 { return a.value + a.rest }

func amountOf(v *traceql.Value) amount {
	switch {
	case v.Type == traceql.Int || v.Type == traceql.Duration:
		return amountOfInteger(v.N)
	case v.Type != traceql.Float || math.IsInf(v.F, 0):
		return amount{value: math.NaN()}
	case v.F == 0:
		return amount{} // never -0, which compares equal to 0 but prints differently
	}
	return amount{value: v.F}
}

func amountOfInteger(n int64) amount {
	const exact = 1 << 53 // a float64 represents every integer up to this
	if n <= exact && n >= -exact {
		return amount{value: float64(n)}
	}
	low := n & (1<<32 - 1)
	return amount{float64(n - low), float64(low)}
}

// amountsOf returns a function put that stores a field's amounts for some rows in dst. Durations are in
// nanoseconds. put reports whether some rows may have lists, whose amount is NaN. gaps is true if some
// rows may have no number.
func amountsOf(r *scan.Scan, f *traceql.Field) (put func(rows []int32, dst []amount) (lists bool), gaps bool, err error) {
	from := scan.ColumnsOf(f)
	if f.Parent || from == nil || len(from.Fields) > 1 {
		read, err := r.Reader(*f)
		return func(rows []int32, dst []amount) (lists bool) {
			for i, row := range rows {
				v := read(int(row))
				dst[i] = amountOf(v)
				lists = lists || v.Type == traceql.Array
			}
			return lists
		}, true, err
	}
	c, err := r.Column(from.Fields[0])
	if err != nil {
		return nil, false, err
	}
	if ints := c.Ints(); ints != nil {
		return func(rows []int32, dst []amount) bool {
			for i, row := range rows {
				dst[i] = amountOfInteger(ints[row])
			}
			return false
		}, false, nil
	}
	table, lists := make([]amount, c.Values()), false
	var v storage.Value
	var x traceql.Value
	for i := range table {
		v = c.Value(i)
		x = from.Convert(&v)
		table[i] = amountOf(&x)
		lists = lists || x.Type == traceql.Array
	}
	return func(rows []int32, dst []amount) bool {
		for i, row := range rows {
			if n := c.Number(int(row)); n >= 0 {
				dst[i] = table[n]
			} else {
				dst[i] = amount{value: math.NaN()}
			}
		}
		return lists
	}, true, nil
}
