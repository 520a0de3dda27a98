package dedup

import (
	"cmp"
	"slices"
	"sort"

	"github.com/clewtrace/clew/querier/snapshot"
)

// partsByStart finds the parts that overlap in time, without testing all pairs.
type partsByStart struct {
	parts []*snapshot.Part // by their first starts
	last  []uint64         // the last start of any part up to each
}

// newPartsByStart sorts parts.
func newPartsByStart(parts []*snapshot.Part) *partsByStart {
	slices.SortStableFunc(parts, func(a, b *snapshot.Part) int { return cmp.Compare(a.Starts.From, b.Starts.From) })
	x, last := &partsByStart{parts, make([]uint64, len(parts))}, uint64(0)
	for k, p := range parts {
		last = max(last, p.Starts.To)
		x.last[k] = last
	}
	return x
}

// near returns the parts whose starts overlap an extent, and perhaps others.
func (x *partsByStart) near(e snapshot.Extent) []*snapshot.Part {
	end := sort.Search(len(x.parts), func(k int) bool { return x.parts[k].Starts.From > e.To })
	first, _ := slices.BinarySearch(x.last[:end], e.From)
	return x.parts[first:end]
}
