package differences

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/significance"
)

// maxOpenLoss is how much of its evidence a range may lose by dropping a limit. "At least 100" is simpler than
// "100 to 390", and more likely to be the truth.
const maxOpenLoss = 0.05

// interval is the numbers from low up to, but not including, high. Either may be infinite.
type interval struct{ low, high float64 }

func (r interval) count(numbers map[float64]sides) (n sides) {
	for _, x := range slices.Sorted(maps.Keys(numbers)) { // a fixed order gives the same sum every time
		if r.low <= x && x < r.high {
			n = n.plus(numbers[x])
		}
	}
	return n
}

// value describes a range of an attribute that has at least one limit.
func (r interval) value(attribute string) Value {
	atLeast, below := ">= "+numberText(r.low), "< "+numberText(r.high)
	switch {
	case math.IsInf(r.high, 0):
		return Value{Value: atLeast, Condition: attribute + " " + atLeast}
	case math.IsInf(r.low, 0):
		return Value{Value: below, Condition: attribute + " " + below}
	}
	return Value{Value: atLeast + " and " + below, Condition: "(" + attribute + " " + atLeast + " && " + attribute + " " + below + ")"}
}

// numberText returns a TraceQL literal.
func numberText(x float64) string {
	if size := math.Abs(x); size >= 1e15 || size < 1e-6 && x != 0 {
		return strconv.FormatFloat(x, 'e', -1, 64)
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// roundDown returns the greatest number with some significant digits that does not exceed x.
func roundDown(x float64, digits int) float64 {
	// The shortest text that parses to x decides, because the float for 0.3 is slightly less than 0.3.
	mantissa, power, _ := strings.Cut(strconv.FormatFloat(math.Abs(x), 'e', -1, 64), "e")
	all := strings.Replace(mantissa, ".", "", 1)
	if len(all) <= digits {
		return x
	}
	whole, _ := strconv.ParseInt(all[:digits], 10, 64) // these texts are FormatFloat's
	exponent, _ := strconv.Atoi(power)
	if x < 0 {
		whole = -whole - 1
	}
	x, _ = strconv.ParseFloat(strconv.FormatInt(whole, 10)+"e"+strconv.Itoa(exponent-digits+1), 64)
	return x
}

// roundAll returns counts by number, with each number rounded down to two significant digits.
func roundAll(numbers map[float64]sides) map[float64]sides {
	if numbers == nil {
		return nil
	}
	out := map[float64]sides{}
	for _, x := range slices.Sorted(maps.Keys(numbers)) {
		low := roundDown(x, 2)
		out[low] = out[low].plus(numbers[x])
	}
	return out
}

// roundest returns the number with the fewest digits that is above a and at most b. It has no more digits than b.
func roundest(a, b float64) float64 {
	if a < 0 && b >= 0 {
		return 0
	}
	for digits := 1; ; digits++ {
		if x := roundDown(b, digits); x > a {
			return x
		}
	}
}

// typicalRange returns the range in which the selection's share of the numbers exceeds the rest's share most, and
// the logarithm of the number of ranges that it was chosen from. ok is false if no range has a limit and several
// values.
func (of *compared) typicalRange() (r interval, choices float64, ok bool) {
	xs := slices.Sorted(maps.Keys(of.numbers))
	below := make([]sides, len(xs)+1) // the counts of xs[:i]
	for i, x := range xs {
		below[i+1] = below[i].plus(of.numbers[x])
	}
	all := below[len(xs)]
	if all[selected] == 0 || all[rest] == 0 {
		return r, 0, false
	}
	gap := func(i int) float64 { return below[i][selected]/all[selected] - below[i][rest]/all[rest] }
	from, to, lowest := 0, 0, 0
	for i := range below {
		if gap(i)-gap(lowest) > gap(to)-gap(from) {
			from, to = lowest, i
		}
		if gap(i) < gap(lowest) {
			lowest = i
		}
	}
	if to-from < 2 && !of.rounded || to == from {
		return r, 0, false
	}
	sure := func(from, to int) float64 {
		return significance.Evidence(below[to][selected]-below[from][selected], all[selected], below[to][rest]-below[from][rest], all[rest])
	}
	perLimit := math.Log(float64(len(xs)))
	switch upwards, downwards := sure(from, len(xs)), sure(0, to); {
	case max(upwards, downwards) < sure(from, to)*(1-maxOpenLoss)-perLimit:
	case upwards >= downwards:
		to = len(xs)
	default:
		from = 0
	}
	r = interval{math.Inf(-1), math.Inf(1)}
	if from > 0 {
		r.low, choices = roundest(xs[from-1], xs[from]), perLimit
	}
	if to < len(xs) {
		r.high, choices = roundest(xs[to-1], xs[to]), choices+perLimit
	}
	return r, choices, choices > 0
}

// rangeDifference is like difference for the most typical range of a numeric attribute. The evidence compares only
// the spans that have the attribute, because its mere presence says nothing about a range.
func (of *compared) rangeDifference(name string, spans sides, stored *compared, storedSpans sides) Difference {
	d := Difference{Attribute: name, Ranges: true}
	if !isQuantity(name) {
		return d
	}
	r, choices, ok := of.typicalRange()
	if !ok {
		return d
	}
	everything := interval{math.Inf(-1), math.Inf(1)}
	n, all, seen, allSeen := r.count(of.numbers), everything.count(of.numbers), r.count(stored.numbers), everything.count(stored.numbers)
	sure := func(n sides) float64 {
		return significance.Evidence(n[selected], allSeen[selected], n[rest], allSeen[rest])
	}
	value := func(r interval) Value {
		v, n := r.value(name), r.count(of.numbers)
		v.Selected, v.Rest = min(n[selected]/spans[selected], 1), min(n[rest]/spans[rest], 1) // spans arrive between the queries
		return v
	}
	v := value(r)
	v.evidence = min(sure(seen), sure(sides{n[selected] * allSeen[selected] / all[selected], n[rest] * allSeen[rest] / all[rest]})) - choices
	if v.evidence < minEvidence {
		return d
	}
	d.Score = math.Round(max(significance.AtLeast(v.Selected*storedSpans[selected], storedSpans[selected])-v.Rest, 0)*1000) / 1000
	d.Values, d.typical, d.interval = []Value{v}, []Value{v}, r
	for _, outside := range []interval{{everything.low, r.low}, {r.high, everything.high}} {
		if outside.low < outside.high {
			d.Values = append(d.Values, value(outside))
		}
	}
	slices.SortStableFunc(d.Values[1:], moreTypical)
	return d
}
