package jaegerapi

import (
	"math"
	"slices"
	"unsafe"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// Nearly all spans, scopes and resources are plain: they have only fields that OTLP knows, each once unless it
// is repeated, no links, and only strings, numbers and Booleans as values. These are read in place, without
// allocations. Package trace decodes all others, and thereby decides what odd bytes mean.

// attribute is a key and its value.
type attribute struct {
	key   string
	kind  pcommon.ValueType
	text  string        // a string
	bits  uint64        // a Boolean, an integer or a double
	other pcommon.Value // all other kinds
}

// asString is spans.AsString.
func (a *attribute) asString() string {
	switch a.kind {
	case pcommon.ValueTypeStr:
		return a.text
	case pcommon.ValueTypeBool:
		return pcommon.NewValueBool(a.bits != 0).AsString()
	case pcommon.ValueTypeInt:
		return pcommon.NewValueInt(int64(a.bits)).AsString()
	case pcommon.ValueTypeDouble:
		return pcommon.NewValueDouble(math.Float64frombits(a.bits)).AsString()
	}
	return spans.AsString(a.other)
}

// attributes may have a key more than once.
type attributes []attribute

// get returns the first attribute with a key, or nil.
func (list attributes) get(key string) *attribute {
	for i := range list {
		if list[i].key == key {
			return &list[i]
		}
	}
	return nil
}

func attributesOf(m pcommon.Map) attributes {
	list := make(attributes, 0, m.Len())
	for k, v := range m.All() {
		a := attribute{key: k, kind: v.Type()}
		switch a.kind {
		case pcommon.ValueTypeStr:
			a.text = v.Str()
		case pcommon.ValueTypeBool:
			if v.Bool() {
				a.bits = 1
			}
		case pcommon.ValueTypeInt:
			a.bits = uint64(v.Int())
		case pcommon.ValueTypeDouble:
			a.bits = math.Float64bits(v.Double())
		default:
			a.other = v
		}
		list = append(list, a)
	}
	return list
}

// scope is a decoded instrumentation scope.
type scope struct {
	name, version string
	attributes    attributes
}

type event struct {
	time       uint64
	name       string
	attributes attributes
}

// span is a decoded span. Its strings may alias the trace, which never changes.
type span struct {
	*trace.Span
	index                          int // in the trace
	scope                          *scope
	name, traceState, statusReason string
	flags                          uint32
	attributes                     attributes
	events                         []event
	links                          []ptrace.SpanLink
}

// decode fills s from t.Spans[s.index].
func (s *span) decode(t *trace.Trace) {
	for _, from := range trace.DecodeSpans(t, []int32{int32(s.index)}) {
		s.name, s.traceState, s.statusReason, s.flags = from.Name(), from.TraceState().AsRaw(), from.Status().Message(), from.Flags()
		s.attributes, s.events = attributesOf(from.Attributes()), s.events[:0]
		for _, ev := range from.Events().All() {
			s.events = append(s.events, event{uint64(ev.Timestamp()), ev.Name(), attributesOf(ev.Attributes())})
		}
		for _, l := range from.Links().All() {
			s.links = append(s.links, l)
		}
	}
}

// readPlain is decode for a plain span, and reports whether it is one.
func (s *span) readPlain() bool {
	return eachPlain(s.Raw, " LLLLLVFFRVRV VLW", func(f trace.Field) bool {
		switch f.Num {
		case 1:
			return len(f.Data) == len(trace.ID{})
		case 3:
			s.traceState = inPlace(f.Data)
		case 5:
			s.name = inPlace(f.Data)
		case 9:
			return s.attributes.addPlain(f.Data)
		case 11:
			return s.addPlainEvent(f.Data)
		case 15:
			return eachPlain(f.Data, "  LV", func(f trace.Field) bool {
				if f.Num == 2 {
					s.statusReason = inPlace(f.Data)
				}
				return true
			})
		case 16:
			s.flags = uint32(f.Val)
		}
		return true
	})
}

func (s *span) addPlainEvent(b []byte) bool {
	s.events = slices.Grow(s.events, 1)[:len(s.events)+1]
	ev := &s.events[len(s.events)-1]
	*ev = event{attributes: ev.attributes[:0]}
	return eachPlain(b, " FLRV", func(f trace.Field) bool {
		switch f.Num {
		case 1:
			ev.time = f.Val
		case 2:
			ev.name = inPlace(f.Data)
		case 3:
			return ev.attributes.addPlain(f.Data)
		}
		return true
	})
}

// addPlain appends a KeyValue, and reports whether it is plain.
func (list *attributes) addPlain(b []byte) bool {
	var a attribute
	values := 0
	plain := eachPlain(b, " LL", func(f trace.Field) bool {
		if f.Num == 1 {
			a.key = inPlace(f.Data)
			return true
		}
		return eachPlain(f.Data, " LVVF", func(f trace.Field) bool {
			a.kind, a.text, a.bits = plainKinds[f.Num], inPlace(f.Data), f.Val
			values++
			return true
		})
	})
	*list = append(*list, a)
	return plain && values == 1
}

// plainKinds has the kinds of values by their fields in an AnyValue.
var plainKinds = [...]pcommon.ValueType{1: pcommon.ValueTypeStr, 2: pcommon.ValueTypeBool, 3: pcommon.ValueTypeInt, 4: pcommon.ValueTypeDouble}

// decodeResource returns the attributes of t.Resources[r].
func decodeResource(t *trace.Trace, r int) attributes {
	list := make(attributes, 0, 16)
	plain := eachPlain(t.Resources[r].Raw, " L L", func(f trace.Field) bool {
		return f.Num != 1 || eachPlain(f.Data, " RV", func(f trace.Field) bool { return f.Num != 1 || list.addPlain(f.Data) })
	})
	if !plain {
		return attributesOf(trace.DecodeResource(t, r).Resource().Attributes())
	}
	return list
}

// decodeScope decodes t.Scopes[i].
func decodeScope(t *trace.Trace, i int) (s scope) {
	plain := eachPlain(t.Scopes[i].Raw, " L L", func(f trace.Field) bool {
		return f.Num != 1 || eachPlain(f.Data, " LLRV", func(f trace.Field) bool {
			switch f.Num {
			case 1:
				s.name = inPlace(f.Data)
			case 2:
				s.version = inPlace(f.Data)
			}
			return f.Num != 3 || s.attributes.addPlain(f.Data)
		})
	})
	if !plain {
		from := trace.DecodeScope(t, i).Scope()
		return scope{from.Name(), from.Version(), attributesOf(from.Attributes())}
	}
	return s
}

// eachPlain calls read with each field of a message. It reports whether all calls returned true, and all fields
// are as form says. form has a letter for each field number: V for a varint, F for 64 bits, W for 32 bits, L for
// bytes with a length, R for those that may repeat, and a space if there must be no such field.
func eachPlain(b []byte, form string, read func(trace.Field) bool) bool {
	seen := uint32(0)
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 || int(f.Num) >= len(form) {
			return false
		}
		repeats := form[f.Num] == 'R' && f.Wire == 2
		if !repeats && (form[f.Num] != "VFL--W"[f.Wire] || seen>>f.Num&1 != 0) || !read(f) {
			return false
		}
		seen, i = seen|1<<f.Num, next
	}
	return true
}

func inPlace(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
