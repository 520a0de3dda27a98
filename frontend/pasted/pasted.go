// Package pasted reads text that a user has copied from a ticket, a log, a header or a URL, and
// says what it may stand for: a trace, a tag or a value.
package pasted

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// Readings are what a text may stand for.
type Readings struct {
	// Traces are the traces that it may name, the most likely first. Digits alone can be decimal
	// or hexadecimal, and a log line can have several IDs: the trace that exists decides.
	Traces []trace.ID
	// Spans are the spans that it may name within such a trace.
	Spans []trace.SpanID
	// Unsure says that the text may be something else even if there is such a trace: the ID is
	// short, or nothing in the text calls it a trace ID.
	Unsure bool
	// Conditions are what spans may have, the most likely first. There are none for an empty text.
	Conditions []traceql.Has
}

// pair is key=value, key: value, or a member of an object in JSON.
var pair = regexp.MustCompile(`(?s)^(?:"([^"]+)"\s*[=:]|([\pL_][\pL\pN_.\-/@ ]*?)\s*(?:=|:[\s\x{a0}]))\s*([^=].*)$`)

// Read says what a text may stand for.
func Read(text string) Readings {
	var r Readings
	written := strings.TrimFunc(text, unseen)
	if written == "" {
		return r
	}
	add := func(value string) {
		if h := (traceql.Has{Value: value}); value != "" && !slices.Contains(r.Conditions, h) {
			r.Conditions = append(r.Conditions, h)
		}
	}
	bare := unwrap(written)
	id := r.readIDs(bare)
	m := pair.FindStringSubmatch(written)
	if m == nil {
		m = pair.FindStringSubmatch(bare)
	}
	if m == nil {
		if !r.Unsure {
			add(id)
		}
		add(bare)
		add(written)
		add(decimalSpan(bare))
		return r
	}
	key, value := m[1]+m[2], unwrap(m[3])
	r.Conditions = append(r.Conditions, traceql.Has{Key: &key, Value: value})
	add(id)
	add(bare)
	add(value) // logs and tickets have other words for a key than spans
	add(decimalSpan(value))
	return r
}

// decimalSpan returns the span ID that a long decimal number may be, or nothing.
func decimalSpan(text string) string {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || len(text) <= 16 {
		return ""
	}
	return fmt.Sprintf("%016x", n)
}

// unseen is true of blanks, and of marks that take no room: those of byte order and of direction.
func unseen(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// wrappers are what stands before and behind an ID in a sentence.
var wrappers = [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"„", "“"}, {"‘", "’"}, {"«", "»"}, {"<", ">"}, {"(", ")"}, {"[", "]"}, {"**", "**"}, {"#", ""}, {"", ","}, {"", ";"}, {"", "."}}

// unwrap takes blanks, quotes, brackets and the end of a sentence away.
func unwrap(text string) string {
	for before := ""; text != before; {
		before, text = text, strings.TrimFunc(text, unseen)
		for _, w := range wrappers {
			if len(text) > len(w[0])+len(w[1]) && strings.HasPrefix(text, w[0]) && strings.HasSuffix(text, w[1]) {
				text = text[len(w[0]) : len(text)-len(w[1])]
				break
			}
		}
	}
	return text
}
