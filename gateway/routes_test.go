package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

// TestRoutes asks for all that clients need of the components: Observatorium's routes, and
// those of today's Jaeger UI, which it lacks.
func TestRoutes(t *testing.T) {
	otlp, jaeger, tempo := &seen{}, &seen{}, &seen{}
	g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: &Upstreams{OTLPHTTP: otlp, Jaeger: jaeger, Tempo: tempo}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		method, path string
		to           *seen
		gets         string // empty: the same path
		writes       bool
	}{
		{"POST", "/v1/traces", otlp, "", true}, {"POST", "/v1/logs", otlp, "", true},
		{"GET", "/search", jaeger, "", false}, {"GET", "/trace/7", jaeger, "", false}, {"GET", "/dependencies", jaeger, "", false}, {"GET", "/monitor", jaeger, "", false},
		{"GET", "/static/main.js", jaeger, "", false}, {"GET", "/assets/main.js", jaeger, "", false}, {"GET", "/favicon.ico", jaeger, "", false},
		{"GET", "/api/traces", jaeger, "", false}, {"GET", "/api/traces/7", jaeger, "", false}, {"GET", "/api/services", jaeger, "", false}, {"GET", "/api/services/shop/operations", jaeger, "", false},
		{"GET", "/api/operations", jaeger, "", false}, {"GET", "/api/dependencies", jaeger, "", false}, {"GET", "/api/metrics/calls", jaeger, "", false},
		{"GET", "/api/v3/services", jaeger, "", false}, {"GET", "/api/v3/operations", jaeger, "", false}, {"GET", "/api/v3/trace-summaries", jaeger, "", false}, {"GET", "/api/v3/traces/7", jaeger, "", false},
		{"POST", "/api/v3/spans", jaeger, "", false}, {"POST", "/api/v3/traces", jaeger, "", false}, {"POST", "/api/v3/trace-summaries", jaeger, "", false},
		{"GET", "/api/clew/check", jaeger, "", false}, {"POST", "/api/clew/check", jaeger, "", false},
		{"POST", "/api/transform", jaeger, "", false}, {"POST", "/api/archive/7", jaeger, "", true},
		{"GET", "/zipkin/api/v2/traces", jaeger, "", false}, {"GET", "/zipkin/config.json", jaeger, "", false},
		{"GET", "/prometheus/api/v1/query", jaeger, "", false}, {"GET", "/prometheus/api/v1/rules", jaeger, "", false},
		{"POST", "/prometheus/api/v1/query_range", jaeger, "", false}, {"POST", "/prometheus/api/v1/label/server/values", jaeger, "", false},
		{"GET", "/api/services/%2Fshop%2F%2Fa/operations", jaeger, "/api/services//shop//a/operations", false},
		{"GET", "/tempo/api/search", tempo, "/api/search", false}, {"GET", "/tempo/api/v2/traces/7", tempo, "/api/v2/traces/7", false}, {"GET", "/tempo/api/echo", tempo, "/api/echo", false}, {"GET", "/tempo/status/services", tempo, "/status/services", false},
	} {
		for who, allowed := range map[string]bool{"ann": true, "some": !c.writes} { // some can only read
			otlp.last, jaeger.last, tempo.last = nil, nil, nil
			w := httptest.NewRecorder()
			g.ServeHTTP(w, request(c.method, tenantPrefix+"a"+c.path, who))
			if want := map[bool]int{true: 200, false: 403}[allowed]; w.Code != want || (c.to.last != nil) != allowed {
				t.Errorf("%s %s as %s: %d, the component is asked: %t, want %d", c.method, c.path, who, w.Code, c.to.last != nil, want)
				continue
			}
			if c.gets == "" {
				c.gets = c.path
			}
			if allowed && c.to.last.URL.Path != c.gets {
				t.Errorf("%s %s: the component gets %s, want %s", c.method, c.path, c.to.last.URL.Path, c.gets)
			}
		}
	}
}

// TestPathsThatLeadElsewhere refuses them, escaped or not.
func TestPathsThatLeadElsewhere(t *testing.T) {
	jaeger := &seen{}
	g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: &Upstreams{Jaeger: jaeger}})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/api//services", "/api/services/..%2f../operations", "/api/%2e%2e/services", "/api/./services", "//api/services", "/%2Fapi/services", "/api/services/a%2F.."} {
		w := httptest.NewRecorder()
		if g.ServeHTTP(w, request("GET", tenantPrefix+"a"+path, "ann")); w.Code != 400 || jaeger.last != nil {
			t.Errorf("%s: %d, the component is asked: %t", path, w.Code, jaeger.last != nil)
		}
	}
}

// TestEscapedTenants names tenants, one or several, in all the ways in which clients escape
// them, with and without escapes in the rest of the path.
func TestEscapedTenants(t *testing.T) {
	tempo := &seen{}
	files := write(t, t.TempDir(), `
tenants:
- {name: a, id: id-a, tokens: [{subject: ann, sha256: `+token("ann")+`}]}
- {name: "b!(c)", id: id-b, tokens: [{subject: ann, sha256: `+token("ann")+`}]}
`, `
roles: [{name: all, resources: [traces], tenants: [a, "b!(c)"], permissions: [read]}]
roleBindings: [{name: all, roles: [all], subjects: [{kind: user, name: ann}]}]
`)
	g, err := New(files, Options{Upstreams: &Upstreams{Tempo: tempo}})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"a": "id-a", "%61": "id-a", "b!(c)": "id-b", "b%21%28c%29": "id-b", "b%21(c%29": "id-b",
		"a|b!(c)": "id-a|id-b", "a%7Cb!(c)": "id-a|id-b", "a%7cb%21(c)": "id-a|id-b", "%61%7C%62%21%28%63%29": "id-a|id-b",
	} {
		for _, rest := range []string{"/api/search", "/api/v2/search/tag/resource.k8s%2Fpod%20a/values", "/api/v2/search/tag/%2Fx%2F%2Fy/values", "/api/v2/search/tag/a%7Cb/values", "/api/v2/search/tag/a|b(c)/values", "/api/v2/search/tag/%C3%A4/values"} {
			tempo.last = nil
			w := httptest.NewRecorder()
			if g.ServeHTTP(w, request("GET", tenantPrefix+name+"/tempo"+rest, "ann")); tempo.last == nil {
				t.Errorf("%s%s: %d %s", name, rest, w.Code, w.Body)
				continue
			}
			if got, want := tempo.last.URL.EscapedPath(), strings.NewReplacer("|", "%7C", "(", "%28", ")", "%29").Replace(rest); got != want {
				t.Errorf("%s%s: the component gets %s, want %s", name, rest, got, want)
			}
			if got := tempo.last.Header.Get(tenant.Header); got != want {
				t.Errorf("%s%s: tenant %s, want %s", name, rest, got, want)
			}
		}
	}
}
