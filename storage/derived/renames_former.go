package derived

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/rollups/naming"
)

// This file has all that Clew knows of the names that releases before 0.6.0 gave operations and peers. Stored rules are
// migrated by it, and the operator is told of such names in files. Some show in their text, and others only beside the
// present operations.

// FormerName says what has become of a name whose text shows that an earlier release gave it.
type FormerName struct {
	// IsSpanName is set for an operation that was the name of its spans, which still selects exactly those.
	IsSpanName bool
	// Pattern is a regular expression for the present names, Wildcard says the same with * as far as that is possible,
	// and Sample is one of them. They are empty if those names have no shape.
	Pattern, Wildcard, Sample string
}

const samplePort = "9080"

// FormerOperation returns the zero value unless a name is a former one.
func FormerOperation(name string) FormerName {
	switch {
	case isUnnamedExecution(name):
		return FormerName{true, regexp.QuoteMeta(name) + `|(query|mutation|subscription) \w+`, "query *", "query Cart"}
	case isConventional(name):
		return FormerName{IsSpanName: true}
	}
	parts := strings.Split(name, idText)
	for i := 1; i < len(parts); i++ {
		before, after := strings.Join(parts[:i], idText), strings.Join(parts[i:], idText)
		if isPort(before, samplePort, after) {
			return FormerName{false, regexp.QuoteMeta(before) + "[0-9]+" + regexp.QuoteMeta(after), before + "*" + after, before + samplePort + after}
		}
	}
	return FormerName{}
}

var generatedQueue = regexp.MustCompile(`^(?:` + naming.GeneratedPattern + `)$`)

// FormerPeer is FormerOperation for a node of the service graph. A local address stood for all its ports and databases,
// and each generated queue was a node.
func FormerPeer(name string) FormerName {
	switch {
	case naming.IsLocal(name):
		databases := "(" + strings.Join(slices.Sorted(maps.Keys(naming.DefaultPorts)), "|") + ")(:[0-9]+)?/.+"
		return FormerName{false, regexp.QuoteMeta(name) + "(:[0-9]+)?|" + databases, name + ":*", name + ":" + samplePort}
	case generatedQueue.MatchString(name) && name != naming.Generated:
		return FormerName{false, "(.+ )?" + regexp.QuoteMeta(naming.Generated), "*" + naming.Generated, "rabbitmq " + naming.Generated}
	}
	return FormerName{}
}

// IsPoorName reports whether a span name was the operation of its spans, although their attributes may now give them
// a better one.
func IsPoorName(name string) bool {
	w := (*Rules)(nil).rewriter()
	class := w.classify(name)
	return class == execution || class == conventional || class == meaningless && name != ""
}

// formerOperation is a name that spans may have had.
type formerOperation struct {
	name            string
	isPoor, isBroad bool
	withPort        *regexp.Regexp // may be nil
}

// FormerRenames is Renames without the patterns, but WithFormer.
func (r *Rules) FormerRenames(names []string) Renames { return Renames{present: r}.WithFormer(names) }

// WithFormer returns renames that also find which of some names earlier releases gave an operation.
func (n Renames) WithFormer(names []string) Renames {
	w := n.present.rewriter()
	n.former = nil
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		_, route := cutMethod(name)
		f := formerOperation{name: name, isPoor: IsPoorName(name), isBroad: w.broadRoute(route) != nil}
		if pattern := FormerOperation(name).Pattern; pattern != "" && !f.isPoor {
			f.withPort, _ = regexp.Compile("^" + pattern + "$") // nil for a name that is no UTF-8
		}
		if f.isPoor || f.isBroad || strings.Contains(name, idText) {
			n.former = append(n.former, f)
		}
	}
	return n
}

// wasNamed reports whether the spans with a name and an operation had a former name. spelled is as for Renames.OfSpans.
func (w *rewriter) wasNamed(f formerOperation, name, operation string, spelled []string) bool {
	method, path := cutMethod(operation)
	formerMethod, route := cutMethod(f.name)
	switch {
	case f.name == operation:
		return false
	case f.isPoor:
		isReplaceable := isPath(path) || w.classify(name) != meaningless
		return name == f.name && isReplaceable && w.explain(&madeUpSpan{httpMethod: method}, name, operation)
	case f.withPort != nil && f.withPort.MatchString(operation):
		return true
	case f.isBroad:
		isOfMethod := method == "" || method == formerMethod
		saidLessThanPath := w.classify(name) == rawPath && strings.Trim(route, "/*") == ""
		return isOfMethod && !saidLessThanPath && slices.Contains(spelled, f.name) && w.mayHaveRoute(name, route) &&
			w.explain(&madeUpSpan{httpMethod: cmp.Or(method, formerMethod), httpRoute: route}, name, operation)
	}
	// Attributes may declare a number in an operation a constant, as in GET /errors/404.
	return len(w.match(operation)) == 0 && string(w.rewrite(operation)) == f.name
}
