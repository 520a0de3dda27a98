package otlpwire

import (
	"bytes"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/tenant/limits"
)

func TestEditReachesTheDeprecatedFieldOfSpans(t *testing.T) {
	td := ptrace.NewTraces()
	attributes := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty().Attributes()
	attributes.PutStr("password", "hunter2")
	attributes.PutStr("plan", "gold")
	in := func(num protowire.Number, b []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), b)
	}
	resourceSpans, _ := protowire.ConsumeBytes(wire(t, td)[1:])
	_, scopeSpans, _ := bytes.Cut(resourceSpans, []byte{2<<3 | 2})
	scopeSpans, _ = protowire.ConsumeBytes(scopeSpans)

	out, _ := new(Editor).Edit(in(1, in(1000, scopeSpans)), rules(t, limits.Ingest{DropAttributes: []string{"span.password"}}), time.Now())
	got := ptraceotlp.NewExportRequest()
	err := got.UnmarshalProto(out)
	if err != nil || got.Traces().SpanCount() != 1 || bytes.Contains(out, []byte("hunter2")) || !bytes.Contains(out, []byte("gold")) {
		t.Errorf("%q, %v", out, err)
	}
}
