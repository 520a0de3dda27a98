package verify

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// roundKey is the attribute that all spans of a round have.
const roundKey = "verify.round"

// Round is a set of traces that are written together.
type Round struct {
	Seed uint64
	At   time.Time // when its last span ends
}

// Name is the value of roundKey.
func (r Round) Name() string { return fmt.Sprintf("%016x", r.Seed) }

// madeSpan is a generated span with its service and parent.
type madeSpan struct {
	*tracepb.Span
	service int
	parent  *madeSpan // nil for the root
}

// madeTrace is a generated trace. The root comes first, and each span comes after its parent.
type madeTrace struct {
	id    []byte
	spans []*madeSpan
}

// services are the names of the services that the spans belong to.
var services = []string{"clew-verify-edge", "clew-verify-orders", "clew-verify-payment"}

// made returns the traces of the round.
func (r Round) made(traces int) []*madeTrace {
	rng := rand.New(rand.NewPCG(r.Seed, 1))
	out := make([]*madeTrace, traces)
	for i := range out {
		t := &madeTrace{id: randomID(rng, 16)}
		end := r.At.Add(-time.Duration(i) * 10 * time.Millisecond)
		t.add(rng, nil, 0, "GET /verify", end.Add(-time.Second-time.Duration(rng.Int64N(1e9))), end)
		for range 6 + rng.IntN(20) {
			p := t.spans[rng.IntN(len(t.spans))]
			begin, length := p.StartTimeUnixNano, p.EndTimeUnixNano-p.StartTimeUnixNano
			from := time.Unix(0, int64(begin+rng.Uint64N(length/2+1)))
			service := rng.IntN(len(services))
			t.add(rng, p, service, fmt.Sprintf("step %d", rng.IntN(5)), from, from.Add(time.Duration(rng.Uint64N(length/2+1))))
		}
		for n, s := range t.spans {
			s.Attributes = append(s.Attributes, attribute(roundKey, text(r.Name())), attribute("verify.number", number(int64(n))), attribute("verify.value", values[n%len(values)]))
		}
		out[i] = t
	}
	return out
}

func randomID(rng *rand.Rand, n int) []byte {
	var b []byte
	for len(b) < n {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64()|1)
	}
	return b[:n]
}

// add adds a span. Together the spans exercise most OTLP features.
func (t *madeTrace) add(rng *rand.Rand, parent *madeSpan, service int, name string, begin, end time.Time) {
	s := &madeSpan{service: service, parent: parent, Span: &tracepb.Span{
		TraceId: t.id, SpanId: randomID(rng, 8), Name: name, Kind: tracepb.Span_SPAN_KIND_INTERNAL, Flags: 1,
		StartTimeUnixNano: uint64(begin.UnixNano()), EndTimeUnixNano: uint64(end.UnixNano()),
	}}
	if parent == nil {
		s.Kind, s.TraceState = tracepb.Span_SPAN_KIND_SERVER, "clew=verify"
	} else if s.ParentSpanId = parent.SpanId; parent.service != service {
		s.Kind = tracepb.Span_SPAN_KIND_SERVER
	}
	switch rng.IntN(4) {
	case 0:
		s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: "as it was told"}
		s.Events = []*tracepb.Span_Event{{Name: "exception", TimeUnixNano: s.EndTimeUnixNano, DroppedAttributesCount: 1,
			Attributes: []*commonpb.KeyValue{attribute("exception.type", text("Told")), attribute("exception.message", text("zwölf ≠ 13 🙂"))}}}
	case 1:
		s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_OK}
		s.Links = []*tracepb.Span_Link{{TraceId: randomID(rng, 16), SpanId: randomID(rng, 8), TraceState: "a=b", Attributes: []*commonpb.KeyValue{attribute("why", text("to have one"))}}}
	}
	t.spans = append(t.spans, s)
}

// values covers all attribute value types, including extreme values.
var values = []*commonpb.AnyValue{
	text("plain"), text(""), number(math.MinInt64), number(math.MaxInt64),
	{Value: &commonpb.AnyValue_DoubleValue{DoubleValue: 1e-300}}, {Value: &commonpb.AnyValue_BoolValue{BoolValue: true}},
	{Value: &commonpb.AnyValue_BytesValue{BytesValue: []byte{0, 1, 0xff}}},
	{Value: &commonpb.AnyValue_ArrayValue{ArrayValue: &commonpb.ArrayValue{Values: []*commonpb.AnyValue{text("a"), number(2)}}}},
	{Value: &commonpb.AnyValue_KvlistValue{KvlistValue: &commonpb.KeyValueList{Values: []*commonpb.KeyValue{attribute("in", text("side")), attribute("n", number(0))}}}},
}

func text(s string) *commonpb.AnyValue {
	return &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: s}}
}

func number(n int64) *commonpb.AnyValue {
	return &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: n}}
}

func attribute(key string, v *commonpb.AnyValue) *commonpb.KeyValue {
	return &commonpb.KeyValue{Key: key, Value: v}
}

// export groups spans under the resources and scopes of their services.
func export(spans []*madeSpan) *tracepb.TracesData {
	out := &tracepb.TracesData{}
	for i, name := range services {
		ss := &tracepb.ScopeSpans{Scope: &commonpb.InstrumentationScope{Name: "clew verify", Version: "1", Attributes: []*commonpb.KeyValue{attribute("scoped", text("yes"))}}, SchemaUrl: "https://opentelemetry.io/schemas/1.26.0"}
		for _, s := range spans {
			if s.service == i {
				ss.Spans = append(ss.Spans, s.Span)
			}
		}
		if len(ss.Spans) > 0 {
			out.ResourceSpans = append(out.ResourceSpans, &tracepb.ResourceSpans{
				Resource:   &resourcepb.Resource{Attributes: []*commonpb.KeyValue{attribute("service.name", text(name)), attribute("service.version", text("1.0"))}},
				ScopeSpans: []*tracepb.ScopeSpans{ss}, SchemaUrl: "https://opentelemetry.io/schemas/1.26.0"})
		}
	}
	return out
}

// exports returns the requests that write the traces. Each trace is split over two requests, so that the
// server has to join it.
func exports(traces []*madeTrace) []*tracepb.TracesData {
	var first, second []*madeSpan
	for _, t := range traces {
		half := len(t.spans) / 2
		first, second = append(first, t.spans[:half]...), append(second, t.spans[half:]...)
	}
	return []*tracepb.TracesData{export(first), export(second)}
}
