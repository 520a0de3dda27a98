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

// Readings are the possible interpretations of a text.
type Readings struct {
	// Traces are the trace IDs that the text may name, most likely first. There can be several, because
	// digits may be decimal or hexadecimal and a log line may contain several IDs. The caller picks the
	// trace that exists.
	Traces []trace.ID
	// Spans are the span IDs that the text may name within such a trace.
	Spans []trace.SpanID
	// Unsure is set if the text may mean something else even when such a trace exists, because the ID is
	// short or the text does not label it as a trace ID.
	Unsure bool
	// Conditions are the span conditions to search for, most likely first. An empty text has none.
	Conditions []traceql.Has
}

// pair is key=value, key: value, or a member of an object in JSON.
var pair = regexp.MustCompile(`(?s)^(?:"([^"]+)"\s*[=:]|([\pL_][\pL\pN_.\-/@ ]*?)\s*(?:=|:[\s\x{a0}]))\s*([^=].*)$`)

// Read says what a text may stand for.
func Read(text string) Readings {
	var r Readings
	written := strings.TrimFunc(text, isInvisible)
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
		add(unquote(written))
		add(written)
		add(decimalSpan(bare))
		return r
	}
	key, value := m[1]+m[2], unwrap(m[3])
	r.Conditions = append(r.Conditions, traceql.Has{Key: &key, Value: value})
	exact := unquote(m[3])
	if exact != value && exact != "" {
		r.Conditions = append(r.Conditions, traceql.Has{Key: &key, Value: exact})
	}
	add(id)
	add(bare)
	add(value) // logs and tickets may name a key differently than spans do
	add(exact)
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

// isInvisible reports whether r is white space or a zero-width character, such as a byte order mark or a
// direction mark.
func isInvisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// wrappers are the pairs of strings that may surround an ID in a sentence.
var wrappers = [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"„", "“"}, {"‘", "’"}, {"«", "»"}, {"<", ">"}, {"(", ")"}, {"[", "]"}, {"**", "**"}, {"#", ""}, {"", ","}, {"", ";"}, {"", "."}}

// unquote returns the text between double quotes, or nothing. Brackets and punctuation there may belong to the value.
func unquote(text string) string {
	inner, opens := strings.CutPrefix(text, `"`)
	inner, closes := strings.CutSuffix(strings.TrimRight(inner, ",;."), `"`)
	if !opens || !closes {
		return ""
	}
	return inner
}

// unwrap strips white space, quotes, brackets and trailing punctuation.
func unwrap(text string) string {
	for before := ""; text != before; {
		before, text = text, strings.TrimFunc(text, isInvisible)
		for _, w := range wrappers {
			if len(text) > len(w[0])+len(w[1]) && strings.HasPrefix(text, w[0]) && strings.HasSuffix(text, w[1]) {
				text = text[len(w[0]) : len(text)-len(w[1])]
				break
			}
		}
	}
	return text
}
