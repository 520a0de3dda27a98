package jaegerapi

import (
	"cmp"
	"iter"
	"slices"
	"strconv"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/trace"
)

// trace writes a whole trace in the format that Jaeger's UI, Kiali and Grafana read. Unless raw is set, it
// applies Jaeger's adjustments: a SERVER span that shares its ID with a CLIENT span gets a new ID, links
// without a trace ID are removed, attributes are sorted, and warnings are added. Timestamps are never
// changed. notes are warnings about the whole trace; empty ones are omitted.
func (e encoder) trace(t *trace.Trace, raw bool, notes ...string) {
	resources := decodeResources(t)
	var warn *warnings
	if !raw {
		t = t.Unshare()
		warn = newWarnings(t, resources)
	}
	id := t.ID.String()
	e.Object()
	e.Key("traceID")
	e.Str(id)
	e.Key("spans")
	e.Array()
	process := make([]int, len(t.Resources)) // each resource's process number; 0 if not assigned yet
	var numbered []int
	for s := range byStart(t) {
		r := int(t.Scopes[t.Spans[s.index].Scope].Resource)
		if process[r] == 0 {
			numbered = append(numbered, r)
			process[r] = len(numbered)
		}
		e.span(s, id, process[r], warn)
	}
	e.EndArray()
	e.Key("processes")
	e.Object()
	for k, r := range numbered {
		e.Key("p" + strconv.Itoa(k+1))
		e.process(t.Resources[r].Service, resources[r], raw)
	}
	e.EndObject()
	e.Key("warnings")
	e.warnings(notes...)
	e.EndObject()
}

// span is a decoded span and its index in the trace.
type span struct {
	ptrace.Span
	scope pcommon.InstrumentationScope
	index int
}

// decodeResources returns the attributes of the resources of a trace.
func decodeResources(t *trace.Trace) []pcommon.Map {
	out := make([]pcommon.Map, len(t.Resources))
	for r := range out {
		out[r] = t.DecodeResource(r).Resource().Attributes()
	}
	return out
}

// byStart yields the spans of a trace ordered by start time, then by index. Each span is valid only until
// the next is yielded.
func byStart(t *trace.Trace) iter.Seq[*span] {
	return func(yield func(*span) bool) {
		scopes := make([]pcommon.InstrumentationScope, len(t.Scopes))
		for s := range scopes {
			scopes[s] = t.DecodeScope(s).Scope()
		}
		order := make([]int32, len(t.Spans))
		for i := range order {
			order[i] = int32(i)
		}
		slices.SortFunc(order, func(a, b int32) int {
			return cmp.Or(cmp.Compare(t.Spans[a].Start, t.Spans[b].Start), cmp.Compare(a, b))
		})
		var s span
		for i, decoded := range t.DecodeSpans(order) {
			if s = (span{decoded, scopes[t.Spans[i].Scope], i}); !yield(&s) {
				return
			}
		}
	}
}

func (e encoder) process(service string, attributes pcommon.Map, raw bool) {
	e.Object()
	e.Key("serviceName")
	e.Str(service)
	e.Key("tags")
	e.Array()
	processTags(e, service, attributes, raw)
	e.EndArray()
	e.EndObject()
}

func (e encoder) span(s *span, traceID string, process int, warn *warnings) {
	raw := warn == nil
	start, end := uint64(s.StartTimestamp()), uint64(s.EndTimestamp())
	e.Object()
	e.Key("traceID")
	e.Str(traceID)
	e.Key("spanID")
	id := s.SpanID()
	e.Hex(id[:])
	if flags := s.Flags() & 0xff; flags != 0 {
		e.Key("flags")
		e.Uint(uint64(flags))
	}
	e.Key("operationName")
	e.Str(s.Name())
	e.Key("references")
	e.Array()
	dropped := s.references(raw, func(child bool, to pcommon.TraceID, id pcommon.SpanID) {
		kind := "FOLLOWS_FROM"
		if child {
			kind = "CHILD_OF"
		}
		e.reference(kind, trace.ID(to).String(), id)
	})
	e.EndArray()
	e.Key("startTime")
	e.Uint(start / 1000)
	e.Key("duration")
	e.Uint((max(end, start) - start) / 1000)
	e.Key("tags")
	e.Array()
	stored := s.tags(e, raw)
	e.EndArray()
	e.Key("logs")
	e.logs(s.Events(), raw)
	e.Key("processID")
	e.Str("p" + strconv.Itoa(process))
	e.Key("warnings")
	e.warnings(warn.all(s.index, stored, dropped)...)
	e.EndObject()
}

// warnings writes the non-empty strings as an array, or null if there are none.
func (e encoder) warnings(list ...string) {
	list = slices.DeleteFunc(list, func(s string) bool { return s == "" })
	if len(list) == 0 {
		e.Null()
		return
	}
	e.strings(list)
}

// references calls add for the parent first, then for the links. It reports whether a link without a trace
// ID was left out.
func (s *span) references(raw bool, add func(child bool, to pcommon.TraceID, id pcommon.SpanID)) (dropped bool) {
	if p := s.ParentSpanID(); !p.IsEmpty() {
		add(true, s.TraceID(), p)
	}
	for _, l := range s.Links().All() {
		if l.TraceID().IsEmpty() && !raw {
			dropped = true
			continue
		}
		v, ok := l.Attributes().Get("opentracing.ref_type")
		add(ok && v.AsString() == "child_of", l.TraceID(), l.SpanID())
	}
	return dropped
}

func (e encoder) reference(kind, traceID string, id pcommon.SpanID) {
	e.Object()
	e.Key("refType")
	e.Str(kind)
	e.Key("traceID")
	e.Str(traceID)
	e.Key("spanID")
	e.Hex(id[:])
	e.EndObject()
}

func (e encoder) logs(events ptrace.SpanEventSlice, raw bool) {
	e.Array()
	for _, ev := range eventsOf(events, raw) {
		e.Object()
		e.Key("timestamp")
		e.Uint(uint64(ev.Timestamp()) / 1000)
		e.Key("fields")
		e.Array()
		eventFields(e, ev, raw)
		e.EndArray()
		e.EndObject()
	}
	e.EndArray()
}

// eventsOf returns the events, sorted by time unless raw is set.
func eventsOf(events ptrace.SpanEventSlice, raw bool) []ptrace.SpanEvent {
	order := make([]ptrace.SpanEvent, 0, events.Len())
	for _, ev := range events.All() {
		order = append(order, ev)
	}
	if !raw {
		slices.SortStableFunc(order, func(a, b ptrace.SpanEvent) int {
			return int(min(max(int64(a.Timestamp()-b.Timestamp()), -1), 1))
		})
	}
	return order
}
