package sqlviews

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
)

// A mark is a set of rows. Mark 0 has the hidden rows, and each redacted attribute has a further one.
//
// The table clew_marks holds the sets as bitmaps, with one record for each 64-bit word that is not zero. The
// statements give the words as runs: "FIRST:COUNT:BITS", in decimal and separated by spaces.
type marks struct {
	Sets       []markedRows
	Attributes []redaction.Attribute // by mark, starting at mark 1
	bytes      int
}

// markedRows is the rows of one block that have a mark.
type markedRows struct {
	Mark, Block int
	Runs        string
}

// maxMarkBytes limits the text of all runs, which is in memory here and in DuckDB.
const maxMarkBytes = 64 << 20

var errTooManyMarks = errors.New("the blocks hold too many deleted, redacted or duplicate spans to list them: wait until the compactor has removed them, use a shorter time range, or use clew export")

func (m *marks) add(number int, b *offline.Block) error {
	hidden := storage.FullBitmap(int(b.Rows()))
	for w, counted := range b.Counted {
		hidden[w] &^= counted
	}
	m.addSet(0, number, hidden)
	for _, a := range slices.SortedFunc(maps.Keys(b.Redacted), func(a, b redaction.Attribute) int { return cmp.Compare(a.String(), b.String()) }) {
		if !slices.Contains(m.Attributes, a) {
			m.Attributes = append(m.Attributes, a)
		}
		m.addSet(1+slices.Index(m.Attributes, a), number, b.Redacted[a])
	}
	if m.bytes > maxMarkBytes {
		return errTooManyMarks
	}
	return nil
}

func (m *marks) addSet(mark, block int, rows storage.Bitmap) {
	var runs []byte
	for first, end := 0, 0; first < len(rows); first = end {
		for end < len(rows) && rows[end] == rows[first] {
			end++
		}
		if rows[first] != 0 {
			runs = fmt.Appendf(runs, " %d:%d:%d", first, end-first, rows[first])
		}
	}
	if len(runs) > 0 {
		m.Sets, m.bytes = append(m.Sets, markedRows{mark, block, string(runs[1:])}), m.bytes+len(runs)
	}
}

// InUse returns the marks for which the views need a join.
func (m marks) InUse() (list []int) {
	if slices.ContainsFunc(m.Sets, func(s markedRows) bool { return s.Mark == 0 }) {
		list = append(list, 0)
	}
	for i := range m.Attributes {
		list = append(list, i+1)
	}
	return list
}

var scopes = map[string]storage.FieldOf{"span": storage.OfSpan, "resource": storage.OfResource, "scope": storage.OfScope, "event": storage.OfEvent, "link": storage.OfLink}

// Redact returns an expression for a JSON object of attributes without those that its row must not show.
func (m marks) Redact(scope, object string) string {
	var patch strings.Builder
	for i, a := range m.Attributes {
		if a.In(scopes[scope]) {
			patch.WriteString(", CASE WHEN marked_" + strconv.Itoa(i+1) + " THEN " + literal(jsonKey(a.Key)+"null") + " END")
		}
	}
	if patch.String() == "" {
		return object
	}
	return "json_merge_patch(" + object + ", '{' || concat_ws(','" + patch.String() + ") || '}')"
}
