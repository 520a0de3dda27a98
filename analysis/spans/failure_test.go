package spans

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

func TestWebAppHasTheSameCondition(t *testing.T) {
	source, err := os.ReadFile("../../frontend/ui/src/model/traceql.ts")
	if err != nil || !strings.Contains(string(source), "'"+HTTPFailed+"'") {
		t.Errorf("httpFailed in the web app differs from HTTPFailed: %v", err)
	}
}

// TestOneRuleForFailure asks a decoded span, a search result, TraceQL and rollups whether a call has failed.
func TestOneRuleForFailure(t *testing.T) {
	const (
		server, client    = ptrace.SpanKindServer, ptrace.SpanKindClient
		unset, ok, failed = ptrace.StatusCodeUnset, ptrace.StatusCodeOk, ptrace.StatusCodeError
	)
	cases := []struct {
		kind   ptrace.SpanKind
		status ptrace.StatusCode
		http   []any // by semconv.HTTPStatus
		want   bool
	}{
		{server, unset, nil, false},
		{server, failed, []any{200}, true},
		{client, failed, nil, true},
		{server, unset, []any{499}, false},
		{server, unset, []any{500}, true},
		{server, unset, []any{599}, true},
		{server, unset, []any{600}, false},
		{server, unset, []any{"503"}, true},
		{server, unset, []any{503.0}, true},
		{server, unset, []any{nil, 503}, true},
		{server, unset, []any{nil, "503"}, true},
		{server, unset, []any{200, 503}, false},
		{server, unset, []any{0, 503}, false},
		{server, unset, []any{503, 200}, true},
		{server, ok, []any{503}, false},
		{client, unset, []any{503}, false},
	}
	start, traces := time.Now().Add(-time.Hour), ptrace.NewTraces()
	for i, c := range cases {
		rs := traces.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr(semconv.ServiceName, fmt.Sprint("case", i))
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{15: byte(i + 1)})
		s.SetSpanID(pcommon.SpanID{7: 1})
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
		s.SetEndTimestamp(s.StartTimestamp() + 1e6)
		s.SetKind(c.kind)
		s.Status().SetCode(c.status)
		for k, v := range c.http {
			if v == nil {
				continue
			}
			if err := s.Attributes().PutEmpty(semconv.HTTPStatus[k]).FromRaw(v); err != nil {
				t.Fatal(err)
			}
		}
		if HasFailed(s) != c.want {
			t.Errorf("%v: HasFailed is wrong", c)
		}
	}
	q := querierOf(t, traces)
	for i, c := range cases {
		service, r := fmt.Sprint("case", i), Reader{Source: q, Tenant: "a"}
		is := fmt.Sprintf("resource.service.name = %q", service)
		found, err := r.First(t.Context(), Selection{Query: "{ " + is + " } | select(kind, status, " + semconv.Fields(semconv.HTTPStatus) + ")", Page: 1})
		if err != nil || len(found.Traces) != 1 {
			t.Fatalf("%v: %v, %v", c, found, err)
		}
		s := Of(&found.Traces[0].Spansets[0].Spans[0])
		if s.Failed() != c.want {
			t.Errorf("%v: Span.Failed is wrong", c)
		}
		found, err = r.First(t.Context(), Selection{Query: "{ " + is + " && " + Failed + " }", Page: 1})
		if err != nil || (len(found.Traces) == 1) != c.want {
			t.Errorf("%v: the TraceQL condition is wrong: %v", c, err)
		}
		counted, err := q.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Operations, From: rollups.Of(start), To: rollups.Of(start) + 1, Step: 1,
			By: rollups.ByService | rollups.ByKind | rollups.ByStatus, Services: []string{service}, HTTPErrors: true})
		if err != nil || len(counted.Series) != 1 || (counted.Series[0].Total().Errors == 1) != c.want {
			t.Errorf("%v: rollups count %+v: %v", c, counted, err)
		}
	}
}

// querierOf returns a querier whose tenant a has some traces.
func querierOf(t *testing.T, traces ptrace.Traces) *querier.Querier {
	t.Helper()
	in := ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig())
	t.Cleanup(in.Stop)
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(traces)
	if err != nil {
		t.Fatal(err)
	}
	stream := portion.Stream{Tenant: "a", Boot: uuid.New(), Builder: in.Identity()}
	_, err = in.Push(t.Context(), &portion.Portion{Stream: stream, Seq: 1, Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: uint64(time.Now().UnixNano())})
	if err != nil {
		t.Fatal(err)
	}
	return querier.New(querier.DefaultConfig(), recent.Alone(in.Identity(), in), in.Blocks, querier.Options{})
}
