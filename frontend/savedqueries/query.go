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

// Limits of a query, in characters.
const (
	MaxName  = 100
	MaxQuery = 4096
)

// Query is a saved query. Its JSON is the stored form, too.
type Query struct {
	// ID follows from the name, whatever its case.
	ID    string `json:"id"`
	Name  string `json:"name"`
	Query string `json:"query"`
	// By is who saved it, if that is known; At when, in milliseconds since 1970.
	By string `json:"by,omitempty"`
	At int64  `json:"at"`
}

// NewQuery checks what somebody wants to save. Blanks around name and text are dropped. Errors are those
// of frontend.BadParam.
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
