package status

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// Section is a part of a page: facts, a table, text, or several of them.
type Section struct {
	Title string // empty if the page has only one section
	Note  string // a sentence below the title
	Facts []Fact
	Table *Table
	Text  string // shown verbatim
}

// Fact is a name with a value.
type Fact struct {
	Name  string
	Value Cell
}

// Table is a table with column headings.
type Table struct {
	Columns []string
	Rows    [][]Cell
	Empty   string // the text to show if there are no rows
}

// Number reports whether a column holds numbers, judging by its first cell.
func (t *Table) Number(column int) bool { return len(t.Rows) > 0 && t.Rows[0][column].Number }

// Cell is one human-readable value.
type Cell struct {
	Text   string
	Title  string // the exact value, if Text is rounded
	Link   string // relative to the page
	Number bool   // right-aligned
	Bad    bool   // highlighted as a problem
	Code   bool   // a key, a path, an ID
}

// Text is a cell with text.
func Text(s string) Cell { return Cell{Text: s} }

// Code is a cell with a key, a path or an ID.
func Code(s string) Cell { return Cell{Text: s, Code: true} }

// Link is a cell with a link.
func Link(s, to string) Cell { return Cell{Text: s, Link: to} }

// Count is a cell with a count.
func Count[T ~int | ~int64 | ~uint64](n T) Cell {
	return Cell{Text: humanize.Comma(int64(n)), Number: true}
}

// Bytes is a cell with a number of bytes.
func Bytes[T ~int64 | ~uint64](n T) Cell {
	if n < 0 {
		n = 0
	}
	return Cell{Text: humanize.IBytes(uint64(n)), Title: humanize.Comma(int64(n)) + " bytes", Number: true}
}

// Duration is a cell with a duration, rounded to three significant digits.
func Duration(d time.Duration) Cell {
	round := time.Duration(1)
	for d.Abs()/round >= 1000 {
		round *= 10
	}
	return Cell{Text: d.Round(round).String(), Title: fmt.Sprintf("%g s", d.Seconds()), Number: true}
}

// Time is a cell with a timestamp, or a dash for the zero time.
func Time(t time.Time) Cell {
	if t.IsZero() {
		return Text("–")
	}
	return Cell{Text: t.UTC().Format("2006-01-02 15:04:05 UTC"), Title: t.UTC().Format(time.RFC3339Nano)}
}

// BadIf highlights the cell as a problem if bad is true.
func (c Cell) BadIf(bad bool) Cell {
	c.Bad = bad
	return c
}
