package recipes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
)

// The names that the manual's examples use.
const (
	service = "my-shop"
	tenant  = "acme"
)

// A backend is a Clew with multitenancy, behind a proxy for pushes.
type backend struct {
	*harness.Process
	proxy *httptest.Server
}

// startClew starts a backend. The test fails if Clew rejects anything that the program sends, such as metrics.
// If the recipe retries, the proxy refuses its first push of spans as an overloaded Clew would.
func startClew(t *testing.T, r recipe) *backend {
	clew := harness.Start(t, t.TempDir(), "--set", "multitenancy=true", "--set", "self_tracing.enabled=false")
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: clew.OTLPHTTP})
	forward.ModifyResponse = func(resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			t.Errorf("Clew answers a push to %s with %s", resp.Request.URL.Path, resp.Status)
		}
		return nil
	}
	var overloaded atomic.Bool
	overloaded.Store(!r.noRetry)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/v1/traces" && overloaded.Swap(false) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		forward.ServeHTTP(w, req)
	}))
	t.Cleanup(proxy.Close)
	return &backend{Process: clew, proxy: proxy}
}

// readdress points a text of the manual at this backend.
func (b *backend) readdress(text string) string {
	return strings.ReplaceAll(text, "http://localhost:4318", b.proxy.URL)
}

// spans returns all spans of the traces in which the service takes part.
func (b *backend) spans(t *testing.T) (spans []*tracepb.Span) {
	t.Helper()
	query := fmt.Sprintf("{ resource.service.name = %q }", service)
	var found struct{ Traces []struct{ TraceID string } }
	if err := json.Unmarshal(b.get(t, "/api/search?limit=1000&q="+url.QueryEscape(query), "application/json"), &found); err != nil {
		t.Fatal(err)
	}
	for _, trace := range found.Traces {
		ofTrace, err := harness.ParseV2(b.get(t, "/api/v2/traces/"+trace.TraceID, "application/protobuf"))
		if err != nil {
			t.Fatal(err)
		}
		spans = append(spans, ofTrace...)
	}
	return spans
}

func (b *backend) get(t *testing.T, path, format string) []byte {
	t.Helper()
	status, body := harness.Get(t, "http://"+b.Tempo+path, "X-Scope-OrgID", tenant, "Accept", format)
	if status != http.StatusOK {
		t.Fatalf("%s: %d %s", path, status, body)
	}
	return body
}
