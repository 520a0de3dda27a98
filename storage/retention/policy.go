// Package retention defines retention rules: how long each trace is kept, and how many traces a kept one
// stands for. It also has the records that keep a slip in the settings from removing data: a tenant's History, and the
// store's LastSet.
//
// The querier evaluates the rules' queries (querier/thin), and the compactor rewrites the blocks.
// See docs/retention.md.
package retention

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// Forever is the retention of what is never removed.
const Forever = time.Duration(math.MaxInt64)

// All is the share of all traces. Shares are in millionths.
const All = block.WholeShare

// OrForever converts a configured retention, where 0 means forever.
func OrForever(d time.Duration) time.Duration { return cmp.Or(d, Forever) }

// Text formats a retention in its largest whole unit.
func Text(d time.Duration) string {
	switch {
	case d == Forever:
		return "forever"
	case d%(24*time.Hour) == 0:
		return fmt.Sprintf("%dd", d/(24*time.Hour))
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}

// Rule keeps a share of the traces that match a query.
type Rule struct {
	Name      string        `json:"name,omitempty"`
	Query     string        `json:"query"` // TraceQL
	Retention time.Duration `json:"retention"`
	Share     uint32        `json:"share"`
	// Meaning identifies the functions that compute the derived fields of the query, such as span:operation. It is empty
	// if the query has none. Only the rules of a History have it.
	Meaning string `json:"meaning,omitempty"`
}

// ID identifies the traces that a rule is about. It is never 0.
func (r *Rule) ID() uint32 {
	return max(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", r.Share, r.Query)), 1)
}

// Rules are the rules of one tenant.
type Rules struct {
	List []Rule `json:"rules,omitempty"`
	// Rollups is how long the rollups of removed spans are kept at least.
	Rollups time.Duration `json:"rollups,omitempty"`
	// From is the source of List. Replaced rules have it only while they are held.
	From Source `json:"from,omitempty"`
}

// IsZero reports whether the rules change nothing.
func (r *Rules) IsZero() bool { return len(r.List) == 0 && r.Rollups == 0 }

// Equal reports whether two lists of rules are the same, names and meanings included.
func (r *Rules) Equal(o *Rules) bool { return r.Rollups == o.Rollups && slices.Equal(r.List, o.List) }

// Position returns a number below All that decides which shares a trace is in: those above it. It is a hash
// of the whole ID, so it is independent of the decisions of samplers, which use the ID's last 56 bits. It is
// part of the storage format.
func Position(id *trace.ID) uint32 { return uint32(xxhash.Sum64(id[:]) % All) }

// Weight returns how many traces a trace at a position stands for, if the given share was kept. Weights are
// whole numbers, so that counts stay whole. The weights of all kept positions add up to All.
func Weight(position, share uint32) uint32 {
	if position < All%share {
		return All/share + 1
	}
	return All / share
}

// Policy is what applies to a tenant now. A trace is kept as long as any of its lists of rules keeps it.
type Policy struct {
	// Default is the retention of traces that match no rule.
	Default time.Duration
	// Lists has the current rules, and then earlier ones that still apply.
	Lists []Rules
}

// Queries returns the distinct queries of all rules.
func (p *Policy) Queries() (out []string) {
	p.eachRule(func(r *Rule) { out = append(out, r.Query) })
	slices.Sort(out)
	return slices.Compact(out)
}

func (p *Policy) eachRule(yield func(*Rule)) {
	for _, l := range p.Lists {
		for i := range l.List {
			yield(&l.List[i])
		}
	}
}

// Checksum changes whenever the fate of some trace may change. It is never 0.
func (p *Policy) Checksum() uint32 {
	b := fmt.Appendf(nil, "%d", p.Default)
	for _, l := range p.Lists {
		for _, r := range l.List {
			b = fmt.Appendf(b, " %d:%d", r.ID(), r.Retention)
		}
		b = append(b, ';')
	}
	return max(crc32.ChecksumIEEE(b), 1)
}

// Ends returns the retentions of the rules and the default.
func (p *Policy) Ends() []time.Duration {
	out := []time.Duration{p.Default}
	p.eachRule(func(r *Rule) { out = append(out, r.Retention) })
	return out
}

// Shortest returns the age before which no span is removed.
func (p *Policy) Shortest() time.Duration { return slices.Min(p.Ends()) }

// Longest returns the age at which everything is removed, rollups included.
func (p *Policy) Longest() time.Duration {
	longest := slices.Max(p.Ends())
	for _, l := range p.Lists {
		longest = max(longest, l.Rollups)
	}
	return longest
}

// LastEnded returns the longest retention that has ended at an age, or 0.
func (p *Policy) LastEnded(age time.Duration) (last time.Duration) {
	for _, end := range p.Ends() {
		if end <= age {
			last = max(last, end)
		}
	}
	return last
}

// Fate says what happens to all traces that match the same queries. Its steps are in the order of rising
// shares and falling retentions, so the traces that are left at any age are those below some position.
type Fate []step

// step keeps the traces below a position.
type step struct {
	below     uint32
	retention time.Duration
	rule      uint32
}

// Fate returns the fate of the traces that match the given queries.
func (p *Policy) Fate(matches func(query string) bool) (all Fate) {
	lists := p.Lists
	if len(lists) == 0 {
		lists = []Rules{{}}
	}
	for _, l := range lists {
		var steps Fate
		taken := uint32(0)
		for i := range l.List {
			if r := &l.List[i]; r.Share > taken && matches(r.Query) {
				steps, taken = append(steps, step{r.Share - taken, r.Retention, r.ID()}), r.Share
			}
		}
		if taken < All {
			steps = append(steps, step{All - taken, p.Default, 0})
		}
		// The lowest positions get the longest retention, even if a share ends before the other traces.
		// Whatever the rules were before, the traces that remain are then a uniform sample.
		slices.SortStableFunc(steps, longestFirst)
		for i := 1; i < len(steps); i++ {
			steps[i].below += steps[i-1].below
		}
		all = append(all, steps...)
	}
	slices.SortStableFunc(all, longestFirst)
	kept := uint32(0)
	return slices.DeleteFunc(all, func(s step) bool {
		useless := s.below <= kept
		kept = max(kept, s.below)
		return useless
	})
}

func longestFirst(a, b step) int { return cmp.Compare(b.retention, a.retention) }

// Of returns the retention of the trace at a position, and the ID of the rule that keeps it, or 0.
func (f Fate) Of(position uint32) (retention time.Duration, rule uint32) {
	s := f[slices.IndexFunc(f, func(s step) bool { return position < s.below })]
	return s.retention, s.rule
}

// At returns the share of the traces that is left at an age, and the age at which that changes next.
func (f Fate) At(age time.Duration) (share uint32, until time.Duration) {
	until = Forever
	for _, s := range f {
		if s.retention > age {
			share, until = s.below, s.retention
		}
	}
	return share, until
}

// MayShorten reports whether new rules may remove something earlier than old ones. It compares the texts of
// queries, so it also reports some changes that are harmless.
func MayShorten(old, next *Rules, byDefault time.Duration) bool {
	policy := func(r *Rules) *Policy { return &Policy{byDefault, []Rules{*r}} }
	if policy(next).Longest() < policy(old).Longest() {
		return true
	}
	// The rules that both lists still have to try. Each round looks at the traces that the first new rule takes.
	for a, b := old.List, next.List; ; {
		longest := slices.Max(policy(&Rules{List: a}).Ends())
		shortest := policy(&Rules{List: b}).Shortest()
		switch {
		case shortest >= longest:
			return false
		case len(b) == 0:
			return true
		case len(a) > 0 && a[0].ID() == b[0].ID() && b[0].Retention >= a[0].Retention:
			a, b = a[1:], b[1:]
		case b[0].Retention >= longest:
			b = b[1:]
		default:
			return true
		}
	}
}
