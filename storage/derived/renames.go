package derived

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Rules, routes and roles name operations, and do not say by which generation. Rollups have a span's name and its
// present operation, but not its attributes. So Renames makes up spans that have that name and that operation, and
// has the other generations name them:
//
//	span name, operation ─► attributes that explain the operation ─► each generation, with and without patterns ─► names
//
// A new generation needs code here only if it drops an attribute other than the route, or reads a new kind of name.
// TestRenamesOfRandomSpans shows whether it does, once it has such spans.

// The oldest block formats by whose names something may have been written. Roles, and rules that count requests, came
// with format 6, but in a release whose upgrade holds the format at 5.
const (
	OldestFormatOfRules  = 3
	OldestFormatOfRoutes = 5
	OldestFormatOfRoles  = 5
)

// Renames finds the other names of operations: those of other generations, and those without the tenant's patterns.
// It also finds the former names of peers; the zero value finds none.
type Renames struct {
	present *Rules
	others  []rewriter
	peers   []peerRename
}

// Renames returns the renames between r and all generations from that of a block format on.
func (r *Rules) Renames(sinceFormat int) Renames {
	n := Renames{present: r}
	n.peers = slices.DeleteFunc(slices.Clone(peerRenames), func(p peerRename) bool { return p.format <= sinceFormat })
	if len(r.orDefaults().patterns) > 0 {
		n.others = []rewriter{{}}
	}
	return n
}

// OfAll returns the other names that all spans of an operation have, such as HOST:{id}/* for HOST:9080/*.
func (n Renames) OfAll(operation string) []string { return n.OfSpans(operation, operation, nil) }

// OfSpans returns the other names of the spans that have a span name and an operation. A name that was made of a route
// which the operation no longer shows is found only if it is among spelled. It is found for all spans that fit the route.
func (n Renames) OfSpans(name, operation string, spelled []string) (names []string) {
	w := n.present.rewriter()
	method, path := cutMethod(operation)
	spans := []madeUpSpan{{httpMethod: method}}
	if n.isNamedByDialect(name) && isPath(path) {
		names = append(names, string(w.rewrite(name))) // without the dialect, the span has no attribute that names it
	}
	for _, former := range spelled {
		formerMethod, route := cutMethod(former)
		if w.mayHaveRoute(name, route) {
			spans = append(spans, madeUpSpan{httpMethod: cmp.Or(method, formerMethod), httpRoute: route})
		}
	}
	for i := range spans {
		if !w.explain(&spans[i], name, operation) {
			continue
		}
		overrulesRoute := spans[i][httpRoute] != "" && len(w.match(name)) > 0
		for _, other := range n.others {
			renamed := string(other.operation(name, spans[i].get))
			if renamed == operation || slices.Contains(names, renamed) {
				continue
			}
			isByPattern := overrulesRoute || len(other.patterns) < len(w.patterns)
			if !isByPattern || w.replacesAll(renamed) {
				names = append(names, renamed)
			}
		}
	}
	return names
}

// replacesAll reports whether the patterns replace the placeholders of an operation, or an operation without any.
// Otherwise they are how the tenant takes some spans out of it, and what is stored for it must not count those.
func (w *rewriter) replacesAll(operation string) bool {
	return slices.ContainsFunc(sampleIDs, func(id string) bool { return len(w.match(withID(operation, id))) > 0 })
}

// MaySplit reports whether a span name is so poor that only some generations leave it as the operation.
func (n Renames) MaySplit(name string) bool {
	w := n.present.rewriter()
	class := w.classify(name)
	return class == execution || class == conventional || n.isNamedByDialect(name)
}

// isNamedByDialect reports whether a span name says nothing, and a dialect may find a route for it.
func (n Renames) isNamedByDialect(name string) bool {
	w := n.present.rewriter()
	return w.classify(name) == meaningless && slices.ContainsFunc(namingDialects, func(d namingDialect) bool { return d.MayApplyTo(name) })
}

// Split reports whether an operation looks like one of those into which a poor span name was divided, such as
// "query Cart" for graphql.execute. Other spans may always have had that operation.
func (n Renames) Split(name, operation string) bool {
	return n.MaySplit(name) && slices.Contains(n.OfSpans(name, operation, nil), name)
}

// SplitNames lists the usual span names for which Split can hold. Do not modify.
var SplitNames = []string{"graphql.execute", "graphql.execute_query", "graphql query", "graphql mutation", "graphql subscription"}

