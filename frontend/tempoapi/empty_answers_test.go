package tempoapi

import (
	"context"
	"encoding/json"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// nothing answers every query with nothing.
type nothing struct{ ft.TraceQL }

func (nothing) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return &traceql.SearchAnswer{}, nil
}

func (nothing) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return &traceql.MetricsAnswer{}, nil
}

func (nothing) TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return &traceql.TagNamesAnswer{}, nil
}

func (nothing) TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return &traceql.TagValuesAnswer{}, nil
}

// Clients read the list and the metrics of a response without checking that they exist, because Tempo
// always writes them.
func TestEmptyAnswersAreWhole(t *testing.T) {
	a := New(frontend.DefaultConfig(), &ft.Querier{}, nothing{}, frontend.Options{})
	addr := serveBoth(t, a)
	for path, tc := range map[string]struct{ list, method, request string }{
		"/api/search?q={}":                        {"traces", "Search", "\x42\x02{}"},
		"/api/search/tags?scope=resource":         {"tagNames", "SearchTags", "\x0a\x08resource"},
		"/api/v2/search/tags?scope=resource":      {"scopes", "SearchTagsV2", "\x0a\x08resource"},
		"/api/search/tag/a/values":                {"tagValues", "SearchTagValues", "\x0a\x01a"},
		"/api/v2/search/tag/.a/values":            {"tagValues", "SearchTagValuesV2", "\x0a\x02.a"},
		"/api/metrics/query_range?q={}|rate()":    {"series", "MetricsQueryRange", "\x0a\x0a{}| rate()"},
		"/api/metrics/query?q={}|rate()&since=1h": {"series", "MetricsQueryInstant", "\x0a\x0a{}| rate()"},
	} {
		var got map[string]json.RawMessage
		if err := json.Unmarshal(ft.Get(a, path).Body.Bytes(), &got); err != nil || string(got[tc.list]) != "[]" || len(got["metrics"]) < 2 || got["metrics"][0] != '{' {
			t.Errorf("%s: %s, %v", path, got, err)
		}
		messages, err := call(t, addr, tc.method, []byte(tc.request))
		if err != nil || len(messages) != 1 {
			t.Fatalf("%s: %d messages, %v", tc.method, len(messages), err)
		}
		if num, _, _ := protowire.ConsumeTag(messages[0]); num != 2 {
			t.Errorf("%s: no metrics: %x", tc.method, messages[0])
		}
	}
}

// Clients also assume that each span has a resource, a scope and a status.
func TestSpansAreWhole(t *testing.T) {
	id := trace.ID{15: 7}
	span := protowire.AppendBytes(protowire.AppendTag(nil, 1, 2), id[:])
	span = protowire.AppendBytes(protowire.AppendTag(span, 2, 2), []byte("abcdefgh"))
	spans := protowire.AppendBytes(protowire.AppendTag(nil, 2, 2), span)
	resource := protowire.AppendBytes(protowire.AppendTag(nil, 2, 2), spans)
	sent, err := trace.Assemble(protowire.AppendBytes(protowire.AppendTag(nil, 1, 2), resource))
	if err != nil {
		t.Fatal(err)
	}
	h := handler(&ft.Querier{Stored: []*trace.Trace{sent}})
	for _, version := range []string{"", "v2/"} {
		wire := ft.Get(h, "/api/"+version+"traces/"+id.String(), "Accept", "application/protobuf").Body.Bytes()
		if version != "" {
			wire, _, _ = readV2(t, wire)
		}
		var got tracepb.TracesData
		if err := proto.Unmarshal(wire, &got); err != nil || len(got.ResourceSpans) != 1 {
			t.Fatalf("%sversion: %v, %v", version, &got, err)
		}
		rs := got.ResourceSpans[0]
		if rs.Resource == nil || rs.ScopeSpans[0].Scope == nil || rs.ScopeSpans[0].Spans[0].Status == nil {
			t.Errorf("%sversion: %v", version, &got)
		}
	}
}
