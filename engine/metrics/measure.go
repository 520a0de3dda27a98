package metrics

import (
	"math"

	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// amount is a finite number, NaN for all else. It is the sum of two floats, as not
// every integer is one.
type amount struct{ value, rest float64 }

func (a amount) float() float64 { return a.value + a.rest }

func amountOf(v *traceql.Value) amount {
	switch {
	case v.Type == traceql.Int || v.Type == traceql.Duration:
		return amountOfInteger(v.N)
	case v.Type != traceql.Float || math.IsInf(v.F, 0):
		return amount{value: math.NaN()}
	case v.F == 0:
		return amount{} // not -0, which is as large and looks different
	}
	return amount{value: v.F}
}

func amountOfInteger(n int64) amount {
	const exact = 1 << 53 // floats have every integer up to here
	if n <= exact && n >= -exact {
		return amount{value: float64(n)}
	}
	low := n & (1<<32 - 1)
	return amount{float64(n - low), float64(low)}
}

// amountsOf returns a function that puts the amounts that a field has in some rows into
// dst, and reports whether there may be lists, which have none. Durations are nanoseconds.
// gaps says that rows may have no number.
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
