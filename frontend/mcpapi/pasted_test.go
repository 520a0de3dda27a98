package mcpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// TestGetTraceByPastedText checks which trace the tool asks the API for.
func TestGetTraceByPastedText(t *testing.T) {
	const id = "5b8efff798038103d269b633813fc60c"
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/clew/find" && r.FormValue("text") == "15161849952847513100" {
			_, _ = w.Write([]byte(`{"traceId":"` + id + `"}`))
			return
		}
		_, _ = w.Write([]byte(r.URL.Path))
	})
	for _, text := range []string{id, "traceparent: 00-" + id + "-eee19b7ec3c1b174-01", "15161849952847513100"} {
		for _, tool := range tools {
			if tool.name != "get-trace" {
				continue
			}
			call := &mcp.CallToolRequest{Params: &mcp.CallToolParamsRaw{Arguments: []byte(`{"trace_id":"` + text + `"}`)}}
			if got, err := tool.call(httptest.NewRequest(http.MethodPost, "/", nil), api, call); err != nil || got != "/api/v2/traces/"+id {
				t.Errorf("%s: %q, %v", text, got, err)
			}
		}
	}
}
