package derived

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Rules and roles name operations, and a new pattern of the tenant renames some. Rollups have a span's name and its
// present operation, but not its attributes. So Renames makes up spans that have that name and that operation, and
// names them without the patterns:
//
//	span name, operation ─► attributes that explain the operation ─► the default rules ─► names

// Renames finds the other names of operations. The zero value finds none.
type Renames struct {
	present    *Rules
	byPatterns bool
	former     []formerOperation
}

// Renames finds the names that operations have without the tenant's patterns.
func (r *Rules) Renames() Renames {
	return Renames{present: r, byPatterns: len(r.orDefaults().patterns) > 0}
}

// IsEmpty reports whether no operation has another name.
func (n Renames) IsEmpty() bool { return !n.byPatterns && len(n.former) == 0 }

// OfAll returns the other names that all spans of an operation have.
func (n Renames) OfAll(operation string) []string { return n.OfSpans(operation, operation, nil) }

// OfSpans returns the other names of the spans that have a span name and an operation. A name that was made of a route
// which the operation no longer shows is found only if it is among spelled. It is found for all spans that fit the route.
func (n Renames) OfSpans(name, operation string, spelled []string) (names []string) {
	if n.IsEmpty() {
		return nil
	}
	w := n.present.rewriter()
	for _, former := range n.former {
		if w.wasNamed(former, name, operation, spelled) {
			names = append(names, former.name)
		}
	}
	if !n.byPatterns {
		return names
	}
	method, _ := cutMethod(operation)
	spans := []madeUpSpan{{httpMethod: method}}
	for _, former := range spelled {
		formerMethod, route := cutMethod(former)
		if w.mayHaveRoute(name, route) {
			spans = append(spans, madeUpSpan{httpMethod: cmp.Or(method, formerMethod), httpRoute: route})
		}
	}
	withoutPatterns := (*Rules)(nil).rewriter()
	for i := range spans {
		if !w.explain(&spans[i], name, operation) {
			continue
		}
		renamed := string(withoutPatterns.operation(name, spans[i].get))
		if renamed != operation && !slices.Contains(names, renamed) && w.replacesAll(renamed) {
			names = append(names, renamed)
		}
	}
	return names
}

// replacesAll reports whether the patterns replace the placeholders of an operation, or an operation without any.
// Otherwise they are how the tenant takes some spans out of it, and what is stored for it must not count those.
func (w *rewriter) replacesAll(operation string) bool {
	return slices.ContainsFunc(sampleIDs, func(id string) bool { return len(w.match(withID(operation, id))) > 0 })
}

// Suspects tells which operations may have had one of some names. It spares callers the span names of all others.
type Suspects struct {
	renames Renames
	// merged has the names by the operation that spans of such a name have now.
	merged map[string][]string
	// poor has the span names that attributes may replace, and routes the names that may have been made of a route.
	poor, routes []string
}

// Suspects returns the suspects for some names.
func (n Renames) Suspects(spelled []string) *Suspects {
	s := &Suspects{renames: n, merged: map[string][]string{}}
	w := n.present.rewriter()
	for _, former := range spelled {
		_, route := cutMethod(former)
		if w.broadRoute(route) != nil || isTemplate(route) && w.replacesAll(former) {
			s.routes = append(s.routes, former)
		}
		if IsPoorName(former) {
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
