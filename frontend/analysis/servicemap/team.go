package servicemap

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/trace"
)

// Team is the services that run in some namespaces, each with all its spans. It is a filter and no access control:
// so that no problem is hidden by mistake, it also has the services that its directory lacks. A nil Team has all.
type Team struct {
	directory *Directory
	// list has a comma before and after each namespace. It is not split, because a service.namespace may have a comma.
	list string
}

// Team returns the team of some namespaces, which are separated by commas.
func (d *Directory) Team(namespaces string) *Team { return &Team{d, "," + namespaces + ","} }

// Owns reports whether a namespace is among those of a team, which must not be nil.
func (t *Team) Owns(namespace string) bool {
	return namespace != "" && strings.Contains(t.list, ","+namespace+",")
}

func (t *Team) runs(n *Node) bool { return slices.ContainsFunc(n.namespaces, t.Owns) }

// Has reports whether a service belongs to the team. qualifier, if not nil, is its service.namespace.
func (t *Team) Has(name string, qualifier *string) bool {
	if t == nil {
		return true
	}
	known := t.directory.find(name, qualifier)
	return len(known) == 0 || slices.ContainsFunc(known, t.runs)
}

// Names divides the sorted names in the directory of a team, which must not be nil.
func (t *Team) Names() (own, others []string) {
	for _, name := range slices.Sorted(maps.Keys(t.directory.byName)) {
		if t.Has(name, nil) {
			own = append(own, name)
		} else {
			others = append(others, name)
		}
	}
	return own, others
}

// Condition returns the TraceQL condition for the spans of the team's services and their sidecars, or "" for all.
func (t *Team) Condition() string {
	switch {
	case t == nil:
		return ""
	case t.directory.Partial:
		return "!(" + t.directory.condition(func(n *Node) bool { return !t.runs(n) }) + ")"
	}
	return t.directory.condition(t.runs)
}

// patternBytes keeps a regular expression well within the limit of TraceQL.
const patternBytes = 1000

// condition selects the spans of some services. Their names share patterns, which keeps the query short.
func (d *Directory) condition(wanted func(*Node) bool) string {
	var patterns, conditions []string
	add := func(s traffic.Service) {
		pattern := regexp.QuoteMeta(s.Name)
		last := len(patterns) - 1
		switch {
		case s.Ambiguous || s.Name == trace.UnknownService || !utf8.ValidString(pattern) || len(pattern) > patternBytes:
			conditions = append(conditions, s.Condition())
		case last >= 0 && len(patterns[last])+len(pattern) < patternBytes:
			patterns[last] += "|" + pattern
		default:
			patterns = append(patterns, pattern)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		for _, n := range d.byName[name] {
			if !wanted(n) {
				continue
			}
			add(traffic.Service{Name: name, Namespace: *n.ServiceNamespace, Ambiguous: len(d.byName[name]) > 1})
			for _, sidecar := range n.Sidecars {
				add(traffic.Service{Name: sidecar})
			}
		}
	}
	for _, pattern := range patterns {
		conditions = append(conditions, "resource.service.name =~ "+strconv.Quote(pattern))
	}
	return traffic.Or(conditions...)
}

// Within keeps the edges that have a service of a team at either end.
func (m *Map) Within(t *Team) {
	if t == nil {
		return
	}
	own := map[string]bool{}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		own[n.Name] = n.isService() && t.Has(n.service.Name, n.ServiceNamespace)
	}
	m.Edges = slices.DeleteFunc(m.Edges, func(e Edge) bool { return !own[e.From] && !own[e.To] })
	m.dropLoneNodes()
}
