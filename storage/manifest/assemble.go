package manifest

import (
	"slices"

	"github.com/oklog/ulid/v2"
)

// version assembles the State from the chunks and the root's own items. All chunks must have been read.
//
// old is any other version that was read or written. Only the items that differ from it are sorted and
// compared, and a list without such items is shared with it.
func (r *root) version(old *State) *State {
	if old.rest == nil { // it was joined from several heads, or is empty
		old = &State{rest: new(items)}
	}
	gone, added := new(items), new(items)
	gone.concat(old.rest)
	added.concat(r.rest)
	before := make(map[ulid.ULID]*Chunk, len(old.chunks))
	for i := range old.chunks {
		before[old.chunks[i].Name] = &old.chunks[i]
	}
	for i := range r.state.chunks {
		c := &r.state.chunks[i]
		switch o := before[c.Name]; {
		case o == nil:
			added.concat(c.items.without(c.dropped))
		case !slices.Equal(c.dropped, o.dropped):
			gone.concat(c.items.without(c.dropped.notNewSince(o.dropped, c.Items)))
			added.concat(c.items.without(o.dropped.notNewSince(c.dropped, c.Items)))
		}
		delete(before, c.Name)
	}
	for _, o := range before {
		gone.concat(o.items.without(o.dropped))
	}
	s := r.state
	s.Blocks = edit(old.Blocks, gone.blocks, added.blocks, compareEntries, equal)
	s.Removed = edit(old.Removed, gone.removed, added.removed, compareRemoved, equal)
	s.Aborted = edit(old.Aborted, gone.aborted, added.aborted, compareRemoved, equal)
	s.Coverage = edit(old.Coverage, gone.streams, added.streams, compareStreams, sameStream)
	s.Tombstones = edit(old.Tombstones, gone.tombstones, added.tombstones, compareTombstones, sameTombstone)
	s.Pins = edit(old.Pins, gone.pins, added.pins, comparePins, equal)
	s.rest, s.storedBlocks, s.storedRemoved = r.rest, s.Blocks, s.Removed
	return &s
}

// concat appends the items of o to those of p, which are then no longer sorted.
func (p *items) concat(o *items) {
	p.blocks, p.removed, p.aborted = append(p.blocks, o.blocks...), append(p.removed, o.removed...), append(p.aborted, o.aborted...)
	p.streams, p.tombstones, p.pins = append(p.streams, o.streams...), append(p.tombstones, o.tombstones...), append(p.pins, o.pins...)
}

// notNewSince returns all of n indexes except those that p has and old lacks.
func (p bitset) notNewSince(old bitset, n int) bitset {
	out := make(bitset, n/8+1)
	for i := range out {
		out[i] = 0xff
		if i < len(p) {
			out[i] = ^p[i]
		}
		if i < len(old) {
			out[i] |= old[i]
		}
	}
	return out
}

// edit returns a sorted list without the items of gone and with those of added. It sorts gone and added,
// and does not modify list. If nothing changes, it returns list itself.
func edit[T any](list, gone, added []T, compare func(a, b T) int, same func(a, b T) bool) []T {
	slices.SortFunc(gone, compare)
	slices.SortFunc(added, compare)
	if slices.EqualFunc(gone, added, same) {
		return list
	}
	out := make([]T, 0, max(len(list)-len(gone), 0)+len(added))
	copyUpTo := func(v T) (found bool) {
		n := 0
		if len(list) > 0 && compare(list[0], v) < 0 {
			n, _ = slices.BinarySearchFunc(list, v, compare)
		}
		out, list = append(out, list[:n]...), list[n:]
		return len(list) > 0 && compare(list[0], v) == 0
	}
	for len(gone) > 0 || len(added) > 0 {
		if len(added) == 0 || len(gone) > 0 && compare(gone[0], added[0]) <= 0 {
			if copyUpTo(gone[0]) {
				list = list[1:]
			}
			gone = gone[1:]
		} else {
			copyUpTo(added[0])
			out, added = append(out, added[0]), added[1:]
		}
	}
	if out = append(out, list...); len(out) == 0 {
		return nil
	}
	return out
}
