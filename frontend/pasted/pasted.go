// Package pasted reads what somebody has copied out of a ticket, a log, a header or an address, and
// says what it may stand for: a trace, a tag, a value.
package pasted

import (
	"encoding/hex"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// Readings are what a text may stand for.
type Readings struct {
	// Trace is the trace that it may name, and Span one of its spans. They are zero if it names none.
	Trace trace.ID
	Span  trace.SpanID
	// Short: the ID has so few digits that it may be something else, even if there is such a trace.
	Short bool
	// Conditions are what spans may have, the most likely first. There are none for an empty text.
	Conditions []traceql.Has
}

// longID is from how many digits on it is no accident that a trace has them. Old clients leave out
// zeros in front of their 16.
const longID = 13

var (
	// traceForms have a trace ID in their first group, and maybe a span ID in the second.
	traceForms = []*regexp.Regexp{
		regexp.MustCompile(`^(?:0x)?([0-9a-f]{1,32})$`),
		regexp.MustCompile(`\b([0-9a-f]{32}|[0-9a-f]{16})-([0-9a-f]{16})\b`),                // traceparent, b3
		regexp.MustCompile(`\b([0-9a-f]{13,32}):([0-9a-f]{1,16}):[0-9a-f]+:[0-9a-f]+\b`),    // uber-trace-id
		regexp.MustCompile(`\b1-([0-9a-f]{8}-[0-9a-f]{24})\b(?:;parent=([0-9a-f]{16})\b)?`), // X-Amzn-Trace-Id
		regexp.MustCompile(`/traces?/([0-9a-f]{1,32})(?:[/?#]|$)`),                          // Clew, Jaeger, Zipkin
		regexp.MustCompile(`trace[-_. ]?id["']?\s*[=:]\s*["']?([0-9a-f]{13,32})\b`),         // logs, parameters
		regexp.MustCompile(`"query":\s*"\s*([0-9a-f]{13,32})\s*"`),                          // Grafana's Explore
	}
	spanForm = regexp.MustCompile(`(?:span(?:[-_. ]?id)?|uifind)["']?\s*[=:]\s*["']?([0-9a-f]{16})\b`)
	// pair is key=value, key: value, or a member of an object in JSON.
	pair = regexp.MustCompile(`(?s)^(?:"([^"]+)"\s*[=:]|([\pL_][\pL\pN_.\-/@ ]*?)\s*(?:=|:\s))\s*([^=].*)$`)
)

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
	id := r.readTrace(bare)
	m := pair.FindStringSubmatch(written)
	if m == nil {
		m = pair.FindStringSubmatch(bare)
	}
	if m == nil {
		if !r.Short {
			add(id)
		}
		add(bare)
		add(written)
		return r
	}
	key, value := m[1]+m[2], unwrap(m[3])
	r.Conditions = append(r.Conditions, traceql.Has{Key: &key, Value: value})
	add(id)
	add(bare)
	add(value) // logs and tickets have other words for a key than spans
	return r
}

// readTrace sets Trace, Span and Short, and returns the digits of the ID.
func (r *Readings) readTrace(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		text = plain
	}
	text = strings.ToLower(text)
	for _, form := range traceForms {
		m := form.FindStringSubmatch(text)
		if m == nil {
			continue
		}
		digits := strings.ReplaceAll(m[1], "-", "")
		fill(r.Trace[:], digits)
		r.Short = len(digits) < longID
		if len(m) > 2 {
			fill(r.Span[:], m[2])
		} else if m := spanForm.FindStringSubmatch(text); m != nil {
			fill(r.Span[:], m[1])
		}
		return digits
	}
	return ""
}

// fill writes hexadecimal digits into an ID, with zeros in front.
func fill(id []byte, digits string) {
	_, _ = hex.Decode(id, []byte(strings.Repeat("0", 2*len(id)-len(digits))+digits)) // the forms take nothing else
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
