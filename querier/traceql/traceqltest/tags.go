package traceqltest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// TagValues answers a request without a limit.
func (d *Data) TagValues(r *traceql.TagValuesRequest) *traceql.TagValuesAnswer {
	a := &traceql.TagValuesAnswer{}
	fields := []*traceql.Field{r.Field}
	if r.Field.Intrinsic == traceql.NotIntrinsic && r.Field.Scope == traceql.ScopeNone {
		fields = []*traceql.Field{{Scope: traceql.ScopeSpan, Name: r.Field.Name}, {Scope: traceql.ScopeResource, Name: r.Field.Name}}
		if r.Everywhere {
			for _, s := range []traceql.Scope{traceql.ScopeEvent, traceql.ScopeLink, traceql.ScopeInstrumentation} {
				fields = append(fields, &traceql.Field{Scope: s, Name: r.Field.Name})
			}
		}
	}
	seen := map[string]bool{}
	for _, s := range d.chosen(r.Filter, r.Start, r.End) {
		for _, f := range fields {
			for _, v := range elements(s.field(f)) {
				if !seen[keyOf(v)] {
					seen[keyOf(v)] = true
					a.Values = append(a.Values, v)
				}
			}
		}
	}
	slices.SortFunc(a.Values, compareValues)
	return a
}

// TagNames answers a request without a limit.
func (d *Data) TagNames(r *traceql.TagNamesRequest) *traceql.TagNamesAnswer {
	names := map[traceql.Scope]map[string]bool{}
	add := func(scope traceql.Scope, attributes map[string]traceql.Value) {
		if names[scope] == nil {
			names[scope] = map[string]bool{}
		}
		for key := range attributes {
			names[scope][key] = true
		}
	}
	for _, s := range d.chosen(r.Filter, r.Start, r.End) {
		for scope, attributes := range s.attributes {
			add(scope, attributes)
		}
		for _, e := range s.events {
			add(traceql.ScopeEvent, e.attributes)
		}
		for _, l := range s.links {
			add(traceql.ScopeLink, l.attributes)
		}
	}
	a := &traceql.TagNamesAnswer{}
	for scope := traceql.ScopeSpan; scope <= traceql.ScopeInstrumentation; scope++ {
		if len(names[scope]) > 0 && (r.Scope == traceql.ScopeNone || r.Scope == scope) {
			a.Scopes = append(a.Scopes, traceql.ScopeNames{Scope: scope, Names: slices.Sorted(maps.Keys(names[scope]))})
		}
	}
	return a
}

// chosen returns the spans that match a filter and start in the time range.
func (d *Data) chosen(f *traceql.Filter, start, end uint64) (out []*span) {
	for _, t := range d.traces {
		for _, s := range t.spans {
			if s.start >= start && (end == 0 || s.start < end) && (f == nil || holds(eval(f.Expr, s))) {
				out = append(out, s)
			}
		}
	}
	return out
}

// RandomTags returns a tag values request and a tag names request over the same spans.
func RandomTags(rng *rand.Rand) (*traceql.TagValuesRequest, *traceql.TagNamesRequest) {
	v := &traceql.TagValuesRequest{Field: parse("{} | select(" + pick(rng, "."+pick(rng, keys...), "span."+pick(rng, keys...), "resource.service.name", "resource.k8s.namespace.name",
		"event.a", "link.a", "instrumentation.a", "name", "status", "kind", "rootName", "rootServiceName", "statusMessage", "event:name", "instrumentation:name") + ")").Pipeline.Stages[1].(*traceql.Select).Fields[0]}
	if !oneIn(rng, 3) {
		v.Filter = parse("{ " + conditionText(rng, 1) + " }").Pipeline.Stages[0].(*traceql.Filter)
	}
	v.Everywhere = oneIn(rng, 2)
	v.Start, v.End = randomTimes(rng)
	return v, &traceql.TagNamesRequest{Scope: traceql.Scope(rng.IntN(6)), Filter: v.Filter, Start: v.Start, End: v.End}
}

// diffValues describes how the values of two answers differ.
func diffValues(got, want *traceql.TagValuesAnswer) string {
	if slices.EqualFunc(got.Values, want.Values, equal) {
		return ""
	}
	return fmt.Sprintf("got values %v, want %v", got.Values, want.Values)
}

// diffNames describes how the names of two answers differ. If more is set, got may have extra names, as a
// request without a filter allows.
func diffNames(got, want *traceql.TagNamesAnswer, more bool) string {
	text := func(a *traceql.TagNamesAnswer) (names []string) {
		for _, s := range a.Scopes {
			for _, n := range s.Names {
				names = append(names, s.Scope.String()+"."+n)
			}
		}
		return names
	}
	g, w := text(got), text(want)
	if more {
		g = slices.DeleteFunc(g, func(n string) bool { return !slices.Contains(w, n) })
	}
	if slices.Equal(g, w) {
		return ""
	}
	return fmt.Sprintf("got names %s, want %s", strings.Join(g, " "), strings.Join(w, " "))
}
