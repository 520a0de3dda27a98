package importer

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Range is the times [From, To), in Unix nanoseconds.
type Range struct{ From, To uint64 }

// Always is all times.
var Always = Range{0, math.MaxUint64}

// Nanos returns a time in Unix nanoseconds, or the nearest one that an int64 above 0 can hold.
func Nanos(t time.Time) uint64 {
	switch {
	case t.Unix() < 0:
		return 0
	case t.Unix() >= math.MaxInt64/int64(time.Second):
		return math.MaxInt64
	}
	return uint64(t.UnixNano())
}

// Empty reports whether the range has no time.
func (r Range) Empty() bool { return r.From >= r.To }

func (r Range) has(t uint64) bool { return r.From <= t && t < r.To }

// with returns the smallest range that also has the start of a span, unless that is no time.
func (r Range) with(t uint64) Range {
	switch {
	case t == 0 || t > math.MaxInt64:
		return r
	case r.Empty():
		return Range{t, t + 1}
	}
	return Range{min(r.From, t), max(r.To, t+1)}
}

func (r Range) intersect(o Range) Range { return Range{max(r.From, o.From), min(r.To, o.To)} }

func (r Range) widen(by uint64) Range {
	return Range{r.From - min(r.From, by), r.To + min(math.MaxUint64-r.To, by)}
}

// ranges is a sorted list of ranges that do not touch.
type ranges []Range

// union returns the times that are in any of some ranges.
func union(list ...Range) (out ranges) {
	for _, r := range slices.SortedFunc(slices.Values(list), func(a, b Range) int { return cmp.Compare(a.From, b.From) }) {
		if last := len(out) - 1; last >= 0 && r.From <= out[last].To {
			out[last].To = max(out[last].To, r.To)
		} else if !r.Empty() {
			out = append(out, r)
		}
	}
	return out
}

// covers reports whether the list has all times of r.
func (l ranges) covers(r Range) bool {
	if r.Empty() {
		return true
	}
	i, found := slices.BinarySearchFunc(l, r.From, func(o Range, t uint64) int { return cmp.Compare(o.From, t) })
	if !found {
		i--
	}
	return i >= 0 && r.To <= l[i].To
}

// has reports whether the list has a time below the largest one.
func (l ranges) has(t uint64) bool { return len(l) > 0 && l.covers(Range{t, t + 1}) }
