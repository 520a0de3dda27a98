package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

// numbered maps each value of a column to a number, which it computes on first use. Without a column,
// every row has the number 0.
type numbered struct {
	column storage.Column
	known  []int64 // indexed by 1 + Column.Number: twice the number plus 1, or 0 if not computed yet
	of     func(v storage.Value, present bool) int32
}

func newNumbered(c storage.Column, of func(v storage.Value, present bool) int32) numbered {
	if c == nil {
		return numbered{}
	}
	return numbered{c, make([]int64, c.Values()+1), of}
}

// pick returns the numbers of some rows, as storage.Pick does.
func (n *numbered) pick(rows, dst []int32) []int32 {
	if dst = pick(n.column, rows, dst); n.column != nil {
		for i, value := range dst {
			dst[i] = n.ofValue(value)
		}
	}
	return dst
}

// at returns the number of one row.
func (n *numbered) at(row int) int32 {
	if n.column == nil {
		return 0
	}
	return n.ofValue(int32(n.column.Number(row)))
}

func (n *numbered) ofValue(value int32) int32 {
	if n.known[value+1] == 0 {
		n.compute(value)
	}
	return int32(n.known[value+1] >> 1)
}

func (n *numbered) compute(value int32) {
	var v storage.Value
	if value >= 0 {
		v = n.column.Value(int(value))
	}
	n.known[value+1] = int64(n.of(v, value >= 0))<<1 | 1
}

// pick is like storage.Pick, but returns zeros if c is nil.
func pick(c storage.Column, rows, dst []int32) []int32 {
	if c != nil {
		return storage.Pick(c, rows, dst)
	}
	dst = slices.Grow(dst[:0], len(rows))[:len(rows)]
	clear(dst)
	return dst
}

func integer(v storage.Value, _ bool) int32 { return int32(v.Num) }

// textNumbers returns a function that numbers the distinct strings from 1. Other values count as empty.
func textNumbers() func(storage.Value, bool) int32 {
	numbers := map[string]int32{}
	return func(v storage.Value, _ bool) int32 {
		if v.Type != storage.Text {
			v.Text = ""
		}
		n := numbers[v.Text]
		if n == 0 {
			n = int32(len(numbers) + 1)
			numbers[v.Text] = n
		}
		return n
	}
}
