package breakdown

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// A mapper, such as an ORM, may give one name to the spans of all its queries. The statements below tell them apart.

// borrowStatements gives a span that only wraps statements the longest of them. The shorter ones are usually those around it,
// such as BEGIN. It also gives the children that run a prepared statement its text. The children must have had their turn.
func (t *spanTree) borrowStatements(s *span) {
	t.findStore(s)
	var longest, prepared *span
	for _, c := range s.children {
		child := &t.list[c]
		switch {
		case child.service != s.service:
			continue
		case child.isStage:
			if child.statement != "" {
				prepared = child
			}
			continue
		case child.statement == "" && prepared != nil && child.system != "" && child.system == prepared.system:
			child.borrow(prepared)
		}
		if child.statement != "" && (longest == nil || len(child.statement) > len(longest.statement)) {
			longest = child
		}
	}
	isRequest := s.kind == ptrace.SpanKindServer || s.kind == ptrace.SpanKindConsumer // its name says what it does
	if longest != nil && !s.isStage && !isRequest && !s.doesMore {
		s.borrow(longest)
	}
}

// findStore sets store and doesMore. Local steps, such as serializing a result, are a part of a mapper's work.
func (t *spanTree) findStore(s *span) {
	s.store, s.doesMore = "", false
	switch {
	case s.isStage:
		return
	case s.kind == ptrace.SpanKindClient && s.system != "": // whatever is below it serves this call
		s.store = s.system
		return
	}
	s.doesMore = s.statement == "" && (s.kind == ptrace.SpanKindClient && len(s.children) == 0 || s.kind == ptrace.SpanKindProducer)
	for _, c := range s.children {
		child := &t.list[c]
		s.store = cmp.Or(s.store, child.store)
		isOtherStore := child.store != "" && child.store != s.store && naming.SystemFamily(child.store) != naming.SystemFamily(s.store)
		s.doesMore = s.doesMore || child.doesMore || child.service != s.service || isOtherStore
	}
}

// setShapes sets the shapes of the siblings of one call path, which are in the order of time.
func (f *patternFinder) setShapes(calls []sibling) {
	isMapper := !slices.ContainsFunc(calls, func(c sibling) bool { return c.doesMore })
	var next *sibling // the next that has a borrowed statement
	for i := range slices.Backward(calls) {
		c := &calls[i]
		if c.borrows && c.system == "" && !isMapper { // a step of the program, which has only sent statements this time
			c.statement, c.collection, c.borrows = "", "", false
		}
		if c.failed && c.statement == "" && next != nil { // it has not got as far as its statement
			c.shape = next.shape
			continue
		}
		c.shape = f.shapes.of(c.statement) + shapeOf(c.collection)
		next = nil
		if c.borrows {
			next = c
		}
	}
}

func (s *span) borrow(from *span) {
	s.statement = from.statement
	s.collection = from.collection
	s.borrows = true
}

// sqlTarget matches the verb of a statement and its first table.
var sqlTarget = regexp.MustCompile(`(?is)^(?:(update)|(select|insert|delete)\b.*?\b(?:from|into))\s+([^\s(),;]+)`)

// summaryOf returns a short name for a statement, such as SELECT items.
func summaryOf(statement, collection string) string {
	statement = statements.Normalise(statement)
	if m := sqlTarget.FindStringSubmatch(statement); m != nil {
		return strings.ToUpper(m[1]+m[2]) + " " + m[3]
	}
	return strings.TrimSpace(collection + " " + statement)
}
