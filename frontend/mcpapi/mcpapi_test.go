package mcpapi

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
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
