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

// Maximum lengths of a saved query's name and text, in characters.
const (
	MaxName  = 100
	MaxQuery = 4096
)

// Query is a saved query.
//
// Its JSON encoding is also the stored format.
type Query struct {
	// ID is derived from the name, ignoring case.
	ID    string `json:"id"`
	Name  string `json:"name"`
	Query string `json:"query"`
	// By is the user who saved the query, if known. At is the time of saving, in milliseconds since the
	// Unix epoch.
	By string `json:"by,omitempty"`
	At int64  `json:"at"`
}

// NewQuery validates a query for saving. It trims whitespace from name and text. Its errors come from
// frontend.BadParam.
func NewQuery(name, text, by string, now time.Time) (Query, error) {
	name, text = strings.Join(strings.Fields(name), " "), strings.TrimSpace(text)
	if n := utf8.RuneCountInString(name); n == 0 || n > MaxName || strings.ContainsFunc(name, unicode.IsControl) {
		return Query{}, frontend.BadParam("name", "want 1 to %d characters that can be printed", MaxName)
	}
	if n := utf8.RuneCountInString(text); n == 0 || n > MaxQuery {
		return Query{}, frontend.BadParam("query", "want TraceQL of 1 to %d characters", MaxQuery)
	}
	if _, err := traceql.Parse(text); err != nil {
		return Query{}, frontend.BadParam("query", "%v", err)
	}
	if runes := []rune(by); len(runes) > MaxName {
		by = string(runes[:MaxName])
	}
	sum := sha256.Sum256([]byte(strings.ToLower(name)))
	return Query{hex.EncodeToString(sum[:8]), name, text, by, now.UnixMilli()}, nil
}
