package tempoapi

import (
	"io"
	"net/http"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage/trace"
)

// typeLLM is Tempo's media type for language models: JSON with attributes as object members and IDs in
// hexadecimal. The v2 routes for traces and tag values support it.
const typeLLM = "application/vnd.grafana.llm"

func wantsLLM(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	return strings.Contains(accept, typeLLM) && !strings.Contains(accept, typeJSON) && !wantsProto(r)
}

// llmEncoder writes typeLLM.
type llmEncoder struct{ encoder }

// writeLLM writes a trace.
func writeLLM(w io.Writer, a *llmTrace) {
	t := a.trace
	e := llmEncoder{encoder{jsonenc.New(w)}}
	defer e.Close()
	e.Object()
	defer e.EndObject()
	if t == nil || len(t.Spans) == 0 {
		return
	}
	if a.summary != nil {
		e.Key("summary")
		e.Raw(a.summary)
	}
	e.Key("trace")
	e.Object()
	e.text("traceId", t.ID.String())
	e.Key("services")
	e.Array()
	for r := range t.Resources {
		rs := trace.DecodeResource(t, r)
		e.Object()
		if name, ok := rs.Resource().Attributes().Get("service.name"); ok {
			e.text("serviceName", name.AsString())
		}
		e.members("resource", rs.Resource().Attributes(), "service.name")
		e.Key("scopes")
		e.Array()
		for ss, spans := range trace.DecodeScopes(t, r) {
			e.Object()
			e.text("name", ss.Scope().Name())
			e.text("version", ss.Scope().Version())
			e.Key("spans")
			e.Array()
			for s := range spans {
				e.span(s)
			}
			e.EndArray()
			e.EndObject()
		}
		e.EndArray()
		e.EndObject()
	}
	e.EndArray()
	e.EndObject()
	if a.inspected > 0 {
		e.Key("metrics")
		e.Object()
		e.Key("inspectedBytes")
		e.Int(a.inspected)
		e.EndObject()
	}
	e.Key("status")
	if a.partial == "" {
		e.Str("COMPLETE")
		return
	}
	e.Str("PARTIAL")
	e.text("message", a.partial)
}

func (e llmEncoder) span(s ptrace.Span) {
	id, parent := s.SpanID(), s.ParentSpanID()
	e.Object()
	e.Key("spanId")
	e.Hex(id[:])
	e.Key("name")
	e.Str(s.Name())
	if !parent.IsEmpty() {
		e.Key("parentSpanId")
		e.Hex(parent[:])
	}
	e.kind(s.Kind())
	e.time("startTimeUnixNano", s.StartTimestamp())
	e.time("endTimeUnixNano", s.EndTimestamp())
	if s.EndTimestamp() > s.StartTimestamp() {
		e.Key("durationMs")
		e.Float(float64(s.EndTimestamp()-s.StartTimestamp()) / float64(time.Millisecond))
	}
	e.members("attributes", s.Attributes(), "")
	if s.Events().Len() > 0 {
		e.Key("events")
		e.Array()
		for _, ev := range s.Events().All() {
			e.Object()
			e.Key("name")
			e.Str(ev.Name())
			e.time("timeUnixNano", ev.Timestamp())
			e.members("attributes", ev.Attributes(), "")
			e.EndObject()
		}
		e.EndArray()
	}
	if s.Links().Len() > 0 {
		e.Key("links")
		e.Array()
		for _, l := range s.Links().All() {
			traceID, spanID := l.TraceID(), l.SpanID()
			e.Object()
			e.Key("traceId")
			e.Hex(traceID[:])
			e.Key("spanId")
			e.Hex(spanID[:])
			e.members("attributes", l.Attributes(), "")
			e.EndObject()
		}
		e.EndArray()
	}
	e.Key("status")
	e.Object()
	if s.Status().Code() == ptrace.StatusCodeUnset {
		e.text("code", "STATUS_CODE_UNSET")
	} else {
		e.code(s.Status().Code())
	}
	e.Key("message")
	e.Str(s.Status().Message())
	e.EndObject()
	e.EndObject()
}

// members writes the attributes of m, except but, as an object under key. It writes nothing if there are
// none.
func (e llmEncoder) members(key string, m pcommon.Map, but string) {
	_, there := m.Get(but)
	if m.Len() == 0 || m.Len() == 1 && there {
		return
	}
	e.Key(key)
	e.object(m, but)
}

// object writes attributes as object members. If a name is repeated, the first value wins.
func (e llmEncoder) object(m pcommon.Map, but string) {
	seen := map[string]bool{but: but != ""}
	e.Object()
	for name, v := range m.All() {
		if !seen[name] {
			seen[name] = true
			e.Name(name)
			e.value(v)
		}
	}
	e.EndObject()
}

func (e llmEncoder) value(v pcommon.Value) {
	switch v.Type() {
	case pcommon.ValueTypeStr:
		e.Str(v.Str())
	case pcommon.ValueTypeBool:
		e.Bool(v.Bool())
	case pcommon.ValueTypeInt:
		e.Int(v.Int())
	case pcommon.ValueTypeDouble:
		e.Float(v.Double())
	case pcommon.ValueTypeBytes:
		e.Hex(v.Bytes().AsRaw())
	case pcommon.ValueTypeSlice:
		e.Array()
		for _, x := range v.Slice().All() {
			e.value(x)
		}
		e.EndArray()
	case pcommon.ValueTypeMap:
		e.object(v.Map(), "")
	default:
		e.Null()
	}
}
