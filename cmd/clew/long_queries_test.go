package main

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"google.golang.org/grpc/codes"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// longest is a URL of so many bytes, path and parameters, which asks for a value that no span has.
func longest(t *testing.T, base, before, after string, size int) string {
	t.Helper()
	u, err := url.Parse(base + before + after)
	if err != nil {
		t.Fatal(err)
	}
	return base + before + strings.Repeat("x", size-len(u.Path)-len(u.RawQuery)) + after
}

// large is a size beyond all default limits. The quick tier takes a sixteenth.
func large(t *testing.T, bytes int) int {
	return effort.Size(t, bytes/16, bytes)
}

// TestLongQueries sends a query of exactly frontend.max_url_bytes to every query port. One more byte is
// refused with an error that names the key.
func TestLongQueries(t *testing.T) {
	size := large(t, 4<<20)
	c := gatewayConfig(t)
	c.Frontend.MaxURLBytes = setting.Bytes(size)
	runFor(t, c, func(addr map[string]string) {
		before, after := "q="+url.QueryEscape(`{ .a = "`), url.QueryEscape(`" }`)
		for _, two := range []bool{false, true} {
			p := new(http.Protocols)
			p.SetHTTP1(!two)
			p.SetUnencryptedHTTP2(two)
			client := &http.Client{Transport: &http.Transport{Protocols: p}}
			for _, ask := range []struct{ port, path, prefix, before, after string }{
				{"ports.tempo", "/api/search?", "", before, after},
				{"ports.jaeger", "/api/traces?", "", "service=", ""},
				{"ports.zipkin", "/api/v2/traces?", "", "serviceName=", ""},
				{"ports.gateway", "/api/search?", "/api/traces/v1/a/tempo", before, after},
				{"ports.gateway", "/api/traces?", "/api/traces/v1/a", "service=", ""},
			} {
				for more, want := range map[int]int{0: http.StatusOK, 1: http.StatusRequestURITooLong} {
					at := longest(t, "http://"+addr[ask.port]+ask.prefix, ask.path+ask.before, ask.after, size+more+len(ask.prefix))
					r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, at, http.NoBody)
					if err != nil {
						t.Fatal(err)
					}
					r.Header.Set("X-Scope-OrgID", "id-of-a")
					r.Header.Set("Authorization", "Bearer reader-a")
					resp, err := client.Do(r)
					if err != nil {
						t.Errorf("%s%s, HTTP/2: %t: %.300v", ask.port, ask.prefix, two, err)
						continue
					}
					if resp.Body.Close(); resp.StatusCode != want {
						t.Errorf("%s%s, HTTP/2: %t, %d bytes more: %s, want %d", ask.port, ask.prefix, two, more, resp.Status, want)
					}
				}
			}
			client.CloseIdleConnections()
		}
		q := `{ .a = "` + strings.Repeat("<", size/3-100) + `" }` // three bytes each in a URL
		for _, port := range []string{"ports.tempo", "ports.tempo_grpc"} {
			if code := streamedQuery(t.Context(), t, addr[port], q); code != codes.OK {
				t.Errorf("%s, gRPC: %s", port, code)
			}
		}
		session, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(), &mcp.StreamableClientTransport{
			Endpoint: "http://" + addr["ports.tempo"] + "/api/mcp", HTTPClient: &http.Client{Transport: asTenant("id-of-a")}, DisableStandaloneSSE: true,
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		got, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "traceql-search", Arguments: map[string]any{"query": q}})
		if err != nil || got.IsError {
			t.Errorf("a language model's query: %.300v %.300v", err, got)
		}
	})
}

// TestLongQueriesBetweenProcesses is like TestLongQueries, with a querier in another process and the
// smallest possible portion size.
func TestLongQueriesBetweenProcesses(t *testing.T) {
	effort.Require(t, effort.Full)
	size := large(t, 16<<20)
	store := s3test.Start(t)
	member := func(name string, join ...string) *config.Config {
		c := ringConfig(t, store, name, "1", join...)
		c.Ring.ReplicationFactor = 1
		c.Frontend.MaxURLBytes, c.Distributor.MaxRequestBytes, c.Ingester.MaxPortionBytes = setting.Bytes(size), 1<<10, 1<<10
		return c
	}
	runFor(t, member("a"), func(addr map[string]string) {
		a := "http://" + addr["ports.tempo"]
		testwait.Until(t, "a is ready", func() bool { code, _ := fetch(t, a+"/ready"); return code == 200 })
		c := member("b", jsonAt[pages.RingStatus](t, a+"/status/ring").Address)
		c.Target = "frontend"
		runFor(t, c, func(addr map[string]string) {
			b := "http://" + addr["ports.tempo"]
			testwait.Until(t, "b knows a querier", func() bool { code, _ := fetch(t, b+"/api/search?q={}"); return code == 200 })
			at := longest(t, b, "/api/search?q="+url.QueryEscape(`{ .a = "`), url.QueryEscape(`" }`), size)
			if code, answer := fetch(t, at); code != 200 {
				t.Errorf("%d %.300s", code, answer)
			}
		})
	})
}

// TestLargeUploads uploads a trace as large as frontend.max_upload_bytes allows, where that is
// more than bodies have by default.
func TestLargeUploads(t *testing.T) {
	size := large(t, 80<<20)
	c := gatewayConfig(t)
	c.Frontend.MaxUploadBytes, c.Gateway.MaxBodyBytes = setting.Bytes(size), 1<<30
	doc := strings.Repeat(" ", size-2) + "{}"
	runFor(t, c, func(addr map[string]string) {
		for _, at := range []string{addr["ports.jaeger"], addr["ports.gateway"] + "/api/traces/v1/a"} {
			for more, want := range map[string]int{"": http.StatusOK, " ": http.StatusRequestEntityTooLarge} {
				if code, answer := send(t, "POST", "http://"+at+"/api/transform", doc+more, "Content-Type", "application/json", "X-Scope-OrgID", "id-of-a", "Authorization", "Bearer reader-a"); code != want {
					t.Errorf("%s, %d bytes more: %d %.200s, want %d", at, len(more), code, answer, want)
				}
			}
		}
	})
}
