package jaegerapi

import (
	"math"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// tagWriter receives tags one at a time. encoder implements it for JSON, and keyValues for protobuf.
type tagWriter interface {
	text(key, value string)
	boolean(key string, value bool)
	value(key string, value pcommon.Value)
}

// processTags writes the attributes of a resource, except service.name, which is the name of the process.
func processTags(to tagWriter, service string, attributes pcommon.Map, raw bool) {
	named := false
	for _, a := range attributesOf(attributes, raw) {
		if a.key == "service.name" && !named && a.value.Type() == pcommon.ValueTypeStr && a.value.Str() == service {
			named = true
			continue
		}
		to.value(a.key, a.value)
	}
}

// warningsAttribute holds the warnings of a span that was exported from Jaeger.
const warningsAttribute = "@jaeger@warnings"

// tags writes the attributes, and the fields that Jaeger shows as tags. A field with the same value as an
// attribute of its name is left out. It returns the stored warnings.
func (s *span) tags(to tagWriter, raw bool) (stored []string) {
	attributes := s.Attributes()
	field := func(key, value string) {
		if value == "" {
			return
		}
		if v, ok := attributes.Get(key); ok && v.Type() == pcommon.ValueTypeStr && v.Str() == value {
			return
		}
		to.text(key, value)
	}
	field("otel.scope.name", s.scope.Name())
	field("otel.scope.version", s.scope.Version())
	for _, a := range attributesOf(s.scope.Attributes(), raw) {
		if _, own := attributes.Get(a.key); !own {
			to.value(a.key, a.value)
		}
	}
	for _, a := range attributesOf(attributes, raw) {
		if a.key == warningsAttribute {
			stored = append(stored, textsOf(a.value)...)
			continue
		}
		to.value(a.key, a.value)
	}
	field("span.kind", kindName(int32(s.Kind())))
	switch s.Status().Code() {
	case ptrace.StatusCodeError:
		field("otel.status_code", "ERROR")
		if v, ok := attributes.Get("error"); !ok || v.Type() != pcommon.ValueTypeBool || !v.Bool() {
			to.boolean("error", true)
		}
	case ptrace.StatusCodeOk:
		field("otel.status_code", "OK")
	}
	field("otel.status_description", s.Status().Message())
	field("w3c.tracestate", s.TraceState().AsRaw())
	return stored
}

func textsOf(v pcommon.Value) []string {
	if v.Type() != pcommon.ValueTypeSlice {
		return []string{v.AsString()}
	}
	var out []string
	for _, x := range v.Slice().All() {
		out = append(out, x.AsString())
	}
	return out
}

func eventFields(to tagWriter, ev ptrace.SpanEvent, raw bool) {
	if name := ev.Name(); name != "" {
		if v, ok := ev.Attributes().Get("event"); !ok || v.AsString() != name {
			to.text("event", name)
		}
	}
	for _, a := range attributesOf(ev.Attributes(), raw) {
		to.value(a.key, a.value)
	}
}

type attribute struct {
	key   string
	value pcommon.Value
}

// attributesOf returns the entries of a map, sorted by key unless raw is set.
func attributesOf(m pcommon.Map, raw bool) []attribute {
	list := make([]attribute, 0, m.Len())
	for k, v := range m.All() {
		list = append(list, attribute{k, v})
	}
	if !raw {
		slices.SortStableFunc(list, func(a, b attribute) int { return strings.Compare(a.key, b.key) })
	}
	return list
}

// maxSafeInt is the largest integer that JavaScript holds exactly.
const maxSafeInt = 1<<53 - 1

func (e encoder) text(key, value string) {
	e.tag(key, "string")
	e.Str(value)
	e.EndObject()
}

func (e encoder) boolean(key string, value bool) {
	e.tag(key, "bool")
	e.Bool(value)
	e.EndObject()
}

// value writes an attribute as a tag. Arrays and maps become JSON text.
func (e encoder) value(key string, v pcommon.Value) {
	switch v.Type() {
	case pcommon.ValueTypeBool:
		e.tag(key, "bool")
		e.Bool(v.Bool())
	case pcommon.ValueTypeInt:
		e.tag(key, "int64")
		if n := v.Int(); n > maxSafeInt || n < -maxSafeInt {
			e.IntString(n)
		} else {
			e.Int(n)
		}
	case pcommon.ValueTypeDouble:
		if d := v.Double(); math.IsNaN(d) || math.IsInf(d, 0) { // JSON numbers cannot represent these
			e.tag(key, "string")
		} else {
			e.tag(key, "float64")
		}
		e.Float(v.Double())
	case pcommon.ValueTypeBytes:
		e.tag(key, "binary")
		e.Base64(v.Bytes().AsRaw())
	default:
		e.tag(key, "string")
		e.Str(v.AsString())
	}
	e.EndObject()
}

// tag writes the start of a tag. The caller writes the value and closes the object.
func (e encoder) tag(key, typ string) {
	e.Object()
	e.Key("key")
	e.Str(key)
	e.Key("type")
	e.Str(typ)
	e.Key("value")
}

// kindName returns Jaeger's name for an OTLP span kind, or "" if it has none.
func kindName(kind int32) string {
	switch kind {
	case 1:
		return "internal"
	case 2:
		return "server"
	case 3:
		return "client"
	case 4:
		return "producer"
	case 5:
		return "consumer"
	}
	return ""
}
