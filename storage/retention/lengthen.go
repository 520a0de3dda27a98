package retention

import (
	"slices"
	"time"
)

// Lengthen returns one list that keeps every trace at least as long as base does, and follows more where that keeps
// traces longer. A list cannot say "the longer of two rules", so a rule of more that ends before some rule of base
// applies only to the traces that base does not match.
func Lengthen(base, more []Rule, byDefault time.Duration) []Rule {
	longest := (&Policy{byDefault, []Rules{{List: base}}}).Longest()
	before, rest := raise(more, longest)
	after, _ := raise(rest, byDefault)
	var out []Rule
	for _, r := range slices.Concat(before, base, after) {
		if !slices.ContainsFunc(out, func(earlier Rule) bool { return earlier.ID() == r.ID() }) {
			out = append(out, r)
		}
	}
	return out
}

// raise cuts a list behind its last rule that keeps traces longer than least. The rules before the cut get at least that
// retention: they must stay, to keep their traces from the rules behind them.
func raise(list []Rule, least time.Duration) (raised, rest []Rule) {
	end := len(list)
	for end > 0 && list[end-1].Retention <= least {
		end--
	}
	for _, r := range list[:end] {
		r.Retention = max(r.Retention, least)
		raised = append(raised, r)
	}
	return raised, list[end:]
}
