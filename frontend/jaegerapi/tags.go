package jaegerapi

import (
	"math"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// tagWriter receives tags one at a time. encoder implements it for JSON, and keyValues for protobuf.
type tagWriter interface {
	text(key, value string)
	boolean(key string, value bool)
	value(a *attribute)
}

// processTags writes the attributes of a resource, except service.name, which is the name of the process.
func processTags(to tagWriter, service string, list attributes) {
	named := false
	for i := range list {
		if a := &list[i]; a.key == "service.name" && !named && a.isText(service) {
			named = true
			continue
		}
		to.value(&list[i])
	}
}

// isText reports whether there is an attribute, and it is a given string.
func (a *attribute) isText(text string) bool {
	return a != nil && a.kind == pcommon.ValueTypeStr && a.text == text
}

// warningsAttribute holds the warnings of a span that was exported from Jaeger.
const warningsAttribute = "@jaeger@warnings"

// tags writes the attributes, and the fields that Jaeger shows as tags. A field with the same value as an
// attribute of its name is left out. It returns the stored warnings.
func (s *span) tags(to tagWriter) (stored []string) {
	field := func(key, value string) {
		if value != "" && !s.attributes.get(key).isText(value) {
			to.text(key, value)
		}
	}
	field("otel.scope.name", s.scope.name)
	field("otel.scope.version", s.scope.version)
	for i := range s.scope.attributes {
		if a := &s.scope.attributes[i]; s.attributes.get(a.key) == nil {
			to.value(a)
		}
	}
	for i := range s.attributes {
		a := &s.attributes[i]
		if a.key == warningsAttribute {
			stored = append(stored, textsOf(a)...)
			continue
		}
		to.value(a)
	}
	field("span.kind", kindName(s.Kind))
	switch ptrace.StatusCode(s.Status) {
	case ptrace.StatusCodeError:
		field("otel.status_code", "ERROR")
		if a := s.attributes.get("error"); a == nil || a.kind != pcommon.ValueTypeBool || a.bits == 0 {
			to.boolean("error", true)
		}
	case ptrace.StatusCodeOk:
		field("otel.status_code", "OK")
	}
	field("otel.status_description", s.statusReason)
	field("w3c.tracestate", s.traceState)
	return stored
}

func textsOf(a *attribute) []string {
	if a.kind != pcommon.ValueTypeSlice {
		return []string{a.asString()}
	}
	var out []string
	for _, x := range a.other.Slice().All() {
		out = append(out, x.AsString())
	}
	return out
}

func eventFields(to tagWriter, ev *event) {
	if a := ev.attributes.get("event"); ev.name != "" && (a == nil || a.asString() != ev.name) {
		to.text("event", ev.name)
	}
	for i := range ev.attributes {
		to.value(&ev.attributes[i])
	}
}

// maxSafeInt is the largest integer that JavaScript holds exactly.
const maxSafeInt = 1<<53 - 1

// The JSON between the key and the value of a tag, by type.
const (
	stringTag = `"type":"string","value":`
	boolTag   = `"type":"bool","value":`
	intTag    = `"type":"int64","value":`
	floatTag  = `"type":"float64","value":`
	binaryTag = `"type":"binary","value":`
)

func (e encoder) text(key, value string) {
	e.tag(key, stringTag)
	e.Str(value)
	e.EndObject()
}

func (e encoder) boolean(key string, value bool) {
	e.tag(key, boolTag)
	e.Bool(value)
	e.EndObject()
}

// value writes an attribute as a tag. Arrays and maps become JSON text.
func (e encoder) value(a *attribute) {
	switch a.kind {
	case pcommon.ValueTypeBool:
		e.tag(a.key, boolTag)
		e.Bool(a.bits != 0)
	case pcommon.ValueTypeInt:
		e.tag(a.key, intTag)
		if n := int64(a.bits); n > maxSafeInt || n < -maxSafeInt {
			e.IntString(n)
		} else {
			e.Int(n)
		}
	case pcommon.ValueTypeDouble:
		d := math.Float64frombits(a.bits)
		if math.IsNaN(d) || math.IsInf(d, 0) { // JSON numbers cannot represent these
			e.tag(a.key, stringTag)
		} else {
			e.tag(a.key, floatTag)
		}
		e.Float(d)
	case pcommon.ValueTypeBytes:
		e.tag(a.key, binaryTag)
		e.Base64(a.other.Bytes().AsRaw())
	default:
		e.tag(a.key, stringTag)
		e.Str(a.asString())
	}
	e.EndObject()
}

// tag writes the start of a tag. The caller writes the value and closes the object.
func (e encoder) tag(key, typ string) {
	e.Prefix(`{"key":`)
	e.Str(key)
	e.Prefix(typ)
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
