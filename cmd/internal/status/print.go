package status

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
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
	enc := json.NewEncoder(w)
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
	printRows(out, facts)
	if t := s.Table; t != nil {
		if len(t.Rows) == 0 {
			out.WriteString(t.Empty + "\n")
		} else {
			head := make([]Cell, len(t.Columns))
			for i, c := range t.Columns {
				head[i] = Cell{Text: c, Number: t.Number(i)}
			}
			printRows(out, append([][]Cell{head}, t.Rows...))
		}
	}
	out.WriteString(s.Text)
}

// printRows writes cells with two spaces between columns. Numbers are right-aligned.
func printRows(out *bytes.Buffer, rows [][]Cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(printable(c.Text)))
		}
	}
	for _, row := range rows {
		var line strings.Builder
		for i, c := range row {
			if i > 0 {
				line.WriteString("  ")
			}
			text := printable(c.Text)
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))
			if c.Number {
				line.WriteString(pad + text)
			} else {
				line.WriteString(text + pad)
			}
		}
		out.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
}

// printable replaces the characters in s that could control the terminal. Attribute keys come from clients
// and can contain anything.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return utf8.RuneError
	}, s)
}
