package columns

import (
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// A span that arrived without a status is emitted with an empty status, and a status that was sent is
// preserved.
func TestEmitterWritesEveryStatus(t *testing.T) {
	want := []*tracepb.Status{{}, {Code: 2}, {Message: "slow"}, {Code: 1, Message: "fine"}}
	var e Emitter
	e.Reset(nil)
	for i, s := range want {
		e.Begin(0, 0, nil, nil, &Fixed{SpanID: [8]byte{byte(i + 1)}, Status: int32(s.Code), StatusMessage: []byte(s.Message)})
		e.End()
	}
	var got tracepb.TracesData
	if err := proto.Unmarshal(e.Finish(), &got); err != nil {
		t.Fatal(err)
	}
	for i, s := range got.ResourceSpans[0].ScopeSpans[0].Spans {
		if s.Status == nil || !proto.Equal(s.Status, want[i]) {
			t.Errorf("span %d: status %v, want %v", i, s.Status, want[i])
		}
	}
}
