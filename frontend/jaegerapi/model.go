package jaegerapi

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/storage/trace"
)

// trace writes a whole trace in the format that Jaeger's UI, Kiali and Grafana read. Unless raw is set, it
// applies Jaeger's adjustments: a SERVER span that shares its ID with a CLIENT span gets a new ID, links
// without a trace ID are removed, attributes are sorted, and warnings are added. Timestamps are never
// changed. notes are warnings about the whole trace; empty ones are omitted.
func (e encoder) trace(t *trace.Trace, raw bool, notes ...string) {
	resources := decodeResources(t, raw)
	var warn *warnings
	if !raw {
		t = t.Unshare()
		warn = newWarnings(t, resources)
	}
	e.Object()
	e.Key("traceID")
	e.Hex(t.ID[:])
	e.Key("spans")
	e.Array()
	process := make([]int, len(t.Resources)) // each resource's process number; 0 if not assigned yet
	var numbered []int
	for s := range byStart(t, raw) {
		r := int(t.Scopes[s.Scope].Resource)
		if process[r] == 0 {
			numbered = append(numbered, r)
			process[r] = len(numbered)
		}
		e.span(s, t.ID, process[r], warn)
	}
	e.EndArray()
	e.Key("processes")
	e.Object()
	for k, r := range numbered {
		e.Key("p" + strconv.Itoa(k+1))
		e.process(t.Resources[r].Service, resources[r])
	}
	e.EndObject()
	e.Key("warnings")
	e.warnings(notes...)
	e.EndObject()
}

// decodeResources returns the attributes of the resources of a trace, sorted by key unless raw is set.
func decodeResources(t *trace.Trace, raw bool) []attributes {
	out := make([]attributes, len(t.Resources))
	for r := range out {
		out[r] = decodeResource(t, r)
		out[r].sort(raw)
	}
	return out
}

// byStart yields the spans of a trace ordered by start time, then by index. Unless raw is set, their attributes
// are sorted by key and their events by time. Each span is valid only until the next is yielded.
func byStart(t *trace.Trace, raw bool) iter.Seq[*span] {
	return func(yield func(*span) bool) {
		scopes := make([]scope, len(t.Scopes))
		for s := range scopes {
			scopes[s] = decodeScope(t, s)
			scopes[s].attributes.sort(raw)
		}
		order := make([]int32, len(t.Spans))
		for i := range order {
			order[i] = int32(i)
		}
		slices.SortFunc(order, func(a, b int32) int {
			return cmp.Or(cmp.Compare(t.Spans[a].Start, t.Spans[b].Start), cmp.Compare(a, b))
		})
		s := span{attributes: make(attributes, 0, 16)}
		for _, i := range order {
			s = span{Span: &t.Spans[i], index: int(i), scope: &scopes[t.Spans[i].Scope], attributes: s.attributes[:0], events: s.events[:0]}
			if !s.readPlain() {
				s.decode(t)
			}
			s.sort(raw)
			if !yield(&s) {
				return
			}
		}
	}
}

// sort sorts the attributes by key and the events by time, unless raw is set.
func (s *span) sort(raw bool) {
	if raw {
		return
	}
	s.attributes.sort(raw)
	for _, ev := range s.events {
		ev.attributes.sort(raw)
	}
	slices.SortStableFunc(s.events, func(a, b event) int { return cmp.Compare(int64(a.time-b.time), 0) })
}

// sort sorts by key, unless raw is set.
func (list attributes) sort(raw bool) {
	if !raw {
		slices.SortStableFunc(list, func(a, b attribute) int { return strings.Compare(a.key, b.key) })
	}
}

func (e encoder) process(service string, list attributes) {
	e.Object()
	e.Key("serviceName")
	e.Str(service)
	e.Key("tags")
	e.Array()
	processTags(e, service, list)
	e.EndArray()
	e.EndObject()
}

func (e encoder) span(s *span, traceID trace.ID, process int, warn *warnings) {
	raw := warn == nil
	start, end := s.Start, s.End
	e.Object()
	e.Key("traceID")
	e.Hex(traceID[:])
	e.Key("spanID")
	e.Hex(s.ID[:])
	if flags := s.flags & 0xff; flags != 0 {
		e.Key("flags")
		e.Uint(uint64(flags))
	}
	e.Key("operationName")
	e.Str(s.name)
	e.Key("references")
	e.Array()
	dropped := s.references(traceID, raw, func(child bool, to pcommon.TraceID, id pcommon.SpanID) {
		kind := "FOLLOWS_FROM"
		if child {
			kind = "CHILD_OF"
		}
		e.reference(kind, to, id)
	})
	e.EndArray()
	e.Key("startTime")
	e.Uint(start / 1000)
	e.Key("duration")
	e.Uint((max(end, start) - start) / 1000)
	e.Key("tags")
	e.Array()
	stored := s.tags(e)
	e.EndArray()
	e.Key("logs")
	e.logs(s.events)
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

// references calls add for the parent first, then for the links that do not repeat it. It reports whether a link without
// a trace ID was left out.
func (s *span) references(own trace.ID, raw bool, add func(child bool, to pcommon.TraceID, id pcommon.SpanID)) (dropped bool) {
	if !s.Parent.IsZero() {
		add(true, pcommon.TraceID(own), pcommon.SpanID(s.Parent))
	}
	for _, l := range s.links {
		if l.TraceID().IsEmpty() && !raw {
			dropped = true
			continue
		}
		isChild := trace.IsChildOf(l)
		namesParent := !s.Parent.IsZero() && trace.ID(l.TraceID()) == own && trace.SpanID(l.SpanID()) == s.Parent
		if !isChild || !namesParent {
			add(isChild, l.TraceID(), l.SpanID())
		}
	}
	return dropped
}

func (e encoder) reference(kind string, traceID pcommon.TraceID, id pcommon.SpanID) {
	e.Object()
	e.Key("refType")
	e.Str(kind)
	e.Key("traceID")
	e.Hex(traceID[:])
	e.Key("spanID")
	e.Hex(id[:])
	e.EndObject()
}

func (e encoder) logs(events []event) {
	e.Array()
	for _, ev := range events {
		e.Object()
		e.Key("timestamp")
		e.Uint(ev.time / 1000)
		e.Key("fields")
		e.Array()
		eventFields(e, &ev)
		e.EndArray()
		e.EndObject()
	}
	e.EndArray()
}
