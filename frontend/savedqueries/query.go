package savedqueries

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
)

// Maximum lengths of a saved query's name, and of all texts of its View together, in characters.
const (
	MaxName  = 100
	MaxQuery = 4096
)

// View is what Explore shows of a saved query.
type View struct {
	// Query is TraceQL. It is empty for all spans.
	Query string `json:"query"`
	// GroupBy is the field by whose values the spans are listed.
	GroupBy string `json:"groupBy,omitempty"`
	// Selection is TraceQL for the spans that are compared with the others.
	Selection string `json:"selection,omitempty"`
}

// Query is a saved query.
//
// Its JSON encoding is also the stored format.
type Query struct {
	// ID is derived from the name, ignoring case.
	ID   string `json:"id"`
	Name string `json:"name"`
	View
	// By is the user who saved the query, if known. At is the time of saving, in milliseconds since the
	// Unix epoch.
	By string `json:"by,omitempty"`
	At int64  `json:"at"`
}

// NewQuery validates a query for saving. It trims whitespace from its texts. Its errors come from
// frontend.BadParam.
func NewQuery(name string, v View, by string, now time.Time) (Query, error) {
	name = strings.Join(strings.Fields(name), " ")
	v = View{strings.TrimSpace(v.Query), strings.TrimSpace(v.GroupBy), strings.TrimSpace(v.Selection)}
	if n := utf8.RuneCountInString(name); n == 0 || n > MaxName || strings.ContainsFunc(name, unicode.IsControl) {
		return Query{}, frontend.BadParam("name", "want 1 to %d characters that can be printed", MaxName)
	}
	if err := v.check(); err != nil {
		return Query{}, err
	}
	if runes := []rune(by); len(runes) > MaxName {
		by = string(runes[:MaxName])
	}
	sum := sha256.Sum256([]byte(strings.ToLower(name)))
	return Query{hex.EncodeToString(sum[:8]), name, v, by, now.UnixMilli()}, nil
}

func (v View) check() error {
	if n := utf8.RuneCountInString(v.Query + v.GroupBy + v.Selection); n == 0 || n > MaxQuery {
		return frontend.BadParam("query", "want TraceQL of 1 to %d characters, including groupBy and selection", MaxQuery)
	}
	for _, part := range []struct{ param, text, traceQL string }{
		{"query", v.Query, v.Query},
		{"groupBy", v.GroupBy, "{ } | by(" + v.GroupBy + ")"},
		{"selection", v.Selection, v.Selection},
	} {
		if _, err := traceql.Parse(part.traceQL); part.text != "" && err != nil {
			return frontend.BadParam(part.param, "%v", err)
		}
	}
	return nil
}
