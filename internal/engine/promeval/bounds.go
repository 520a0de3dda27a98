package promeval

import (
	"cmp"
	"fmt"
	"math"
	"regexp/syntax"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// bound is the upper bound of a classic bucket.
type bound struct {
	text  string  // the value of the label le
	value float64 // in the unit of the metric
	nanos int64   // the longest duration that the bucket counts; negative if it counts none
	// The bucket counts the rollup buckets before last, and a share of last. The share is 1 unless the bound
	// divides last.
	last  rollups.Bucket
	share float64
}

func (n *Naming) newBound(text string, value float64) bound {
	b, nanos := bound{text: text, value: value, nanos: -1}, value*n.Nanos
	switch whole := math.Round(nanos); {
	case nanos < 0:
		return b
	case nanos >= math.MaxInt64:
		b.nanos, b.last, b.share = math.MaxInt64, math.MaxUint16, 1
		return b
	case math.Abs(nanos-whole) <= whole*1e-15: // 0.512 has no exact binary form
		nanos = whole
	}
	b.nanos = int64(nanos)
	b.last = rollups.BucketOf(b.nanos)
	shortest, longest := b.last.Range()
	b.share = float64(uint64(b.nanos)-shortest+1) / float64(longest-shortest+1)
	return b
}

// listedBounds returns the buckets that a classic histogram has without being asked for them.
func (n *Naming) listedBounds() (all []bound) {
	for e := promnames.FirstBound; e <= promnames.LastBound; e++ {
		all = append(all, n.newBound(n.Bound(e), n.bound(e)))
	}
	return append(all, n.newBound("+Inf", math.Inf(1)))
}

func (b bound) isInterpolated() bool { return b.share > 0 && b.share < 1 }

// needsFine reports whether a coarse histogram cannot count the bucket.
func (b bound) needsFine() bool {
	return b.nanos >= 0 && b.nanos < math.MaxInt64 && (b.nanos == 0 || b.nanos&(b.nanos-1) != 0)
}

// interpolationInfo states how far off the count of an interpolated bound can be.
func (n *Naming) interpolationInfo(b bound) string {
	shortest, longest := b.last.Range()
	return fmt.Sprintf("the count up to %.40s %s is interpolated: it lies between the exact counts up to %v and %v %[2]s. Round bounds such as 0.3, 0.5 and 2 seconds are exact",
		b.text, n.Unit, float64(shortest-1)/n.Nanos, float64(longest)/n.Nanos)
}

// addCounts adds the number of durations up to each bound to a column of row. The bounds must ascend.
func addCounts(row []float64, bounds []bound, counts []rollups.BucketCount) {
	below := 0.0
	for i := range bounds {
		b := &bounds[i]
		for ; len(counts) > 0 && counts[0].Bucket < b.last; counts = counts[1:] {
			below += counts[0].Count
		}
		if row[i] += below; len(counts) > 0 && counts[0].Bucket == b.last {
			row[i] += b.share * counts[0].Count
		}
	}
}

// selectBounds returns the buckets that a selector matches, in ascending order: the listed ones that its
// matchers accept, and the others that they name. named reports whether there are any of the latter.
func (n *Naming) selectBounds(listed []bound, matchers []*labels.Matcher) (all []bound, named bool) {
	for _, b := range listed {
		if accepts(matchers, boundLabel, b.text) {
			all = append(all, b)
		}
	}
	accepted := len(all)
	for _, m := range matchers {
		for _, text := range namedBounds(m) {
			if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(v) && accepts(matchers, boundLabel, text) {
				all = append(all, n.newBound(text, v))
			}
		}
	}
	// le=~"2|2.0" is written to match one bucket in any backend, so a sum must count it once.
	slices.SortStableFunc(all, func(a, b bound) int { return cmp.Compare(a.value, b.value) })
	all = slices.CompactFunc(all, func(a, b bound) bool { return a.value == b.value })
	return all, len(all) > accepted
}

// ExemplarBuckets says which bucket of a selector has the exemplar for a duration.
type ExemplarBuckets struct{ listed, selected []bound }

// ExemplarBuckets returns the buckets of a selector for a classic histogram.
func (n *Naming) ExemplarBuckets(matchers []*labels.Matcher) ExemplarBuckets {
	listed := n.listedBounds()
	selected, _ := n.selectBounds(listed, matchers)
	return ExemplarBuckets{listed, selected}
}

// Longest returns the longest duration that the selected buckets count, in nanoseconds. ok is false if
// there is no such limit, or no bucket.
func (e ExemplarBuckets) Longest() (nanos int64, ok bool) {
	if len(e.selected) == 0 {
		return 0, false
	}
	nanos = e.selected[len(e.selected)-1].nanos
	return nanos, nanos >= 0 && nanos < math.MaxInt64
}

// Of returns the le of the bucket for a duration. A listed bucket has the durations above the previous
// listed one, as in Prometheus. Any other bucket has no previous one.
func (e ExemplarBuckets) Of(nanos int64) (le string, ok bool) {
	own := e.listed[slices.IndexFunc(e.listed, func(b bound) bool { return nanos <= b.nanos })]
	for _, b := range e.selected {
		if nanos <= b.nanos && (b == own || !slices.Contains(e.listed, b)) {
			return b.text, true
		}
	}
	return "", false
}

// namedBounds returns the values of le that a matcher spells out.
func namedBounds(m *labels.Matcher) []string {
	switch {
	case m.Name != boundLabel:
	case m.Type == labels.MatchEqual:
		return []string{m.Value}
	case m.Type == labels.MatchRegexp:
		if re, err := syntax.Parse(m.Value, syntax.Perl); err == nil {
			return spellings(re)
		}
	}
	return nil
}

// maxSpellings limits the values that one regular expression names. One that has more is a pattern, and
// matches only the listed buckets.
const maxSpellings = 1000

// spellings returns the numbers that a regular expression spells out. A dot stands for the decimal point,
// because people rarely escape it. Alternatives that match text of any length, such as 1.*, are left out,
// unless only zeros are repeated.
func spellings(re *syntax.Regexp) (out []string) {
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginText, syntax.OpEndText, syntax.OpBeginLine, syntax.OpEndLine:
		return []string{""}
	case syntax.OpLiteral:
		return []string{string(re.Rune)}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{"."}
	case syntax.OpCharClass:
		for _, c := range "0123456789.eE+-" {
			for i := 0; i < len(re.Rune); i += 2 {
				if re.Rune[i] <= c && c <= re.Rune[i+1] {
					out = append(out, string(c))
				}
			}
		}
	case syntax.OpCapture:
		return spellings(re.Sub[0])
	case syntax.OpQuest:
		out = append([]string{""}, spellings(re.Sub[0])...)
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		if once := spellings(re.Sub[0]); slices.Equal(once, []string{"0"}) {
			if re.Op == syntax.OpPlus {
				return once
			}
			return []string{string(slices.Repeat([]byte{'0'}, re.Min))}
		}
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			if out = append(out, spellings(sub)...); len(out) > maxSpellings {
				return nil
			}
		}
	case syntax.OpConcat:
		out = []string{""}
		for _, sub := range re.Sub {
			if out = concatenations(out, spellings(sub)); out == nil {
				return nil
			}
		}
	}
	return out
}

// maxSpellingLength is longer than any number that a program prints.
const maxSpellingLength = 64

// concatenations returns each head followed by each tail, or nil if there are too many.
func concatenations(heads, tails []string) (out []string) {
	if len(heads)*len(tails) > maxSpellings {
		return nil
	}
	for _, head := range heads {
		for _, tail := range tails {
			if len(head)+len(tail) <= maxSpellingLength {
				out = append(out, head+tail)
			}
		}
	}
	return out
}
