package jaegerapi

import (
	"math"
	"strings"
	"time"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/trace"
)

func (c *call) traceV2() error {
	var m api_v2.GetTraceRequest
	if err := c.unmarshal(&m); err != nil {
		return err
	}
	if m.TraceID == (model.TraceID{}) {
		return frontend.BadParam("trace_id", "is required")
	}
	var id trace.ID
	if _, err := m.TraceID.MarshalTo(id[:]); err != nil {
		return err
	}
	return c.sendTrace(id, m.RawTraces, c.sendSpans)
}

func (c *call) tracesV2() error {
	_, r, err := c.parameters(c.req)
	if err != nil {
		return err
	}
	return c.sendFound(r, c.sendSpans)
}

func (c *call) operationsV2() error {
	list, on, err := c.operations()
	if err != nil {
		return err
	}
	out := &api_v2.GetOperationsResponse{}
	for i, o := range list { // sorted by name
		if i == 0 || o.name != list[i-1].name {
			out.OperationNames = append(out.OperationNames, valid(o.name))
		}
		out.Operations = append(out.Operations, &api_v2.Operation{Name: valid(o.name), SpanKind: o.kind})
	}
	return c.reply(out, &on)
}

// spansInChunk is how many spans Jaeger puts into a message.
const spansInChunk = 10

// sendSpans sends a trace in Jaeger's model, a few spans at a time.
func (c *call) sendSpans(t *trace.Trace, raw bool) error {
	chunk, size := &api_v2.SpansResponseChunk{}, 0
	err := eachModelSpan(t, raw, func(s *model.Span) error {
		own := s.Size()
		if n := len(chunk.Spans); n == spansInChunk || n > 0 && size+own > frontend.MaxMessage {
			if err := c.send(chunk); err != nil {
				return err
			}
			chunk.Spans, size = chunk.Spans[:0], 0
		}
		chunk.Spans, size = append(chunk.Spans, *s), size+own
		return nil
	})
	if err != nil {
		return err
	}
	return c.send(chunk)
}

// eachModelSpan calls yield with the spans of a trace in Jaeger's model, with the same content as the JSON of
// encoder.trace. Each has its process.
func eachModelSpan(t *trace.Trace, raw bool, yield func(*model.Span) error) error {
	resources := decodeResources(t, raw)
	var warn *warnings
	if !raw {
		t = t.Unshare()
		warn = newWarnings(t, resources)
	}
	processes := make([]*model.Process, len(t.Resources))
	for r := range processes {
		var tags keyValues
		processTags(&tags, t.Resources[r].Service, resources[r])
		processes[r] = &model.Process{ServiceName: valid(t.Resources[r].Service), Tags: tags}
	}
	for s := range byStart(t, raw) {
		start, end := s.Start, s.End
		tags := make(keyValues, 0, len(s.attributes)+4) // most spans get tags for their kind and scope
		stored := s.tags(&tags)
		out := &model.Span{
			TraceID: modelTraceID(pcommon.TraceID(t.ID)), SpanID: modelSpanID(pcommon.SpanID(s.ID)), OperationName: valid(s.name),
			Flags: model.Flags(s.flags & 0xff), StartTime: time.Unix(0, int64(start)).UTC(), Duration: time.Duration(max(end, start) - start),
			Tags: tags, Process: processes[t.Scopes[s.Scope].Resource],
		}
		dropped := s.references(t.ID, raw, func(child bool, to pcommon.TraceID, id pcommon.SpanID) {
			kind := model.FollowsFrom
			if child {
				kind = model.ChildOf
			}
			out.References = append(out.References, model.SpanRef{TraceID: modelTraceID(to), SpanID: modelSpanID(id), RefType: kind})
		})
		for _, ev := range s.events {
			var fields keyValues
			eventFields(&fields, &ev)
			out.Logs = append(out.Logs, model.Log{Timestamp: pcommon.Timestamp(ev.time).AsTime(), Fields: fields})
		}
		for _, w := range warn.all(s.index, stored, dropped) {
			if w != "" {
				out.Warnings = append(out.Warnings, valid(w))
			}
		}
		if err := yield(out); err != nil {
			return err
		}
	}
	return nil
}

// valid replaces invalid UTF-8, which would make clients reject the whole message.
func valid(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func validAll(list []string) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = valid(s)
	}
	return out
}

func modelTraceID(id pcommon.TraceID) (out model.TraceID) {
	_ = out.Unmarshal(id[:]) // cannot fail: the length is right
	return out
}

func modelSpanID(id pcommon.SpanID) (out model.SpanID) {
	_ = out.Unmarshal(id[:])
	return out
}

// keyValues are tags in Jaeger's model.
type keyValues []model.KeyValue

func (kv *keyValues) text(key, value string) {
	*kv = append(*kv, model.String(valid(key), valid(value)))
}

func (kv *keyValues) boolean(key string, value bool) {
	*kv = append(*kv, model.Bool(valid(key), value))
}

func (kv *keyValues) value(a *attribute) {
	switch a.kind {
	case pcommon.ValueTypeBool:
		kv.boolean(a.key, a.bits != 0)
	case pcommon.ValueTypeInt:
		*kv = append(*kv, model.Int64(valid(a.key), int64(a.bits)))
	case pcommon.ValueTypeDouble:
		*kv = append(*kv, model.Float64(valid(a.key), math.Float64frombits(a.bits)))
	case pcommon.ValueTypeBytes:
		*kv = append(*kv, model.Binary(valid(a.key), a.other.Bytes().AsRaw()))
	default:
		kv.text(a.key, a.asString())
	}
}
