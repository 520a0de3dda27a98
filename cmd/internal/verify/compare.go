package verify

import (
	"bytes"
	"fmt"
	"math"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxDifferences is the maximum number of differences that are reported per response.
const maxDifferences = 10

// differences collects the mismatches in a response.
type differences []string

func (d *differences) add(format string, args ...any) {
	if len(*d) < maxDifferences {
		*d = append(*d, fmt.Sprintf(format, args...))
	}
}

// placed is a span with the resource and the scope that it has in an answer.
type placed struct {
	resource *tracepb.ResourceSpans
	scope    *tracepb.ScopeSpans
	span     *tracepb.Span
}

func eachSpan(t *tracepb.TracesData, fn func(placed)) {
	for _, rs := range t.ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				fn(placed{&tracepb.ResourceSpans{Resource: rs.Resource, SchemaUrl: rs.SchemaUrl}, &tracepb.ScopeSpans{Scope: ss.Scope, SchemaUrl: ss.SchemaUrl}, s})
			}
		}
	}
}

// compareTraces compares the spans that were read with the spans that were written. It ignores how the
// server groups them.
func compareTraces(wrote, read *tracepb.TracesData) (d differences) {
	got := map[string]placed{}
	eachSpan(read, func(p placed) {
		if _, twice := got[string(p.span.SpanId)]; twice {
			d.add("span %x: it appears twice", p.span.SpanId)
		}
		got[string(p.span.SpanId)] = p
	})
	eachSpan(wrote, func(p placed) {
		id := string(p.span.SpanId)
		g, ok := got[id]
		if !ok {
			d.add("span %x (%s): it is missing", id, p.span.Name)
			return
		}
		delete(got, id)
		at := fmt.Sprintf("span %x", id)
		compare(&d, at+": resource", p.resource.ProtoReflect(), g.resource.ProtoReflect())
		compare(&d, at+": scope", p.scope.ProtoReflect(), g.scope.ProtoReflect())
		compare(&d, at, p.span.ProtoReflect(), g.span.ProtoReflect())
	})
	for id := range got {
		d.add("span %x: it was never written", id)
	}
	return d
}

// compare reports the fields that differ between two messages of the same type.
func compare(d *differences, at string, wrote, read protoreflect.Message) {
	if proto.Equal(wrote.Interface(), read.Interface()) {
		return
	}
	fields := wrote.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		at := at + "." + f.JSONName()
		w, r := wrote.Get(f), read.Get(f)
		switch {
		case f.IsList():
			if w.List().Len() != r.List().Len() {
				d.add("%s: wrote %d, read %d", at, w.List().Len(), r.List().Len())
				continue
			}
			for k := range w.List().Len() {
				compareValue(d, fmt.Sprintf("%s[%d]", at, k), f, w.List().Get(k), r.List().Get(k))
			}
		case f.Message() != nil && proto.Size(w.Message().Interface()) == 0 && proto.Size(r.Message().Interface()) == 0:
			// Tempo's API returns a status for every span, even if it was sent without one.
		case wrote.Has(f) != read.Has(f):
			d.add("%s: wrote %s, read %s", at, show(f, wrote), show(f, read))
		default:
			compareValue(d, at, f, w, r)
		}
	}
}

func compareValue(d *differences, at string, f protoreflect.FieldDescriptor, w, r protoreflect.Value) {
	if f.Message() != nil {
		compare(d, at, w.Message(), r.Message())
	} else if !equal(w, r) {
		d.add("%s: wrote %.200v, read %.200v", at, w, r)
	}
}

func equal(a, b protoreflect.Value) bool {
	switch x := a.Interface().(type) {
	case []byte:
		return bytes.Equal(x, b.Bytes())
	case float64:
		return math.Float64bits(x) == math.Float64bits(b.Float())
	}
	return a.Interface() == b.Interface()
}

func show(f protoreflect.FieldDescriptor, m protoreflect.Message) string {
	if !m.Has(f) {
		return "nothing"
	}
	return fmt.Sprintf("%.200v", m.Get(f))
}
