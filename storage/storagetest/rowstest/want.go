package rowstest

import (
	"math"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// span is a span with its resource and scope, as pdata decodes them.
type span struct {
	resource ptrace.ResourceSpans
	scope    ptrace.ScopeSpans
	span     ptrace.Span
}

// spansOf returns the spans of a trace in block order, and the tree that trace.Linker builds from them.
func spansOf(t *trace.Trace) (spans []span, tree storage.Tree) {
	var own []span
	for _, rs := range trace.Decode(t).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, sp := range ss.Spans().All() {
				own = append(own, span{rs, ss, sp})
			}
		}
	}
	var link trace.Linker
	nodes := t.Nodes(nil)
	parents := link.Parents(nodes, t.Less)
	order, subtree := link.Preorder(nodes, parents, t.Less)
	place := make([]int, len(order))
	for k, i := range order {
		place[i] = k
		up := uint32(0)
		if parents[i] != trace.NoParent {
			up = uint32(k - place[parents[i]])
		}
		spans = append(spans, own[i])
		tree.Parent = append(tree.Parent, up)
	}
	tree.Subtree = slices.Clone(subtree)
	return spans, tree
}

func text(s string) storage.Value { return storage.Value{Type: storage.Text, Text: s} }
func number(n int64) storage.Value {
	return storage.Value{Type: storage.Int, Num: uint64(n)}
}
func id(b []byte) storage.Value { return storage.Value{Type: storage.Bytes, Text: string(b)} }

// valueOf converts an attribute value.
func valueOf(v pcommon.Value) (out storage.Value) {
	switch v.Type() {
	case pcommon.ValueTypeStr:
		return text(v.Str())
	case pcommon.ValueTypeBool:
		out.Type = storage.Bool
		if v.Bool() {
			out.Num = 1
		}
	case pcommon.ValueTypeInt:
		return number(v.Int())
	case pcommon.ValueTypeDouble:
		return storage.Value{Type: storage.Double, Num: math.Float64bits(v.Double())}
	case pcommon.ValueTypeBytes:
		return id(v.Bytes().AsRaw())
	case pcommon.ValueTypeSlice:
		out.Type = storage.List
		for _, e := range v.Slice().All() {
			out.List = append(out.List, valueOf(e))
		}
	case pcommon.ValueTypeMap:
		out.Type = storage.Map
		for _, e := range v.Map().All() {
			out.List = append(out.List, valueOf(e))
		}
	}
	return out
}

func attribute(m pcommon.Map, key string) (storage.Value, bool) {
	for k, v := range m.All() {
		if k == key {
			return valueOf(v), true
		}
	}
	return storage.Value{}, false
}

// took returns the duration of a span, or 0 if it ends before it starts.
func took(s ptrace.Span) int64 {
	return max(int64(s.EndTimestamp()-s.StartTimestamp()), 0)
}

// field returns a field of a span.
func (s *span) field(f storage.Field) (storage.Value, bool) {
	switch f.Of {
	case storage.OfStart:
		return number(int64(s.span.StartTimestamp())), true
	case storage.OfDuration:
		return number(took(s.span)), true
	case storage.OfName:
		return text(s.span.Name()), true
	case storage.OfService:
		return text(trace.ServiceName(s.resource.Resource().Attributes())), true
	case storage.OfKind:
		return number(int64(s.span.Kind())), true
	case storage.OfStatus:
		return number(int64(s.span.Status().Code())), true
	case storage.OfStatusMessage:
		return text(s.span.Status().Message()), s.span.Status().Message() != ""
	case storage.OfFlags:
		return number(int64(int32(s.span.Flags()))), true
	case storage.OfWeight:
		w, ok := weight.Lookup([]byte(s.span.TraceState().AsRaw()))
		return storage.Value{Type: storage.Double, Num: math.Float64bits(w)}, ok
	case storage.OfSpanID:
		b := s.span.SpanID()
		return id(b[:]), true
	case storage.OfParentID:
		b := trace.ParentOf(s.span)
		return id(b[:]), !b.IsZero()
	case storage.OfScopeName:
		return text(s.scope.Scope().Name()), s.scope.Scope().Name() != ""
	case storage.OfScopeVersion:
		return text(s.scope.Scope().Version()), s.scope.Scope().Version() != ""
	case storage.OfSpan:
		return attribute(s.span.Attributes(), f.Key)
	case storage.OfResource:
		return attribute(s.resource.Resource().Attributes(), f.Key)
	case storage.OfScope:
		return attribute(s.scope.Scope().Attributes(), f.Key)
	}
	list := s.list(f)
	return storage.Value{Type: storage.List, List: list}, len(list) > 0
}

// list returns one element per event or link, up to the last that has the field.
func (s *span) list(f storage.Field) (list []storage.Value) {
	there := 0
	add := func(v storage.Value, ok bool) {
		if list = append(list, v); ok {
			there = len(list)
		}
	}
	for _, e := range s.span.Events().All() {
		switch f.Of {
		case storage.OfEvent:
			add(attribute(e.Attributes(), f.Key))
		case storage.OfEventName:
			add(text(e.Name()), true)
		case storage.OfEventTime:
			add(number(int64(e.Timestamp()-s.span.StartTimestamp())), true)
		}
	}
	for _, l := range s.span.Links().All() {
		switch f.Of {
		case storage.OfLink:
			add(attribute(l.Attributes(), f.Key))
		case storage.OfLinkTrace:
			b := l.TraceID()
			add(id(b[:]), true)
		case storage.OfLinkSpan:
			b := l.SpanID()
			add(id(b[:]), true)
		}
	}
	return list[:there]
}

// attributes reports whether fields of a kind have keys.
func attributes(of storage.FieldOf) bool {
	switch of {
	case storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink:
		return true
	}
	return false
}

// fields returns every field that one of the traces has, and some that none has.
func fields(traces []*trace.Trace) (out []storage.Field) {
	for of := storage.OfStart; of <= storage.OfFlags; of++ {
		if attributes(of) {
			out = append(out, storage.Field{Of: of, Key: "no.such.key"})
		} else {
			out = append(out, storage.Field{Of: of})
		}
	}
	seen := map[storage.Field]bool{}
	add := func(of storage.FieldOf, m pcommon.Map) {
		for k := range m.All() {
			if f := (storage.Field{Of: of, Key: k}); !seen[f] {
				seen[f] = true
				out = append(out, f)
			}
		}
	}
	for _, t := range traces {
		spans, _ := spansOf(t)
		for i := range spans {
			s := &spans[i]
			add(storage.OfResource, s.resource.Resource().Attributes())
			add(storage.OfScope, s.scope.Scope().Attributes())
			add(storage.OfSpan, s.span.Attributes())
			for _, e := range s.span.Events().All() {
				add(storage.OfEvent, e.Attributes())
			}
			for _, l := range s.span.Links().All() {
				add(storage.OfLink, l.Attributes())
			}
		}
	}
	return out
}
