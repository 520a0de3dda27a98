package plan

import "slices"

// Rule is one optimization of a plan.
type Rule struct {
	Name  string
	apply func(*Plan, Needs, []Source)
}

// Rules are applied in order, so a later rule overrides an earlier one.
type Rules []Rule

// The names of the rules.
const (
	PushdownRule    = "pushdown"
	RollupRule      = "rollup"
	DaysRule        = "summaries of days"
	SummariesRule   = "stored summaries"
	CacheRule       = "cache"
	RootsRule       = "roots as spans"
	CorrectionsRule = "stored corrections"
	BoundsRule      = "duration bounds"
)

// DefaultRules returns all rules.
func DefaultRules() Rules {
	return Rules{
		{PushdownRule, choose(Pushdown, func(q Needs, s Source) bool { return q.Pushdown && s.Remote })},
		{RollupRule, choose(Rollup, func(q Needs, s Source) bool { return q.Rollups != 0 && q.Rollups&^s.Rollups == 0 })},
		{DaysRule, func(p *Plan, q Needs, sources []Source) {
			p.Days = len(sources) > 0 && !q.SomeSpans && !slices.ContainsFunc(p.Methods, func(m Method) bool { return m != Rollup })
		}},
		{SummariesRule, choose(Summary, func(_ Needs, s Source) bool { return s.Summary })},
		{CacheRule, func(p *Plan, q Needs, sources []Source) {
			p.Store = true
			choose(Cached, func(_ Needs, s Source) bool { return s.Cached })(p, q, sources)
		}},
		// Checking the split traces costs as much as joining them. It pays only if the result is cached.
		{RootsRule, func(p *Plan, q Needs, _ []Source) { p.RootsAsSpans = q.RootsOnly && p.Store }},
		{CorrectionsRule, func(p *Plan, _ Needs, _ []Source) { p.StoredCorrections = true }},
		{BoundsRule, func(p *Plan, _ Needs, _ []Source) { p.SkipShortTraces = true }},
	}
}

// choose returns a rule that gives a method to the sources for which it is possible.
func choose(m Method, possible func(Needs, Source) bool) func(*Plan, Needs, []Source) {
	return func(p *Plan, q Needs, sources []Source) {
		for i, s := range sources {
			if possible(q, s) {
				p.Methods[i] = m
			}
		}
	}
}

// Without returns the rules except those with the given names.
func (r Rules) Without(names ...string) Rules {
	return slices.DeleteFunc(slices.Clone(r), func(rule Rule) bool { return slices.Contains(names, rule.Name) })
}
