package manifest

import (
	"slices"
)

// Diff returns the entries that only the first of two lists has, and those that only the second has. Both lists
// and both results are sorted by ID. An entry that has changed is in both results, and an unchanged one may be.
//
// Versions of a manifest share most entries, and Diff compares only the pointers of those.
func Diff(before, after []*Entry) (gone, added []*Entry) { return diff(before, after, compareEntries) }

func diff[T comparable](before, after []T, compare func(a, b T) int) (gone, added []T) {
	if sameSlice(before, after) {
		return nil, nil
	}
	for {
		n, most := 0, min(len(before), len(after))
		for n < most && before[n] == after[n] {
			n++
		}
		if before, after = before[n:], after[n:]; n == most {
			return append(gone, before...), append(added, after...)
		}
		order := compare(before[0], after[0])
		if order <= 0 {
			gone, before = append(gone, before[0]), before[1:]
		}
		if order >= 0 {
			added, after = append(added, after[0]), after[1:]
		}
	}
}

func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// splitChanges is items.split for a version that operations have made from a stored one. It looks up only the
// blocks and the removed blocks that have changed, because a large tenant has 100,000 of each.
func (s *State) splitChanges() (gone []bitset, rest *items) {
	goneBlocks, addedBlocks := Diff(s.storedBlocks, s.Blocks)
	goneRemoved, addedRemoved := diff(s.storedRemoved, s.Removed, compareRemoved)
	others := &items{aborted: s.Aborted, streams: s.Coverage, tombstones: s.Tombstones, pins: s.Pins}
	found := make(bitset, others.len()/8+1)
	for i := range s.chunks {
		c, dropped := s.chunks[i].items, s.chunks[i].dropped
		l := lookup{found: found, before: dropped, gone: slices.Clone(dropped), at: len(c.blocks) + len(c.removed)}
		drop(&l.gone, 0, c.blocks, goneBlocks, compareEntries)
		drop(&l.gone, len(c.blocks), c.removed, goneRemoved, compareRemoved)
		l.seekOthers(c, others)
		gone = append(gone, l.gone)
	}
	rest = others.without(found)
	rest.blocks = edit(s.rest.blocks, goneBlocks, addedBlocks, compareEntries, equal)
	rest.removed = edit(s.rest.removed, goneRemoved, addedRemoved, compareRemoved, equal)
	return gone, rest
}

// drop adds to a set the indexes of the items of a list that are gone. first is the index of the list's first item.
func drop[T any](set *bitset, first int, list, gone []T, compare func(a, b T) int) {
	if len(list) == 0 {
		return
	}
	from, _ := slices.BinarySearchFunc(gone, list[0], compare)
	for _, v := range gone[from:] {
		i, found := slices.BinarySearchFunc(list, v, compare)
		if i == len(list) {
			return
		} else if found {
			set.set(first + i)
		}
	}
}
