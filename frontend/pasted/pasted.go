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
	"github.com/clewtrace/clew/storage/semconv"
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

// These find the number in a phrase: after a #, or after up to three words that say what it is.
var (
	afterHash  = regexp.MustCompile(`^[^/#]*#\s?([\w-]+)(?:[\s.,;:!?)][^#]*)?$`)
	afterWords = regexp.MustCompile(`^(?:\pL+\.?\s+){1,3}([\w-]+)$`)
)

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
		add(idInPhrase(bare))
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
	add(idInPhrase(value))
	return r
}

// idInPhrase returns the ID in a text such as "Order #556677" or "invoice no. A-1042", or nothing.
func idInPhrase(text string) string {
	for _, phrase := range []*regexp.Regexp{afterHash, afterWords} {
		if m := phrase.FindStringSubmatch(text); m != nil && isID(m[1]) {
			return m[1]
		}
	}
	return ""
}

// unescaped matches the values that a URL has as they are. Shorter ones, such as status codes, are in too many spans.
var unescaped = regexp.MustCompile(`^[\w.~-]{4,128}$`)

// isID reports whether a value is likely to stand for one thing, and not to be a word.
func isID(value string) bool {
	return unescaped.MatchString(value) && strings.ContainsAny(value, "0123456789")
}

// InURL returns the first value that looks like an ID, and the TraceQL condition for the spans whose URL has it as
// a segment of its path or as the value of a parameter. Both are empty if there is no such value.
func (r *Readings) InURL() (value, condition string) {
	i := slices.IndexFunc(r.Conditions, func(h traceql.Has) bool { return isID(h.Value) })
	if i < 0 {
		return "", ""
	}
	value = r.Conditions[i].Value
	pattern := strconv.Quote(`(?i).*[/=]` + regexp.QuoteMeta(value) + `([/?&#;.].*)?`)
	var terms []string
	for _, key := range append(slices.Clone(semconv.Target), "url.query") {
		terms = append(terms, "span."+key+" =~ "+pattern)
	}
	return value, strings.Join(terms, " || ")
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
