package errorkind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Cause is the root cause of an error that wraps others. Texts may have a Gap.
type Cause struct {
	Type    string `json:"type,omitempty"`
	Message string `json:"message,omitempty"`
	// More counts the further, different root causes of an aggregate exception.
	More int `json:"more,omitempty"`

	// kinds and messages identify all root causes: their types and places, and their messages.
	kinds, messages string
	// typeIs is the TraceQL condition for Type, and is is the condition for Type and Message.
	typeIs, is string
}

// maxCauses is how many different root causes of one error tell groups apart.
const maxCauses = 8

// root is one root cause.
type root struct {
	typ, message string
	place        Place
	*link
}

// origin returns where the error of a stack trace arose, and its root cause if it wraps one.
// The place is the root cause's innermost frame of the application. If it has none, the place
// is that of the nearest wrapper with one.
func (c chain) origin(field string) (Place, Cause) {
	var roots []root
	for _, l := range c {
		if !l.wraps && l.wrapper != nil {
			roots = append(roots, root{Clip(l.typ, MaxText), template(l.message), l.nearestFrame().place(field), l})
		}
	}
	if len(roots) == 0 {
		if len(c) == 0 {
			return Place{}, Cause{}
		}
		return c[len(c)-1].nearestFrame().place(field), Cause{}
	}
	roots = distinct(roots)
	at := roots[0].link
	for l := at; l.wrapper != nil; l = l.wrapper {
		if l.handled && l.wrapper.nearestFrame() != (frame{}) {
			at = l.wrapper // the handler itself may be what failed
		}
	}
	return at.nearestFrame().place(field), causeOf(roots, field)
}

// distinct sorts root causes and removes duplicates, because the order and the number of
// concurrent failures differ from one time to the next.
func distinct(roots []root) []root {
	compare := func(a, b root) int {
		return cmp.Or(strings.Compare(a.typ, b.typ), strings.Compare(a.message, b.message), strings.Compare(a.place.where, b.place.where))
	}
	slices.SortFunc(roots, compare)
	roots = slices.CompactFunc(roots, func(a, b root) bool { return compare(a, b) == 0 })
	return roots[:min(len(roots), maxCauses)]
}

// causeOf summarizes distinct root causes that were found in the given TraceQL field.
func causeOf(roots []root, field string) Cause {
	first := roots[0]
	c := Cause{Type: first.typ, Message: first.message, More: len(roots) - 1}
	var kinds []string
	for _, r := range roots {
		kinds = append(kinds, fmt.Sprintf("%q %q", r.typ, r.place.where))
		if r.message != "" {
			c.messages += fmt.Sprintf("%q %q", r.typ, r.message)
		}
	}
	slices.Sort(kinds)
	c.kinds = strings.Join(slices.Compact(kinds), " ")
	c.typeIs, c.is = contains(field, first.typ), contains(field, first.typ, first.message)
	if first.link != nil && first.typeLast {
		c.is = contains(field, first.message, first.typ)
	}
	return c
}

// contains returns a TraceQL condition that matches a field containing the texts in order.
func contains(field string, texts ...string) string {
	pattern := Gap + strings.Join(texts, Gap) + Gap
	for strings.Contains(pattern, Gap+Gap) {
		pattern = strings.ReplaceAll(pattern, Gap+Gap, Gap)
	}
	if pattern == Gap {
		return ""
	}
	return matches(field, pattern)
}

// causeInMessage returns the root cause that a message names in the part that its template
// leaves out. Go and Rust wrap errors by putting text in front of them, and so do many libraries.
func causeInMessage(typ, message, field string) Cause {
	first, rest, _ := strings.Cut(strings.TrimSpace(message), "\n")
	first = strings.TrimSpace(first)
	if strings.Contains(rest, "Caused by") || strings.Contains(rest, "[cause]") || strings.Contains(rest, "---> ") {
		quoted := readChain(message)
		quoted.useFirstFrames() // they are not shown, so a longer list of libraries need not change any ID
		if _, c := quoted.origin(field); c != (Cause{}) {
			return c
		}
	}
	var texts []string
	switch {
	case rest != "" && (goJoined[typ] || strings.HasSuffix(first, " occurred:")): // errors.Join, multierror
		for line := range strings.Lines(rest[:min(len(rest), maxScanned)]) {
			texts = append(texts, lastClause(strings.TrimLeft(line, " \t*")))
		}
	case len(first) > MaxText && strings.Contains(first, ": ") && isCut(first):
		texts = []string{lastClause(first)}
	}
	var roots []root
	for _, text := range texts {
		if text != "" {
			roots = append(roots, root{message: template(text)})
		}
	}
	if roots == nil {
		return Cause{}
	}
	return causeOf(distinct(roots), field)
}

// goJoined are the types of Go's errors that may have one cause on each line of their message.
var goJoined = setOf("*errors.joinError *fmt.wrapError *fmt.wrapErrors *multierror.Error")

// lastClause returns a line, or only its end if it is too long for a template: what follows the
// last colon, with what comes before if that is a mere number, as in "status: 503".
func lastClause(line string) string {
	line = strings.TrimSpace(line)
	if len(line) <= MaxText {
		return line
	}
	clauses := strings.Split(tail(line, maxScanned), ": ")
	n := len(clauses) - 1
	if n > 0 && template(clauses[n]) == Gap || n > 0 && len(clauses[n]) <= 3 {
		n--
	}
	return strings.Join(clauses[n:], ": ")
}
