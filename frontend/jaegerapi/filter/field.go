package filter

import (
	"fmt"
	"strings"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// field is one of the fields that the data model defines, such as the duration of a span.
type field struct {
	*expression.Field
	of      func(*span) []value
	ql      traceql.Intrinsic // NotIntrinsic if TraceQL has no such field
	always  bool              // every span has it
	isBound bool
}

func (f *field) bound() bool            { return f.isBound }
func (f *field) values(s *span) []value { return f.of(s) }

func (f *field) fields() []*traceql.Field {
	if f.isService() {
		return []*traceql.Field{serviceName}
	}
	if f.ql == traceql.NotIntrinsic {
		return nil
	}
	return []*traceql.Field{{Intrinsic: f.ql}}
}

func (f *field) isService() bool {
	return f.Level == expression.LevelResource && f.Name == expression.ResourceFieldService
}

var serviceName = &traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}

// noService is true for spans without a service name, which are listed under trace.UnknownService.
var noService = &traceql.Unary{Op: traceql.OpNot, X: &traceql.Binary{Op: traceql.OpNotEqual, L: serviceName, R: literal(traceql.Value{Type: traceql.String})}}

func (f *field) fromSpan(op string, v value) (traceql.FieldExpr, bool) {
	if f.isService() && satisfies(op, value{kind: text, text: trace.UnknownService}, v) {
		return noService, true
	}
	return boolLiteral(false), true
}

func (f *field) exists() (traceql.FieldExpr, bool) {
	switch {
	case f.always:
		return boolLiteral(true), true
	case f.Level == expression.LevelEvent:
		return isSet(&traceql.Field{Intrinsic: traceql.EventName}), true
	case f.Level == expression.LevelLink:
		return isSet(&traceql.Field{Intrinsic: traceql.LinkSpanID}), true
	case f.ql == traceql.NotIntrinsic:
		return boolLiteral(true), false
	}
	return isSet(&traceql.Field{Intrinsic: f.ql}), true
}

// builtin returns a field by name, or an error for an unknown one.
func builtin(level, name string) (*field, error) {
	def, ok := expression.LookupField(expression.Level(level), name)
	if !ok {
		return nil, fmt.Errorf("field %.40q of level %.40q is not known: for an attribute of that name write attr in place of field", name, level)
	}
	f := builtinFields[level+"."+name]
	f.Field = &def
	return &f, nil
}

func one(v value) []value { return []value{v} }

func textOf(of func(*span) string) func(*span) []value {
	return func(s *span) []value { return one(value{kind: text, text: of(s)}) }
}

// optional is like textOf, but treats an empty string as missing.
func optional(of func(*span) string) func(*span) []value {
	return func(s *span) []value {
		if t := of(s); t != "" {
			return one(value{kind: text, text: t})
		}
		return nil
	}
}

func numberOf(k kind, of func(*span) int64) func(*span) []value {
	return func(s *span) []value { return one(value{kind: k, n: of(s)}) }
}

func eachEvent(of func(*span, ptrace.SpanEvent) value) func(*span) []value {
	return func(s *span) (out []value) {
		for _, e := range s.events() {
			out = append(out, of(s, e))
		}
		return out
	}
}

func eachLink(of func(ptrace.SpanLink) string) func(*span) []value {
	return func(s *span) (out []value) {
		for _, l := range s.links() {
			out = append(out, value{kind: text, text: of(l)})
		}
		return out
	}
}

// builtinFields maps "level.name" to a field.
var builtinFields = map[string]field{
	"span.traceID":      {of: textOf(func(s *span) string { return trace.ID(s.TraceID()).String() }), ql: traceql.TraceID, always: true},
	"span.spanID":       {of: textOf(func(s *span) string { return trace.SpanID(s.SpanID()).String() }), ql: traceql.SpanID, always: true},
	"span.parentSpanID": {of: optional(func(s *span) string { return pcommon.SpanID(trace.ParentOf(s.Span)).String() }), ql: traceql.SpanParentID},
	"span.traceState":   {of: optional(func(s *span) string { return s.TraceState().AsRaw() })},
	"span.name":         {of: textOf(func(s *span) string { return s.Name() }), ql: traceql.SpanName, always: true},
	"span.kind":         {of: textOf(func(s *span) string { return kindWord(s.Kind()) }), ql: traceql.SpanKind, always: true},
	"span.startTime":    {of: numberOf(instant, func(s *span) int64 { return int64(s.StartTimestamp()) }), always: true},
	"span.endTime":      {of: numberOf(instant, func(s *span) int64 { return int64(s.EndTimestamp()) }), always: true},
	"span.duration": {of: numberOf(duration, func(s *span) int64 { // 0 if the span ends before it starts
		return int64(max(s.EndTimestamp(), s.StartTimestamp()) - s.StartTimestamp())
	}), ql: traceql.SpanDuration, always: true},
	"span.status":        {of: textOf(func(s *span) string { return strings.ToLower(s.Status().Code().String()) }), ql: traceql.SpanStatus, always: true},
	"span.statusMessage": {of: optional(func(s *span) string { return s.Status().Message() }), ql: traceql.SpanStatusMessage},

	"resource.service":   {of: textOf(func(s *span) string { return s.service }), always: true},
	"resource.schemaURL": {of: optional(func(s *span) string { return s.resource.SchemaUrl() })},

	"scope.name":      {of: optional(func(s *span) string { return s.scope.Scope().Name() }), ql: traceql.InstrumentationName},
	"scope.version":   {of: optional(func(s *span) string { return s.scope.Scope().Version() }), ql: traceql.InstrumentationVersion},
	"scope.schemaURL": {of: optional(func(s *span) string { return s.scope.SchemaUrl() })},

	"event.name": {of: eachEvent(func(_ *span, e ptrace.SpanEvent) value { return value{kind: text, text: e.Name()} }), ql: traceql.EventName},
	"event.time": {of: eachEvent(func(_ *span, e ptrace.SpanEvent) value { return value{kind: instant, n: int64(e.Timestamp())} })},
	"event.timeSinceStart": {of: eachEvent(func(s *span, e ptrace.SpanEvent) value {
		return value{kind: duration, n: int64(e.Timestamp() - s.StartTimestamp())}
	}), ql: traceql.EventTimeSinceStart},

	"link.traceID":    {of: eachLink(func(l ptrace.SpanLink) string { return trace.ID(l.TraceID()).String() }), ql: traceql.LinkTraceID},
	"link.spanID":     {of: eachLink(func(l ptrace.SpanLink) string { return trace.SpanID(l.SpanID()).String() }), ql: traceql.LinkSpanID},
	"link.traceState": {of: eachLink(func(l ptrace.SpanLink) string { return l.TraceState().AsRaw() })},
}
