package limits

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// NoticeKinds lists the kinds of the notices about instrumentation.
var NoticeKinds = []string{
	"broken-context", "counted-twice", "hidden-failures", "missing-parent", "no-requests", "no-service-name", "no-usage", "no-version",
	"one-operation", "one-trace", "unforwarded-headers", "unnamed-database", "unnamed-graphql", "unnamed-queue", "untraced-caller",
}

// Dismissal is an entry of Metrics.DismissedNotices.
type Dismissal struct {
	Service, Operation Glob
	Kind               string
}

// Dismissals returns the entries of DismissedNotices.
func (m *Metrics) Dismissals() []Dismissal {
	entries, _ := parseEntries("", m.DismissedNotices, parseDismissal) // a Source returns only valid limits
	return entries
}

var errDismissalForm = errors.New(`want "SERVICE | OPERATION => KIND", such as "shop | * => hidden-failures"`)

func parseDismissal(text string) (Dismissal, error) {
	operation, kind, found := cutLast(text, "=>")
	d := Dismissal{Kind: strings.ToLower(strings.TrimSpace(kind))}
	d.Service, d.Operation = parseOperation(operation)
	switch {
	case !found || d.Service == "" || d.Operation == "":
		return Dismissal{}, errDismissalForm
	case !slices.Contains(NoticeKinds, d.Kind):
		return Dismissal{}, fmt.Errorf("there is no notice %.40q: want one of %s", d.Kind, strings.Join(NoticeKinds, ", "))
	}
	return d, nil
}
