// Package numbering gives small numbers to the values of a batch, so that counting a span compares and hashes
// integers instead of strings.
package numbering

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

// Column maps each value of a column to a number, which it computes on first use. Without a column,
// every row has the number 0.
type Column struct {
	Source storage.Column
	known  []int64 // indexed by 1 + Column.Number: twice the number plus 1, or 0 if not computed yet
	number func(v storage.Value, present bool) int32
}

// NewColumn numbers the values of c, which may be nil, with of.
func NewColumn(c storage.Column, of func(v storage.Value, present bool) int32) Column {
	if c == nil {
		return Column{}
	}
	return Column{c, make([]int64, c.Values()+1), of}
}

// Pick returns the numbers of some rows, as storage.Pick does.
func (n *Column) Pick(rows, dst []int32) []int32 {
	if dst = Pick(n.Source, rows, dst); n.Source != nil {
		known := n.known
		for i, value := range dst { // as ofValue, which is too large to be inlined
			if known[value+1] == 0 {
				n.compute(value)
			}
			dst[i] = int32(known[value+1] >> 1)
		}
	}
	return dst
}

// At returns the number of one row.
func (n *Column) At(row int) int32 {
	if n.Source == nil {
		return 0
	}
	return n.ofValue(int32(n.Source.Number(row)))
}

func (n *Column) ofValue(value int32) int32 {
	if n.known[value+1] == 0 {
		n.compute(value)
	}
	return int32(n.known[value+1] >> 1)
}

func (n *Column) compute(value int32) {
	var v storage.Value
	if value >= 0 {
		v = n.Source.Value(int(value))
	}
	n.known[value+1] = int64(n.number(v, value >= 0))<<1 | 1
}

// Pick is like storage.Pick, but returns zeros if c is nil.
func Pick(c storage.Column, rows, dst []int32) []int32 {
	if c != nil {
		return storage.Pick(c, rows, dst)
	}
	dst = slices.Grow(dst[:0], len(rows))[:len(rows)]
	clear(dst)
	return dst
}

// Integer numbers an integer by itself.
func Integer(v storage.Value, _ bool) int32 { return int32(v.Num) }
