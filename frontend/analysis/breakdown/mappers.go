package breakdown

import (
	"regexp"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/statements"
)

// A mapper, such as an ORM, may give one name to the spans of all its queries. The statements below tell them apart.

// borrowStatements gives a span the longest statement that its service sends within it. The shorter ones are usually
// those around it, such as BEGIN. It also gives the children that run a prepared statement its text. The children must
// have had their turn.
func (t *spanTree) borrowStatements(s *span) {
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
	if longest != nil && !s.isStage && !isRequest {
		s.borrow(longest)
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
