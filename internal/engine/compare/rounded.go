package compare

import (
	"math"
	"slices"
	"sort"
	"strconv"
	"sync"

	"github.com/clewtrace/clew/querier/traceql"
)

// With the hint round_numbers=true, compare() counts only numbers, and rounds each down to two significant
// digits. That is a histogram of every numeric attribute, however many distinct values it has.

func roundsNumbers(hints []traceql.Hint) bool {
	return slices.ContainsFunc(hints, func(h traceql.Hint) bool {
		return h.Name == "round_numbers" && h.Value.Type == traceql.Bool && h.Value.N != 0
	})
}

// countable reports whether a value, or an element of it, is counted.
func (q *Query) countable(v *traceql.Value) bool {
	if q.rounds {
		return isNumber(v.Type)
	}
	return hasElement(v)
}

func isNumber(t traceql.Type) bool { return t == traceql.Int || t == traceql.Float }

// roundNumbers returns the sorted numbers with two significant digits and a magnitude from 1e-12 to 9.9e19, and
// 0. Each is the float that its decimal text parses to, so a filter with that text selects whole buckets.
var roundNumbers = sync.OnceValue(func() []float64 {
	all := []float64{0}
	for exponent := -13; exponent <= 18; exponent++ {
		for digits := 10; digits < 100; digits++ {
			x, _ := strconv.ParseFloat(strconv.Itoa(digits)+"e"+strconv.Itoa(exponent), 64) // always valid
			all = append(all, x, -x)
		}
	}
	slices.Sort(all)
	return all
})

// rounded returns the greatest round number that does not exceed v, as a float. It returns other values as they
// are.
func (v plainValue) rounded() plainValue {
	x := math.Float64frombits(v.bits)
	if v.typ == traceql.Int {
		x = float64(int64(v.bits))
	}
	all := roundNumbers()
	if !isNumber(v.typ) || math.IsNaN(x) || x < all[0] {
		return v
	}
	above := sort.Search(len(all), func(i int) bool { return all[i] > x })
	return plainValue{bits: math.Float64bits(all[above-1]), typ: traceql.Float}
}
