package engine

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/storage"
)

// order says how the spans of a spanset follow each other in an answer, by row: smaller
// numbers come first, equal ones by start and ID. If it is nil, all are equal. It is
// never changed, only replaced.
type order []uint32

func (o order) at(row int) uint32 {
	if o == nil {
		return 0
	}
	return o[row]
}

// smallerFirst is the order of what `&&` and `||` put together, as Tempo does: first the
// side that has fewer spans in a trace, the right one if both have as many, and then what
// only the other side has.
func smallerFirst(r *scan.Scan, left, right storage.Bitmap, ofLeft, ofRight order) (order, error) {
	defer r.Release(r.Mark())
	all := r.Bitmap()
	scan.Union(all, left)
	scan.Union(all, right)
	out := make(order, r.Rows)
	return out, r.EachTrace(all, func(_, from, to int) error {
		first, second, ofFirst, ofSecond := right, left, ofRight, ofLeft
		if left.CountRange(from, to) < right.CountRange(from, to) {
			first, second, ofFirst, ofSecond = left, right, ofLeft, ofRight
		}
		behind, largest := uint32(0), uint32(0)
		for row := scan.NextRow(first, from); row >= 0 && row < to; row = scan.NextRow(first, row+1) {
			out[row] = ofFirst.at(row)
			behind = max(behind, out[row]+1)
		}
		for row := scan.NextRow(second, from); row >= 0 && row < to; row = scan.NextRow(second, row+1) {
			if !first.Has(row) {
				out[row] = behind + ofSecond.at(row)
				largest = max(largest, out[row])
			}
		}
		if largest > math.MaxInt32 { // so that two of them have a sum
			out.renumber(all, from, to)
		}
		return r.Check.Step((to - from) >> 5)
	})
}

// renumber gives the rows of a set in [from, to) the smallest numbers that keep their order.
func (o order) renumber(rows storage.Bitmap, from, to int) {
	var numbers []uint32
	for row := scan.NextRow(rows, from); row >= 0 && row < to; row = scan.NextRow(rows, row+1) {
		numbers = append(numbers, o[row])
	}
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	for row := scan.NextRow(rows, from); row >= 0 && row < to; row = scan.NextRow(rows, row+1) {
		n, _ := slices.BinarySearch(numbers, o[row])
		o[row] = uint32(n)
	}
}

// nearFirst is the order of `&>` and its kind, as Tempo has it. Spans come in groups; group
// says in which one a row is, and whether it comes behind the others there. Groups are
// named by rows, and ordered by them, as spans are in their group.
func nearFirst(r *scan.Scan, rows storage.Bitmap, group func(row int) (of int, last bool)) (order, error) {
	places := make([]uint64, 0, rows.Count())
	for row := range rows.Each {
		of, last := group(row)
		place := uint64(of)<<32 | uint64(row)
		if last {
			place |= 1 << 31 // no batch has so many rows
		}
		places = append(places, place)
	}
	slices.Sort(places)
	out := make(order, r.Rows)
	for i, place := range places {
		out[place&math.MaxInt32] = uint32(i)
	}
	return out, r.Check.Step(len(places) >> 3)
}

// childrenFirst puts children before the parent that they were found with.
func childrenFirst(t *storage.Tree, _ *scan.Scan, parents, children storage.Bitmap) func(int) (int, bool) {
	return func(row int) (int, bool) {
		if children.Has(row) {
			return row - int(t.Parent[row]), false
		}
		return row, true
	}
}

// descendantsFirst puts spans that were found below others before these: down one path of
// the tree, then their ancestors, then the next path.
func descendantsFirst(t *storage.Tree, r *scan.Scan, ancestors, descendants storage.Bitmap) func(int) (int, bool) {
	path := make([]uint32, r.Rows) // the first descendant of the path that each is on
	last := -1
	for row := range descendants.Each {
		path[row] = uint32(row)
		if last >= 0 && row < last+int(t.Subtree[last]) {
			path[row] = path[last]
		}
		last = row
	}
	return func(row int) (int, bool) {
		if descendants.Has(row) {
			return int(path[row]), false
		}
		return int(path[scan.NextRow(descendants, row)]), true
	}
}

// siblingsFirst puts the left ones among siblings before the first right one, and the other
// right ones behind it.
func siblingsFirst(t *storage.Tree, r *scan.Scan, left, right storage.Bitmap) func(int) (int, bool) {
	first := r.Bitmap() // of the right ones
	seen := r.Bitmap()  // their parents
	for row := range right.Each {
		if parent := row - int(t.Parent[row]); !seen.Has(parent) {
			seen.Set(parent)
			first.Set(row)
		}
	}
	return func(row int) (int, bool) {
		return row - int(t.Parent[row]), !left.Has(row) || first.Has(row)
	}
}
