package filter

import (
	"slices"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
)

// span is a span with its scope and resource. Predicates are evaluated on it.
type span struct {
	ptrace.Span
	scope    ptrace.ScopeSpans
	resource ptrace.ResourceSpans
	service  string
	// boundEvent and boundLink are the element that `some` is testing. If nil, all elements are used.
	boundEvent *ptrace.SpanEvent
	boundLink  *ptrace.SpanLink
}

func (s *span) events() []ptrace.SpanEvent {
	if s.boundEvent != nil {
		return []ptrace.SpanEvent{*s.boundEvent}
	}
	return s.ownEvents()
}

func (s *span) ownEvents() []ptrace.SpanEvent {
	var out []ptrace.SpanEvent
	for _, e := range s.Events().All() {
		if _, isRecord := e.Attributes().Get(semconv.LogKind); !isRecord { // no search sees log records
			out = append(out, e)
		}
	}
	return out
}

func (s *span) links() []ptrace.SpanLink {
	if s.boundLink != nil {
		return []ptrace.SpanLink{*s.boundLink}
	}
	var out []ptrace.SpanLink
	for _, l := range s.Links().All() {
		out = append(out, l)
	}
	return out
}

// reference is the left side of a predicate: an attribute or a field. A span may have several values of it.
type reference interface {
	values(s *span) []value
	// fields returns the TraceQL fields that hold its values, or nil if there are none.
	fields() []*traceql.Field
	// fromSpan returns a TraceQL condition for `op v` on values that are derived from the span instead of
	// stored as attributes, such as error from the status. ok is false if there is no such condition.
	fromSpan(op string, v value) (e traceql.FieldExpr, ok bool)
	// exists returns a TraceQL condition for spans that have a value; exact is false if others satisfy it too.
	exists() (e traceql.FieldExpr, exact bool)
	// bound reports whether `some` has chosen the event or link that it reads.
	bound() bool
}

// attribute is an attribute by key. Without a level it is that of the span or of the resource.
type attribute struct {
	key     string
	level   expression.Level
	isBound bool
}

func (a *attribute) bound() bool { return a.isBound }

func (a *attribute) values(s *span) (out []value) {
	add := func(m pcommon.Map) {
		if v, ok := m.Get(a.key); ok {
			out = appendValues(out, v)
		}
	}
	switch a.level {
	case "", expression.LevelSpan:
		if add(s.Attributes()); a.level == "" {
			add(s.resource.Resource().Attributes())
		}
		if shown := shownTags[a.key]; shown != nil {
			if v := shown.of(s); v != "" {
				out = append(out, value{kind: text, text: v})
			}
		} else if a.key == "error" && s.Status().Code() == ptrace.StatusCodeError {
			out = append(out, boolValue(true))
		}
	case expression.LevelResource:
		add(s.resource.Resource().Attributes())
	case expression.LevelScope:
		add(s.scope.Scope().Attributes())
	case expression.LevelEvent:
		for _, e := range s.events() {
			add(e.Attributes())
		}
	case expression.LevelLink:
		for _, l := range s.links() {
			add(l.Attributes())
		}
	}
	return out
}

func (a *attribute) fields() []*traceql.Field {
	scopes := map[expression.Level][]traceql.Scope{
		"": {traceql.ScopeSpan, traceql.ScopeResource}, expression.LevelSpan: {traceql.ScopeSpan}, expression.LevelResource: {traceql.ScopeResource},
		expression.LevelScope: {traceql.ScopeInstrumentation}, expression.LevelEvent: {traceql.ScopeEvent}, expression.LevelLink: {traceql.ScopeLink},
	}
	var out []*traceql.Field
	for _, s := range scopes[a.level] {
		out = append(out, &traceql.Field{Scope: s, Name: a.key})
	}
	return out
}

// ofSpan reports whether the attribute also refers to the tags that Jaeger derives from span fields.
func (a *attribute) ofSpan() bool { return a.level == "" || a.level == expression.LevelSpan }

func (a *attribute) fromSpan(op string, v value) (traceql.FieldExpr, bool) {
	if !a.ofSpan() {
		return boolLiteral(false), true
	}
	if a.key == "error" {
		return compareStatus(traceql.OpEqual, 2, satisfies(op, boolValue(true), v)), true
	}
	shown := shownTags[a.key]
	if shown == nil {
		return boolLiteral(false), true
	}
	return shown.traceQL(op, v)
}

