package spans

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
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
	start, l := time.Now().Add(-time.Hour), lab.New(t)
	for i, c := range cases {
		s := l.Next.Add(testspans.Span{Trace: testspans.TraceID(uint64(i + 1)), ID: testspans.ID(1), Service: fmt.Sprint("case", i),
			Start: start, Duration: time.Millisecond, Kind: c.kind, Status: c.status})
		for k, v := range c.http {
			if v != nil {
				testspans.Put(s.Attributes(), testspans.Attributes{semconv.HTTPStatus[k]: v})
			}
		}
		if HasFailed(s) != c.want {
			t.Errorf("%v: HasFailed is wrong", c)
		}
	}
	l.Push("a", false)
	for i, c := range cases {
		service, r := fmt.Sprint("case", i), Reader{Source: l.Querier, Tenant: "a"}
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
		counted, err := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Operations, From: rollups.Of(start), To: rollups.Of(start) + 1, Step: 1,
			By: rollups.ByService | rollups.ByKind | rollups.ByStatus, Services: []string{service}, HTTPErrors: true})
		if err != nil || len(counted.Series) != 1 || (counted.Series[0].Total().Errors == 1) != c.want {
			t.Errorf("%v: rollups count %+v: %v", c, counted, err)
		}
	}
}
