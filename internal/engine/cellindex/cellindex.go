// Package cellindex numbers the used cells of a table, such as the points at which each series has spans. A row with
// few cells costs memory only for these, and a cell of a busy row is found with two loads.
package cellindex

import "slices"

// Index numbers cells from 0, in the order of their first use. If the table has one column, each row has its cell from
// the start, and both have the same number.
type Index struct {
	width int
	eager int // until table has this length, a new row gets its place there at once
	cells int32

	// rows has the place of each row in table, in units of width. A negative entry is a list.
	rows  []int32
	table []int32 // 1 + the number of each cell, or 0
	links []link
}

// Cell is a used cell of a row.
type Cell struct{ Column, Number int32 }

// link is an element of a list, which is sorted by column. A list is emptyList, or else listAt its first link.
type link struct {
	Cell
	rest int32
}

const (
	emptyList = -1
	maxList   = 16
)

// listAt converts the index of a link to a list, and back.
func listAt(link int32) int32 { return -2 - link }

// New returns an empty index for a number of columns. It spends up to spareBytes on making the first rows fast.
func New(width int, spareBytes int64) Index { return Index{width: width, eager: int(spareBytes / 4)} }

// Len returns the number of cells.
func (x *Index) Len() int { return int(x.cells) }

// Bytes returns the size of the index.
func (x *Index) Bytes() int64 { return int64(4*(len(x.rows)+len(x.table)) + 12*len(x.links)) }

// SpareBytes returns the capacity that Bytes leaves out.
func (x *Index) SpareBytes() int64 {
	return int64(4*(cap(x.rows)+cap(x.table))+12*cap(x.links)) - x.Bytes()
}

// Trim frees the spare capacity.
func (x *Index) Trim() {
	x.rows = slices.Clone(x.rows)
	x.table = slices.Clone(x.table)
	x.links = slices.Clone(x.links)
}

// AddRow adds a row. Rows are numbered from 0.
func (x *Index) AddRow() {
	switch {
	case x.width == 1:
		x.cells++
	case x.width <= maxList/2 || len(x.table) < x.eager:
		x.rows = append(x.rows, x.newPlace())
	default:
		x.rows = append(x.rows, emptyList)
	}
}

func (x *Index) newPlace() int32 {
	x.table = append(x.table, make([]int32, x.width)...)
	return int32(len(x.table)/x.width - 1)
}

// Numbers is Number for some cells.
func (x *Index) Numbers(rows, columns, dst []int32) {
	if x.width == 1 {
		copy(dst, rows)
		return
	}
	columns = columns[:len(rows)]
	dst = dst[:len(rows)]
	for i, row := range rows {
		if place := x.rows[row]; place >= 0 {
			if n := x.table[int(place)*x.width+int(columns[i])]; n > 0 {
				dst[i] = n - 1
				continue
			}
		}
		dst[i] = x.Number(row, columns[i])
	}
}

// Number returns the number of a cell, and adds the cell if it is new.
func (x *Index) Number(row, column int32) int32 {
	if x.width == 1 {
		return row
	}
	place := x.rows[row]
	if place < 0 {
		return x.numberInList(row, column)
	}
	at := &x.table[int(place)*x.width+int(column)]
	if *at == 0 {
		x.cells++
		*at = x.cells
	}
	return *at - 1
}

func (x *Index) numberInList(row, column int32) int32 {
	insertAt := &x.rows[row]
	length := 0
	for list := x.rows[row]; list != emptyList; length++ {
		l := &x.links[listAt(list)]
		if l.Column == column {
			return l.Number
		}
		if l.Column < column {
			insertAt = &l.rest
		}
		list = l.rest
	}
	if length >= min(x.width/4, maxList) {
		x.moveToTable(row)
		return x.Number(row, column)
	}
	added := link{Cell{column, x.cells}, *insertAt}
	*insertAt = listAt(int32(len(x.links)))
	x.links = append(x.links, added)
	x.cells++
	return added.Number
}

func (x *Index) moveToTable(row int32) {
	place := x.newPlace()
	for list := x.rows[row]; list != emptyList; {
		l := &x.links[listAt(list)]
		x.table[int(place)*x.width+int(l.Column)] = l.Number + 1
		list = l.rest
	}
	x.rows[row] = place
}

// AppendRow appends the cells of a row, by ascending column.
func (x *Index) AppendRow(dst []Cell, row int32) []Cell {
	if x.width == 1 {
		return append(dst, Cell{0, row})
	}
	place := x.rows[row]
	if place >= 0 {
		for column, n := range x.table[int(place)*x.width:][:x.width] {
			if n > 0 {
				dst = append(dst, Cell{int32(column), n - 1})
			}
		}
		return dst
	}
	for list := place; list != emptyList; {
		l := &x.links[listAt(list)]
		dst = append(dst, l.Cell)
		list = l.rest
	}
	return dst
}