// Suspects tells which operations may have had one of some names. It spares callers the span names of all others.
type Suspects struct {
	renames Renames
	// merged has the names by the operation that spans of such a name have now.
	merged map[string][]string
	// poor has the names that generations improve in different ways, and routes those that may have been made of a route.
	poor, routes []string
}

// Suspects returns the suspects for some names, and for SplitNames.
func (n Renames) Suspects(spelled []string) *Suspects {
	s := &Suspects{renames: n, merged: map[string][]string{}, poor: slices.Clone(SplitNames)}
	w := n.present.rewriter()
	for _, former := range spelled {
		_, route := cutMethod(former)
		if w.broadRoute(route) != nil || isTemplate(route) && w.replacesAll(former) {
			s.routes = append(s.routes, former)
		}
		if n.MaySplit(former) {
			s.poor = append(s.poor, former)
		}
		for _, id := range sampleIDs {
			name := withID(former, id)
			operation := string(w.rewrite(name))
			s.merged[operation] = append(s.merged[operation], n.OfSpans(name, operation, nil)...)
		}
	}
	return s
}

// Of returns what Renames.OfSpans may return for the spans of an operation.
func (s *Suspects) Of(operation string) []string {
	names := slices.Clone(s.merged[operation])
	for _, name := range s.poor {
		names = append(names, s.renames.OfSpans(name, operation, nil)...)
	}
	if len(s.routes) == 0 {
		return names
	}
	names = append(names, s.renames.OfSpans(withID(operation, sampleIDs[0]), operation, s.routes)...)
	for i, route := range s.routes {
		method, _ := cutMethod(route)
		names = append(names, s.renames.OfSpans(method, operation, s.routes[i:i+1])...)
	}
	return names
}

var (
	sampleIDs         = []string{"47110", "550e8400-e29b-41d4-a716-446655440000", "507f1f77bcf86cd799439011"}
	placeholderInPath = regexp.MustCompile(`\{\w+\}|\B:\w+`)
)

// withID returns a span name that an operation with placeholders may have been made of.
func withID(operation, id string) string {
	return placeholderInPath.ReplaceAllLiteralString(operation, id)
}

// madeUpSpan has the attributes of a span.
type madeUpSpan [attributes]string

func (s *madeUpSpan) get(a attribute) string { return s[a] }

// mayHaveRoute reports whether a route may have replaced a span name.
func (w *rewriter) mayHaveRoute(name, route string) bool {
	broad := w.broadRoute(route)
	switch w.classify(name) {
	case meaningless, bareMethod:
		return broad != nil
	case rawPath:
		_, path := cutMethod(name)
		if broad != nil {
			_, _, fits := w.align(broad, path)
			return fits
		}
		return isTemplate(route) && w.isWholePathOf(route, path)
	}
	return false
}

func (w *rewriter) isWholePathOf(route, path string) bool {
	segments := appendSegments(nil, route, false)
	if len(segments) == 0 {
		return false
	}
	_, first, fits := w.align(segments, path)
	return fits && first == 0
}

// explain adds at most one attribute to a span, so that it has an operation. It reports whether that is possible.
func (w *rewriter) explain(s *madeUpSpan, name, operation string) bool {
	var missed [attributes]bool
	recording := func(a attribute) string {
		missed[a] = s[a] == ""
		return s[a]
	}
	if string(w.operation(name, recording)) == operation {
		return true
	}
	for a := range attributes {
		if !missed[a] {
			continue
		}
		for _, value := range a.valuesIn(operation) {
			s[a] = value
			if string(w.operation(name, s.get)) == operation {
				return true
			}
		}
		s[a] = ""
	}
	return false
}

var graphQLOperation = regexp.MustCompile(`^(?i:(?:query|mutation|subscription) )?\w+$`)

// valuesIn returns the values of the attribute that an operation may have been made of.
func (a attribute) valuesIn(operation string) []string {
	method, path := cutMethod(operation)
	isHTTP := method != "" || isPath(path)
	isOfHTTP := slices.Contains([]attribute{httpRoute, urlTemplate, urlPath, oldURLPath}, a)
	switch {
	case isHTTP != isOfHTTP:
		return nil
	case isHTTP:
		return []string{path}
	case a == graphqlName && !graphQLOperation.MatchString(operation):
		return nil
	}
	_, object, _ := strings.Cut(operation, " ")
	return []string{operation, object}
}
