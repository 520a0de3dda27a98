package deletions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/attrname"
	"github.com/clewtrace/clew/storage/redaction"
)

// parseAttribute is redaction.ParseAttribute for a new request. It also refuses a text that TraceQL reads as something
// else, or that looks like a slip, because the redaction would report success and remove nothing.
func parseAttribute(text string) (redaction.Attribute, error) {
	a, err := redaction.ParseAttribute(text)
	name := strings.TrimSpace(text)
	if err != nil || strings.HasSuffix(name, `"`) {
		return a, err
	}
	if name == a.Key { // it has neither a scope nor a dot
		first, _, hasDot := strings.Cut(strings.ToLower(name), ".")
		_, notBuiltIn := traceql.Parse("{} | select(" + name + ")")
		isBuiltIn := notBuiltIn == nil && first != traceql.ScopeTrace.String() // no span stores that scope, so trace.id is a key
		if hasDot && slices.Contains(attrname.Scopes, first) || isBuiltIn {
			return a, fmt.Errorf("attribute %.100q: this is a built-in field, or its scope is not in lower case; if it is a key, write .%.100[1]s", name)
		}
		name = "." + name
	}
	if _, _, err := attrname.Parse(name); err != nil {
		return a, fmt.Errorf("attribute %.100q: %w", text, err)
	}
	return a, nil
}
