package late

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// spell is consecutive evaluations that have found a series with similar values.
type spell struct {
	_         struct{} `cbor:",toarray"`
	When      Range
	Low, High float64
	// Hushed is set if no alert was raised, because the value was a refuted one. Low equals High then.
	Hushed bool
}

// similar is the share by which the values of a spell may differ. It keeps the spells of a long alert few.
const similar = 0.25

// spells are those of one series, in order.
type spells []spell

// at returns the spell of an evaluation.
func (all spells) at(n int64) (_ spell, found bool) {
	i, _ := slices.BinarySearchFunc(all, n, func(s spell, n int64) int { return cmp.Compare(s.When.Last, n) })
	if i == len(all) || all[i].When.First > n {
		return spell{}, false
	}
	return all[i], true
}

// replace returns a copy in which some evaluations have other spells.
func (all spells) replace(r Range, with spells) (out spells) {
	parts := slices.Clone(with)
	for _, s := range all {
		for _, rest := range s.When.without(r) {
			if rest.Len() > 0 {
				parts = append(parts, spell{When: rest, Low: s.Low, High: s.High, Hushed: s.Hushed})
			}
		}
	}
	slices.SortFunc(parts, func(a, b spell) int { return cmp.Compare(a.When.First, b.When.First) })
	for _, s := range parts {
		if last := len(out) - 1; last < 0 || !out[last].absorb(s) {
			out = append(out, s)
		}
	}
	return out
}

// absorb extends s by the next spell, and reports whether it could.
func (s *spell) absorb(next spell) bool {
	low, high := min(s.Low, next.Low), max(s.High, next.High)
	isSimilar := low == high || !s.Hushed && high-low <= similar*min(math.Abs(low), math.Abs(high))
	if s.When.Last+1 != next.When.First || s.Hushed != next.Hushed || !isSimilar {
		return false
	}
	s.When.Last = next.When.Last
	s.Low = low
	s.High = high
	return true
}

func (all spells) hushed() (evaluations []Range) {
	for _, s := range all {
		if s.Hushed {
			evaluations = append(evaluations, s.When)
		}
	}
	return evaluations
}

// lasting returns the evaluations that have found the series without a break, and for long enough to fire.
func (all spells) lasting(rule *Rule) []Range {
	runs := make([]Range, len(all))
	for i, s := range all {
		runs[i] = s.When
	}
	return slices.DeleteFunc(union(runs), func(run Range) bool { return time.Duration(run.Len()-1)*rule.Step < rule.For })
}
