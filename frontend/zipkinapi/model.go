package zipkinapi

import (
	"maps"
	"slices"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	zipkin "github.com/openzipkin/zipkin-go/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage/trace"
)

// encoder writes Zipkin's JSON. The encoder of zipkin-go is not used, because it refuses some timestamps
// and converts names to lower case, and a search would not find those names.
type encoder struct{ *jsonenc.Encoder }

// writeTrace writes a trace as a list of its spans.
func (e encoder) writeTrace(t *trace.Trace) {
	e.Array()
	clients := map[trace.SpanID]bool{}
	for i := range t.Spans {
		if s := &t.Spans[i]; s.Kind == trace.KindClient {
			clients[s.ID] = true
		}
	}
	for part := range t.Parts() {
		e.writeSpans(part, clients)
	}
	e.EndArray()
}

// writeSpans writes the spans of one part of a trace. clients holds the IDs of all client spans of the
// trace.
func (e encoder) writeSpans(t *trace.Trace, clients map[trace.SpanID]bool) {
	i := 0
	for r, rs := range trace.Decode(t).ResourceSpans().All() {
		// Translate one scope at a time, because the translator leaks the names of earlier scopes into
		// later spans.
		td := ptrace.NewTraces()
		one := td.ResourceSpans().AppendEmpty()
		rs.Resource().MoveTo(one.Resource())
		one.Resource().Attributes().PutStr("service.name", t.Resources[r].Service)
		scope := one.ScopeSpans().AppendEmpty()
		for _, ss := range rs.ScopeSpans().All() {
			ss.MoveTo(scope)
			for _, s := range scope.Spans().All() {
				for _, ev := range s.Events().All() {
					nonFiniteToText(ev.Attributes())
				}
				for _, l := range s.Links().All() {
					nonFiniteToText(l.Attributes())
				}
			}
			list, err := zipkinv2.FromTranslator{}.FromTraces(td)
			if err != nil { // only for spans without an ID, which ingestion rejects
				panic(err)
			}
			for k, s := range list {
				own := &t.Spans[i]
				i++
				restore(s, scope.Spans().At(k))
				s.Shared = own.Kind == trace.KindServer && clients[own.ID]
				e.span(s, own)
			}
		}
	}
}

// restore restores the original text of the tag error, which the translator overwrites.
func restore(s *zipkin.SpanModel, from ptrace.Span) {
	if v, ok := from.Attributes().Get("error"); ok && from.Status().Code() == ptrace.StatusCodeError && v.Type() == pcommon.ValueTypeStr && v.Str() != "" {
		s.Tags["error"] = v.Str()
	}
}

// nonFiniteToText replaces NaN and infinities by text: the translator fails on them.
func nonFiniteToText(m pcommon.Map) {
	for _, v := range m.All() {
		spans.NonFiniteToText(v)
	}
}

func (e encoder) span(s *zipkin.SpanModel, own *trace.Span) {
	e.Object()
	e.Key("traceId")
	e.Str(s.TraceID.String())
	e.Key("id")
	e.Hex(own.ID[:])
	if !own.Parent.IsZero() {
		e.Key("parentId")
		e.Hex(own.Parent[:])
	}
	if s.Kind != zipkin.Undetermined {
		e.Key("kind")
		e.Str(string(s.Kind))
	}
	if s.Name != "" {
		e.Key("name")
		e.Str(s.Name)
	}
	if at := own.Start / 1000; at > 0 {
		e.Key("timestamp")
		e.Uint(at)
	}
	if own.End > own.Start { // round durations below a microsecond up to 1
		e.Key("duration")
		e.Uint(max(1, (own.End-own.Start)/1000))
	}
	if s.Shared {
		e.Key("shared")
		e.Bool(true)
	}
	e.endpoint("localEndpoint", s.LocalEndpoint)
	e.endpoint("remoteEndpoint", s.RemoteEndpoint)
	if len(s.Annotations) > 0 && own.Start >= 1000 {
		e.Key("annotations")
		e.Array()
		for _, a := range s.Annotations {
			at := own.Start / 1000 // clients refuse annotations without a time
			if n := a.Timestamp.UnixMicro(); n > 0 {
				at = uint64(n)
			}
			e.Object()
			e.Key("timestamp")
			e.Uint(at)
			e.Key("value")
			e.Str(a.Value)
			e.EndObject()
		}
		e.EndArray()
	}
	if len(s.Tags) > 0 {
		e.Key("tags")
		e.Object()
		keys := slices.AppendSeq(make([]string, 0, 64), maps.Keys(s.Tags))
		slices.Sort(keys)
		for _, k := range keys {
			e.Name(k)
			e.Str(s.Tags[k])
		}
		e.EndObject()
	}
	e.EndObject()
}

func (e encoder) endpoint(name string, p *zipkin.Endpoint) {
	if p.Empty() {
		return
	}
	e.Key(name)
	e.Object()
	if p.ServiceName != "" {
		e.Key("serviceName")
		e.Str(p.ServiceName)
	}
	if p.IPv4 != nil {
		e.Key("ipv4")
		e.Str(p.IPv4.String())
	}
	if p.IPv6 != nil {
		e.Key("ipv6")
		e.Str(p.IPv6.String())
	}
	if p.Port != 0 {
		e.Key("port")
		e.Uint(uint64(p.Port))
	}
	e.EndObject()
}