func (a *attribute) exists() (traceql.FieldExpr, bool) {
	e := anyOf(a.fields(), func(f *traceql.Field) traceql.FieldExpr { return isSet(f) })
	switch {
	case !a.ofSpan():
	case a.key == "error":
		return or(e, compareStatus(traceql.OpEqual, 2, true)), true
	case shownTags[a.key] != nil:
		return boolLiteral(true), false
	}
	return e, true
}

func compareStatus(op traceql.Op, code int64, asked bool) traceql.FieldExpr {
	if !asked {
		return boolLiteral(false)
	}
	return &traceql.Binary{Op: op, L: &traceql.Field{Intrinsic: traceql.SpanStatus}, R: literal(traceql.Value{Type: traceql.Status, N: code})}
}

// shownTag is a span field that Jaeger displays as a tag, so users search for it as a tag.
type shownTag struct {
	of func(*span) string // returns "" if the span has no value
	// field is the TraceQL intrinsic. If it is an enum, words holds its values.
	field traceql.Intrinsic
	words map[string]traceql.Value
}

var shownTags = map[string]*shownTag{
	"span.kind": {func(s *span) string {
		if s.Kind() == ptrace.SpanKindUnspecified {
			return ""
		}
		return kindWord(s.Kind())
	}, traceql.SpanKind, map[string]traceql.Value{"internal": kindValue(1), "server": kindValue(2), "client": kindValue(3), "producer": kindValue(4), "consumer": kindValue(5)}},
	"otel.status_code": {func(s *span) string {
		return map[ptrace.StatusCode]string{ptrace.StatusCodeOk: "OK", ptrace.StatusCodeError: "ERROR"}[s.Status().Code()]
	}, traceql.SpanStatus, map[string]traceql.Value{"OK": {Type: traceql.Status, N: 1}, "ERROR": {Type: traceql.Status, N: 2}}},
	"otel.status_description": {func(s *span) string { return s.Status().Message() }, traceql.SpanStatusMessage, nil},
	"otel.scope.name":         {func(s *span) string { return s.scope.Scope().Name() }, traceql.InstrumentationName, nil},
	"otel.scope.version":      {func(s *span) string { return s.scope.Scope().Version() }, traceql.InstrumentationVersion, nil},
	"otel.library.name":       {func(s *span) string { return s.scope.Scope().Name() }, traceql.InstrumentationName, nil},
	"otel.library.version":    {func(s *span) string { return s.scope.Scope().Version() }, traceql.InstrumentationVersion, nil},
	"w3c.tracestate":          {func(s *span) string { return s.TraceState().AsRaw() }, traceql.NotIntrinsic, nil},
}

func kindValue(n int64) traceql.Value { return traceql.Value{Type: traceql.Kind, N: n} }

// enumValues return the TraceQL value for the name of an enum value.
var enumValues = map[traceql.Intrinsic]func(word string) traceql.Value{
	traceql.SpanKind: func(word string) traceql.Value { return kindValue(int64(slices.Index(expression.SpanKinds(), word))) },
	traceql.SpanStatus: func(word string) traceql.Value {
		return traceql.Value{Type: traceql.Status, N: int64(slices.Index(expression.SpanStatuses(), word))}
	},
}

func kindWord(k ptrace.SpanKind) string {
	words := expression.SpanKinds()
	if k < 0 || int(k) >= len(words) {
		return words[0]
	}
	return words[k]
}

func (t *shownTag) traceQL(op string, v value) (traceql.FieldExpr, bool) {
	f := &traceql.Field{Intrinsic: t.field}
	switch {
	case t.words != nil:
		e := traceql.FieldExpr(boolLiteral(false))
		for word, is := range t.words {
			if satisfies(op, value{kind: text, text: word}, v) {
				e = or(e, &traceql.Binary{Op: traceql.OpEqual, L: f, R: literal(is)})
			}
		}
		return e, true
	case t.field == traceql.NotIntrinsic || v.kind != untyped && v.kind != text || !validText(v.text):
		return boolLiteral(true), false
	}
	return &traceql.Binary{Op: operators[op], L: f, R: literal(traceql.Value{Type: traceql.String, S: v.text})}, true
}
