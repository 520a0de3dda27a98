package traceql

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Error is a syntax or type error in a query, with its position.
type Error struct {
	// Line and Column are 1-based. Column counts characters, not bytes.
	Line, Column int
	Message      string
}

func (e *Error) Error() string {
	if e.Line > 1 {
		return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Message)
	}
	return fmt.Sprintf("column %d: %s", e.Column, e.Message)
}

func errorAt(text string, pos int, message string) *Error {
	before := text[:min(pos, len(text))]
	line := strings.Count(before, "\n") + 1
	before = before[strings.LastIndexByte(before, '\n')+1:]
	return &Error{Line: line, Column: utf8.RuneCountInString(before) + 1, Message: message}
}

// nearest returns the word that is most similar to s, or "" if none is similar enough.
func nearest(s string, words []string) string {
	best, found := len(s)/3+1, ""
	for _, w := range words {
		if strings.EqualFold(s, w) {
			return w
		}
		if d := distance(strings.ToLower(s), strings.ToLower(w)); d <= best && (d < best || found == "") {
			best, found = d, w
		}
	}
	return found
}

// distance returns the edit distance from a to b: the number of insertions, deletions, substitutions and
// swaps of adjacent letters.
func distance(a, b string) int {
	if len(a) > 40 || len(b) > 40 {
		return 40
	}
	var rows [3][42]int // the two previous rows and the current row
	for j := range rows[1] {
		rows[1][j] = j
	}
	for i := 1; i <= len(a); i++ {
		rows[2][0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			d := min(rows[1][j]+1, rows[2][j-1]+1, rows[1][j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d = min(d, rows[0][j-2]+1)
			}
			rows[2][j] = d
		}
		rows[0], rows[1], rows[2] = rows[1], rows[2], rows[0]
	}
	return rows[1][len(b)]
}
