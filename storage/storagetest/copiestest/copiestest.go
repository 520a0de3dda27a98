// Package copiestest merges the copies of spans by brute force, in pdata. It follows the words of docs/ingest.md, and
// shares no code with Clew.
//
// It is for generated spans. It knows no log records, counts of dropped items or schema URLs, and decides no tie between
// lists.
package copiestest

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// sent is one copy, alone in its request.
type sent struct {
	ptrace.Span
	resource pcommon.Map
	scope    pcommon.InstrumentationScope
	request  ptrace.Traces
}

func newSent() sent {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	ss := rs.ScopeSpans().AppendEmpty()
	return sent{ss.Spans().AppendEmpty(), rs.Resource().Attributes(), ss.Scope(), td}
}

func (c sent) otlp() []byte {
	b, _ := new(ptrace.ProtoMarshaler).MarshalTraces(c.request) // it writes to memory
	return b
}

// Merged returns the spans that count for some requests, each as OTLP by itself.
func Merged(t testing.TB, requests ...[]byte) (out [][]byte) {
	t.Helper()
	bySpan := map[string][]sent{}
	for _, b := range requests {
		td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, rs := range td.ResourceSpans().All() {
			for _, ss := range rs.ScopeSpans().All() {
				for _, s := range ss.Spans().All() {
					c := newSent()
					s.CopyTo(c.Span)
					ss.Scope().CopyTo(c.scope)
					rs.Resource().Attributes().CopyTo(c.resource)
					key := fmt.Sprint(s.TraceID(), s.SpanID(), int(s.Kind()), uint64(s.StartTimestamp()), " ", text(c.resource, "service.name"))
					bySpan[key] = append(bySpan[key], c)
				}
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(bySpan)) {
		out = append(out, merge(bySpan[key]).otlp())
	}
	return out
}

func text(m pcommon.Map, key string) string {
	if v, ok := m.Get(key); ok {
		return v.Str()
	}
	return ""
}

func merge(copies []sent) sent {
	first := copies[0]
	if !slices.ContainsFunc(copies[1:], func(c sent) bool { return !bytes.Equal(c.otlp(), first.otlp()) }) {
		return first
	}
	out := newSent()
	out.SetTraceID(first.TraceID())
	out.SetSpanID(first.SpanID())
	out.SetKind(first.Kind())
	out.SetStartTimestamp(first.StartTimestamp())
	out.SetEndTimestamp(decideNumber(copies, sent.EndTimestamp))
	out.SetFlags(decideNumber(copies, sent.Flags))
	out.SetName(decide(copies, sent.Name))
	out.TraceState().FromRaw(decide(copies, func(c sent) string { return c.TraceState().AsRaw() }))
	out.Status().SetCode(decideNumber(copies, func(c sent) ptrace.StatusCode { return c.Status().Code() }))
	out.Status().SetMessage(statusMessage(copies, out.Status().Code()))
	out.SetParentSpanID(winner(copies, func(c sent) string { return c.ParentSpanID().String() }).ParentSpanID())
	out.scope.SetName(decide(copies, func(c sent) string { return c.scope.Name() }))
	out.scope.SetVersion(decide(copies, func(c sent) string { return c.scope.Version() }))
	mergeAttributes(out, copies, sent.Attributes)
	mergeAttributes(out, copies, func(c sent) pcommon.Map { return c.resource })
	mergeAttributes(out, copies, func(c sent) pcommon.Map { return c.scope.Attributes() })
	mergeNamespaces(out, copies)
	for _, e := range union(copies, func(c sent) list[ptrace.SpanEvent] { return c.Events() }, eventText) {
		e.CopyTo(out.Events().AppendEmpty())
	}
	for _, l := range union(copies, func(c sent) list[ptrace.SpanLink] { return c.Links() }, linkText) {
		l.CopyTo(out.Links().AppendEmpty())
	}
	return out
}

// statusMessage returns the message of the copies with a code, without those that another code has overruled.
func statusMessage(copies []sent, code ptrace.StatusCode) string {
	codeOf := func(c sent) ptrace.StatusCode { return c.Status().Code() }
	return decide(copies, func(c sent) string {
		overrules := func(other sent) bool { return decideNumber([]sent{c, other}, codeOf) != code }
		if codeOf(c) != code || slices.ContainsFunc(copies, overrules) {
			return ""
		}
		return c.Status().Message()
	})
}

// winner returns the copy whose value counts: of those that have one, the last to end. Ties go to the longer value, and
// then to the greater one.
func winner(copies []sent, value func(sent) string) sent {
	end := func(c sent) pcommon.Timestamp { return max(c.EndTimestamp(), c.StartTimestamp()) }
	return slices.MaxFunc(copies, func(a, b sent) int {
		x, y := value(a), value(b)
		if x == "" || y == "" {
			return cmp.Compare(x, y)
		}
		return cmp.Or(cmp.Compare(end(a), end(b)), cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
	})
}

func decide(copies []sent, value func(sent) string) string { return value(winner(copies, value)) }

func decideNumber[N ~int32 | ~uint32 | ~uint64](copies []sent, value func(sent) N) N {
	return value(winner(copies, func(c sent) string {
		if value(c) == 0 {
			return ""
		}
		return fmt.Sprint(uint64(value(c)))
	}))
}

func mergeAttributes(out sent, copies []sent, of func(sent) pcommon.Map) {
	for _, c := range copies {
		for key := range of(c).All() {
			best, _ := of(winner(copies, func(c sent) string { return valueText(of(c).Get(key)) })).Get(key)
			best.CopyTo(of(out).PutEmpty(key))
			inner := func(c sent) pcommon.Map {
				v, _ := of(c).Get(key)
				return v.Map()
			}
			withMap := slices.DeleteFunc(slices.Clone(copies), func(c sent) bool {
				v, ok := of(c).Get(key)
				return !ok || v.Type() != pcommon.ValueTypeMap
			})
			if len(withMap) > 0 {
				of(out).PutEmptyMap(key)
				mergeAttributes(out, withMap, inner)
			}
		}
	}
}

// valueText is what winner compares of an attribute. A number or a bool is as long as a text of four bytes.
func valueText(v pcommon.Value, ok bool) string {
	if !ok {
		return ""
	}
	var bits uint64
	switch v.Type() {
	case pcommon.ValueTypeStr:
		return "a...." + v.Str()
	case pcommon.ValueTypeBool:
		if v.Bool() {
			bits = 1
		}
		return string(binary.BigEndian.AppendUint64([]byte("b"), bits))
	case pcommon.ValueTypeInt:
		return string(binary.BigEndian.AppendUint64([]byte("c"), uint64(v.Int())))
	case pcommon.ValueTypeDouble:
		return string(binary.BigEndian.AppendUint64([]byte("d"), math.Float64bits(v.Double())))
	}
	return "e" + v.AsString()
}

// mergeNamespaces lists the namespaces of copies that disagree.
func mergeNamespaces(out sent, copies []sent) {
	const key = "k8s.namespace.name"
	names := map[string]bool{}
	for _, c := range copies {
		names[text(c.resource, key)] = true
	}
	if len(names) == 1 {
		return
	}
	delete(names, "")
	all := out.resource.PutEmptySlice(key)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all.AppendEmpty().SetStr(name)
	}
}

// list is the events or the links of a span.
type list[T any] interface {
	Len() int
	At(i int) T
}

// union returns the items of all copies, each as often as one copy has it, in the order of their texts.
func union[T any](copies []sent, of func(sent) list[T], textOf func(T) string) (out []T) {
	most := map[string][]T{}
	for _, c := range copies {
		own := map[string][]T{}
		for i := range of(c).Len() {
			item := of(c).At(i)
			key := textOf(item)
			if own[key] = append(own[key], item); len(own[key]) > len(most[key]) {
				most[key] = own[key]
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(most)) {
		out = append(out, most[key]...)
	}
	return out
}

func eventText(e ptrace.SpanEvent) string {
	return fmt.Sprintf("%020d %q %v", uint64(e.Timestamp()), e.Name(), e.Attributes().AsRaw())
}

func linkText(l ptrace.SpanLink) string {
	return fmt.Sprint(l.TraceID(), l.SpanID(), l.Attributes().AsRaw())
}
