package statements

import (
	"fmt"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Matcher returns a test for the calls of the statement with an ID, and the TraceQL fields that the test reads.
// TraceQL cannot select these calls, because it sees the texts with their values.
func Matcher(kind rollups.NodeKind, id string, rules *derived.Rules) (matches func(*spans.Span) bool, fields string) {
	is := func(s string, f form) bool { return fmt.Sprintf("%016x", idOf(s, f)) == id }
	return func(call *spans.Span) bool {
		normalised, f := sourceOf(kind, call).normalise(rules)
		found := is(normalised, f)
		if f == keyForm || f == pathForm { // see foldNames
			x := text{shown: shorten.Bytes(normalised, maxTextBytes), form: f}
			x.eachSegment(func(from, to int) { found = found || is(x.shown[:from]+"*"+x.shown[to:], f) })
		}
		return found
	}, "span:operation, " + textFields(kind)
}
