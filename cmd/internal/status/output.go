package status

import (
	"fmt"
	"io"

	"github.com/clewtrace/clew/internal/shorten"
)

// Output is how a command prints its View.
type Output struct {
	Format string // the value of --output
	Limit  int    // the most rows of a table in text; 0 means all
}

// Print prints a view. It may truncate the view's tables.
func (o Output) Print(w io.Writer, v *View) error {
	if o.Format == "json" {
		return v.PrintJSON(w)
	}
	for _, s := range v.Sections {
		if t := s.Table; t != nil && o.Limit > 0 && len(t.Rows) > o.Limit {
			more := len(t.Rows) - o.Limit
			t.Rows = append(t.Rows[:o.Limit:o.Limit], []Cell{Text(fmt.Sprintf("… and %s more", Count(more).Text))})
		}
	}
	return v.Print(w)
}

// maxKey is the longest key that a table shows, in runes.
const maxKey = 40

// Key returns a table cell with a key, truncated to maxKey.
func Key(s string) Cell {
	if s == "" {
		s = `""`
	}
	return Code(shorten.Runes(s, maxKey))
}
