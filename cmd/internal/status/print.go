package status

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"

	"github.com/clewtrace/clew/internal/terminal"
)

// Print writes the view for a terminal: facts and tables in aligned columns.
func (v *View) Print(w io.Writer) error {
	var out bytes.Buffer
	for i := range v.Sections {
		if i > 0 {
			out.WriteByte('\n')
		}
		v.Sections[i].print(&out)
	}
	_, err := w.Write(out.Bytes())
	return err
}

// PrintJSON writes the view's Data as JSON.
func (v *View) PrintJSON(w io.Writer) error {
	enc := json.NewEncoder(terminal.JSON(w))
	enc.SetIndent("", "  ")
	return enc.Encode(v.Data)
}

func (s *Section) print(out *bytes.Buffer) {
	if s.Title != "" {
		out.WriteString(s.Title + "\n")
	}
	if s.Note != "" {
		out.WriteString(s.Note + "\n")
	}
	var facts [][]Cell
	for _, f := range s.Facts {
		value := f.Value
		value.Number = false
		facts = append(facts, []Cell{Text(f.Name), value})
	}
	printRows(out, facts, terminal.Unlimited)
	if t := s.Table; t != nil {
		if len(t.Rows) == 0 {
			out.WriteString(t.Empty + "\n")
		} else {
			out.WriteString(t.Text(terminal.Unlimited))
		}
	}
	out.WriteString(s.Text)
}

// Text returns the table for a terminal of some width. It cuts the longest texts to fit, but no numbers or codes.
func (t *Table) Text(columns int) string {
	head := make([]Cell, len(t.Columns))
	for i, c := range t.Columns {
		head[i] = Cell{Text: c, Number: t.Number(i)}
	}
	var out bytes.Buffer
	printRows(&out, append([][]Cell{head}, t.Rows...), columns)
	return out.String()
}

const (
	gap = "  "
	// narrowest is the width below which no column is cut. The lines wrap instead.
	narrowest = 12
)

// printRows writes cells in aligned columns. Numbers are right-aligned.
func printRows(out *bytes.Buffer, rows [][]Cell, columns int) {
	widths := columnWidths(rows, columns)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, c := range row {
			text := terminal.Cut(terminal.Safe(c.Text), widths[i])
			pad := strings.Repeat(" ", widths[i]-terminal.Width(text))
			cells[i] = text + pad
			if c.Number {
				cells[i] = pad + text
			}
		}
		out.WriteString(strings.TrimRight(strings.Join(cells, gap), " ") + "\n")
	}
}

func columnWidths(rows [][]Cell, columns int) []int {
	var widths, least []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths, least = append(widths, 0), append(least, narrowest)
			}
			width := terminal.Width(terminal.Safe(c.Text))
			widths[i] = max(widths[i], width)
			if c.Number || c.Code {
				least[i] = max(least[i], width)
			}
		}
	}
	excess := len(gap)*(len(widths)-1) - columns
	for _, width := range widths {
		excess += width
	}
	for ; excess > 0; excess-- {
		widest := -1
		for i, width := range widths {
			if width > least[i] && (widest < 0 || width > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}
