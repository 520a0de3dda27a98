package late

import (
	"cmp"
	"slices"
	"time"
)

// Range is some consecutive evaluations of a rule. An evaluation is named by its time, in steps since the Unix epoch.
type Range struct {
	_           struct{} `cbor:",toarray"`
	First, Last int64
}

// Len returns the number of evaluations. It is not positive if there are none.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

// without returns the parts of r before and after another range. Either may be empty.
func (r Range) without(o Range) [2]Range {
	return [2]Range{{First: r.First, Last: min(r.Last, o.First-1)}, {First: max(r.First, o.Last+1), Last: r.Last}}
}

// union returns the same evaluations in ascending ranges that neither touch nor are empty. It reorders its argument.
func union(ranges []Range) (out []Range) {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	for _, r := range ranges {
		switch last := len(out) - 1; {
		case r.Len() <= 0:
		case last >= 0 && r.First <= out[last].Last+1:
			out[last].Last = max(out[last].Last, r.Last)
		default:
			out = append(out, r)
		}
	}
	return out
}

func contains(ranges []Range, n int64) bool {
	return slices.ContainsFunc(ranges, func(r Range) bool { return r.First <= n && n <= r.Last })
}

func subtract(ranges []Range, o Range) []Range {
	var rest []Range
	for _, r := range ranges {
		parts := r.without(o)
		rest = append(rest, parts[:]...)
	}
	return union(rest)
}

// Rule is what this package needs to know of an alerting rule.
type Rule struct {
	// Step is the time between two evaluations, and Offset how long each waits.
	Step, Offset time.Duration
	// Reach is for how long after its start a span affects the evaluations.
	Reach time.Duration
	// Relates is set if a span also decides how the others of its trace count. Those that start during it, or up to a minute
	// before, are counted again at once, and the others by Record.MarkAged.
	Relates bool
	// Bound is how far back evaluations can be repeated.
	Bound time.Duration
	For   time.Duration
	// Exceeds, if not nil, reports whether a value is above the rule's threshold.
	Exceeds func(value float64) bool
}

// Number returns the last evaluation for a time that is not after t.
func (r *Rule) Number(t time.Time) int64 { return t.UnixNano() / int64(r.Step) }

// Time returns the time of an evaluation.
func (r *Rule) Time(n int64) time.Time { return time.Unix(0, n*int64(r.Step)) }

// Past returns the evaluations within the bound that were due by now.
func (r *Rule) Past(now time.Time) Range {
	return Range{First: r.Number(now.Add(-r.Bound)), Last: r.Number(now.Add(-r.Offset))}
}

// affected returns those of some evaluations that count the spans of changes.
func (r *Rule) affected(changes []Change, among Range) (out []Range) {
	for _, c := range changes {
		first, last := c.First, c.Last.Add(r.Reach)
		if r.Relates && c.Last.Before(r.Time(among.Last)) {
			first, last = first.Add(-time.Minute), last.Add(c.Longest)
		}
		out = append(out, Range{First: max(among.First, r.Number(first.Add(-1))+1), Last: min(among.Last, r.Number(last))})
	}
	return out
}
