package engine

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/storage"
)

// order gives each row a rank for the order of spans in an answer. Smaller ranks come first, and equal
// ranks are ordered by start time and span ID. In a nil order all ranks are equal. An order is never
// modified, only replaced.
type order []uint32

func (o order) at(row int) uint32 {
	if o == nil {
		return 0
	}
	return o[row]
}

// smallerFirst returns the order of the result of `&&` or `||`, as in Tempo. In each trace, the operand
// with fewer spans comes first, or the right one if they have equally many. The spans that only the other
// operand has follow.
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
		if largest > math.MaxInt32 { // keeps the sum of two ranks from overflowing
			out.renumber(all, from, to)
		}
		return r.Check.Step((to - from) >> 5)
	})
}

// renumber gives the rows of a set in [from, to) the smallest ranks that preserve their order.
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

// nearFirst returns the order of the result of `&>` and similar operators, as in Tempo. group returns the
// group of a row, and whether the row goes after the others in that group. A group is identified by a row.
// Groups, and the spans within a group, are ordered by row.
func nearFirst(r *scan.Scan, rows storage.Bitmap, group func(row int) (of int, last bool)) (order, error) {
	places := make([]uint64, 0, rows.Count())
	for row := range rows.Each {
		of, last := group(row)
		place := uint64(of)<<32 | uint64(row)
		if last {
			place |= 1 << 31 // no batch has this many rows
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

// childrenFirst puts children before the parent that they matched with.
func childrenFirst(t *storage.Tree, _ *scan.Scan, parents, children storage.Bitmap) func(int) (int, bool) {
	return func(row int) (int, bool) {
		if children.Has(row) {
			return row - int(t.Parent[row]), false
		}
		return row, true
	}
}

// descendantsFirst puts descendants before the ancestors that they matched with. It goes down one path of
// the tree, then lists that path's ancestors, and continues with the next path.
func descendantsFirst(t *storage.Tree, r *scan.Scan, ancestors, descendants storage.Bitmap) func(int) (int, bool) {
	path := make([]uint32, r.Rows) // for each descendant, the first descendant on its path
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

// siblingsFirst puts the siblings of the left operand before the first sibling of the right operand, and
// the other right siblings after it.
func siblingsFirst(t *storage.Tree, r *scan.Scan, left, right storage.Bitmap) func(int) (int, bool) {
	first := r.Bitmap() // the first right sibling under each parent
	seen := r.Bitmap()  // the parents of right siblings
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
