package trace

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// TestIdentityVersion holds the hashes of a span to those of the version. Processes of two releases that
// compute them differently would take no span of the other for a copy.
func TestIdentityVersion(t *testing.T) {
	attributes := []*commonpb.KeyValue{
		{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "a"}}},
		{Key: "n", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_DoubleValue{DoubleValue: 1.5}}},
	}
	var wire [3][]byte
	for i, m := range []proto.Message{
		&tracepb.ResourceSpans{Resource: &resourcepb.Resource{Attributes: attributes}},
		&tracepb.ScopeSpans{Scope: &commonpb.InstrumentationScope{Name: "s"}},
		&tracepb.Span{TraceId: []byte("0123456789abcdef"), SpanId: []byte("01234567"), Name: "get", Kind: 2, StartTimeUnixNano: 1, EndTimeUnixNano: 2, Attributes: attributes,
			Events: []*tracepb.Span_Event{{Name: "e", Attributes: attributes}}, Links: []*tracepb.Span_Link{{SpanId: []byte("76543210")}}, Status: &tracepb.Status{Code: 2}},
	} {
		var err error
		if wire[i], err = proto.Marshal(m); err != nil {
			t.Fatal(err)
		}
	}
	for by, want := range map[Likeness]string{
		SameMeaning: "1 d3aa733ab6fc80677a32e6e5f239fb785b1a1d4cf2999ea73ead3816c43a981c",
		SameBytes:   "1 08dc76474813610420f3dffd070a5451e00f56a7252fcc93319143c9dc3e6fa6",
	} {
		id, err := (&Identities{By: by}).Of(0, wire[0], 0, wire[1], wire[2])
		if got := fmt.Sprintf("%d %x", IdentityVersion, id); err != nil || got != want {
			t.Errorf("likeness %d: version and hash are %s, %v; want %s. Other hashes need another IdentityVersion", by, got, err, want)
		}
	}
}
