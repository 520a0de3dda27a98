package mcpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/clewtrace/clew/frontend"
)

// TestBroken checks that oversized and aborted responses neither crash the process nor exceed the memory
// limit.
func TestBroken(t *testing.T) {
	for name, tt := range map[string]struct {
		answer http.HandlerFunc
		want   string
	}{
		"too long": {func(w http.ResponseWriter, r *http.Request) {
			for r.Context().Err() == nil {
				w.Write(bytes.Repeat([]byte("x"), 1<<20))
			}
		}, errTooLong.Error()},
		"breaks off": {func(w http.ResponseWriter, _ *http.Request) {
			w.Write([]byte("{"))
			panic(http.ErrAbortHandler)
		}, "the response was aborted: see the log of the server"},
		"fails": {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "why", http.StatusServiceUnavailable) }, "status 503: why\n"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(New(tt.answer, "1", frontend.DefaultConfig()))
			defer s.Close()
			client, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).
				Connect(t.Context(), &mcp.StreamableClientTransport{Endpoint: s.URL, DisableStandaloneSSE: true}, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			got, err := client.CallTool(t.Context(), &mcp.CallToolParams{Name: "get-trace", Arguments: map[string]any{"trace_id": "1"}})
			if err != nil {
				t.Fatal(err)
			}
			if text := got.Content[0].(*mcp.TextContent).Text; text != tt.want || !got.IsError {
				t.Errorf("got %q, want %q", text, tt.want)
			}
		})
	}
}

// echoTenant serves MCP with an API that answers with the tenant of the request.
func echoTenant() http.Handler {
	api := func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("X-Scope-OrgID")) }
	return New(http.HandlerFunc(api), "1", frontend.DefaultConfig())
}

// callAs calls a tool, and returns the body of the response.
func callAs(h http.Handler, tenant string) string {
	const call = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"get-environments"}}`
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(call))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")
	r.Header.Set("X-Scope-OrgID", tenant)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Body.String()
}

func TestConcurrentCallersStayApart(t *testing.T) {
	h := echoTenant()
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			tenant := fmt.Sprint("tenant-", i)
			if got := callAs(h, tenant); !strings.Contains(got, strconv.Quote(tenant)) {
				t.Errorf("%s got %s", tenant, got)
			}
		})
	}
	wg.Wait()
}

// The library reads the schema of each tool that is added to a server, so a call must not build one.
func TestCallCostsLessThanAServer(t *testing.T) {
	var h http.Handler
	server := testing.AllocsPerRun(1, func() { h = echoTenant() })
	if call := testing.AllocsPerRun(5, func() { callAs(h, "a") }); call > server/4 {
		t.Errorf("a call allocates %v times, and a server %v times", call, server)
	}
}

// TestToolsPassTheEnvironmentOn leaves it to TestEnvironmentsOracle of package clewapi what the routes make of it.
func TestToolsPassTheEnvironmentOn(t *testing.T) {
	const name = `pr-7 "a&b" <ü>`
	coversAll := []string{"get-trace", "get-environments", "get-past-findings", "docs-traceql"}
	echo := func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.FormValue(frontend.EnvironmentParam))
	}
	s := httptest.NewServer(New(http.HandlerFunc(echo), "1", frontend.DefaultConfig()))
	defer s.Close()
	client, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).
		Connect(t.Context(), &mcp.StreamableClientTransport{Endpoint: s.URL, DisableStandaloneSSE: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, tool := range tools {
		arguments := map[string]any{"environment": name}
		for _, a := range tool.arguments {
			if a.required {
				arguments[a.name] = "1"
			}
		}
		got, err := client.CallTool(t.Context(), &mcp.CallToolParams{Name: tool.name, Arguments: arguments})
		if err != nil {
			t.Fatal(err)
		}
		want := name
		if slices.Contains(coversAll, tool.name) {
			want = `argument "environment" is not known to ` + tool.name
		}
		if text := got.Content[0].(*mcp.TextContent).Text; text != want {
			t.Errorf("%s: got %q, want %q", tool.name, text, want)
		}
	}
}

func TestFlagMayBeABoolean(t *testing.T) {
	past := tools[slices.IndexFunc(tools, func(t tool) bool { return t.name == "get-past-findings" })]
	for _, raw := range []string{`{"examine": true}`, `{"examine": "true"}`} {
		got, err := past.parseArguments([]byte(raw))
		if err != nil || got["examine"] != "true" {
			t.Errorf("%s: %v, %v", raw, got, err)
		}
	}
}
