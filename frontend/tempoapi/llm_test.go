package tempoapi

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// The JSON for language models, and who gets it.
func TestLLMJSON(t *testing.T) {
	h := handler(&ft.Querier{Stored: ft.Traces()})
	for name, target := range map[string]string{
		"plain-trace":  "/api/v2/traces/" + ft.ShopID.String() + "?q={status=error}",
		"plain-values": "/api/v2/search/tag/.http.method/values",
	} {
		w := ft.Get(h, target, "Accept", typeLLM)
		if w.Code != 200 || w.Header().Get("Content-Type") != "application/vnd.grafana.llm+json" {
			t.Fatalf("%s: %d %s", target, w.Code, w.Header().Get("Content-Type"))
		}
		ft.Golden(t, name, w.Body.Bytes())
	}
	for _, tr := range ft.Traces() {
		if w := ft.Get(h, "/api/v2/traces/"+tr.ID.String(), "Accept", typeLLM); !json.Valid(w.Body.Bytes()) || w.Body.Len() < 300 {
			t.Errorf("trace %s: %s", tr.ID, w.Body)
		}
	}
	if w := ft.Get(h, "/api/v2/traces/1", "Accept", typeLLM); w.Body.String() != "{}" {
		t.Errorf("no trace: %s", w.Body)
	}
	for accept, want := range map[string]string{
		typeLLM + ", application/json;q=0.5":         typeJSON,
		typeLLM + ", application/protobuf;q=0.5":     typeProto,
		"text/html, */*;q=0.8":                       typeJSON,
		"application/json, application/protobuf;q=0": typeProto,
	} {
		if w := ft.Get(h, "/api/v2/traces/1", "Accept", accept); w.Header().Get("Content-Type") != want {
			t.Errorf("%s: %s, want %s", accept, w.Header().Get("Content-Type"), want)
		}
	}
	if w := ft.Get(h, "/api/search", "Accept", typeLLM); w.Header().Get("Content-Type") != typeJSON {
		t.Errorf("a search has no such form: %s", w.Header().Get("Content-Type"))
	}
}

func TestLargeTraceOverMCP(t *testing.T) {
	b := spans.New()
	s := spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "gateway", Start: time.Unix(1e9, 0), Duration: 16 * time.Second}
	b.Join(s)
	s.Parent = s.ID
	s.Service = "batch"
	s.Attributes = spans.Attributes{"input": strings.Repeat("x", 4000)} // all spans would exceed the buffer of a tool
	for i := range uint64(1201) {
		s.ID = spans.ID(i + 2)
		s.Duration = 10 * time.Millisecond
		if s.ID == spans.ID(0x300) {
			s.Duration = 4 * time.Second
		}
		b.Join(s)
		s.Start = s.Start.Add(s.Duration)
	}
	h := withMCP(handler(&ft.Querier{Stored: b.Assemble()}), "1", frontend.DefaultConfig())
	const summary = `"criticalPathByService":[{"service":"batch","ms":16000,"share":1,`
	for query, wanted := range map[string][]string{
		"":                                 {summary, `"siblings":1199`, `"outlierSpanIds":["0000000000000300"]`, `"spanId":"0000000000000300"`, "1199 of 1202 spans are left out"},
		"{ duration < 1s }":                {summary, "1199 of 1201 spans are left out"},
		"{ span:id = `0000000000000200` }": {summary, `"spanId":"0000000000000200"`},
		"{ false }":                        {"{}"},
	} {
		call := `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"get-trace","arguments":{"trace_id":"1","query":"` + query + `"}}}`
		r := httptest.NewRequest(http.MethodPost, "/api/mcp", strings.NewReader(call))
		r.Header = http.Header{"Content-Type": {typeJSON}, "Accept": {"application/json, text/event-stream"}}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		got := strings.ReplaceAll(w.Body.String(), `\"`, `"`)
		for _, want := range wanted {
			if !strings.Contains(got, want) || len(got) > 40_000 {
				t.Errorf("%s: want %s in %d bytes: %.1500s", query, want, len(got), got)
			}
		}
	}
}
