package gateway

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/tenant"
)

// write puts the files of tenants and roles into a folder.
func write(t *testing.T, dir, tenants, roles string) Config {
	t.Helper()
	c := DefaultConfig()
	c.TenantsFile, c.RBACFile = filepath.Join(dir, "tenants.yaml"), filepath.Join(dir, "rbac.yaml")
	for file, text := range map[string]string{c.TenantsFile: tenants, c.RBACFile: roles} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func token(name string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(name))) }

var (
	twoTenants = `
tenants:
- {name: a, id: id-a, tokens: [{subject: ann, sha256: ` + token("ann") + `}, {subject: some, sha256: ` + token("some") + `}]}
- {name: b, id: id-b, tokens: [{subject: bob, sha256: ` + token("bob") + `}], rateLimits: [{endpoint: /api/services, limit: 2, window: 1h}]}
`
	roles = `
roles:
- {name: a, resources: [traces], tenants: [a], permissions: [read, write]}
- {name: some, resources: [traces], tenants: [a], permissions: [read], namespaces: [x, y]}
- {name: b, resources: [traces], tenants: [b], permissions: [read, write]}
roleBindings:
- {name: a, roles: [a], subjects: [{kind: user, name: ann}]}
- {name: some, roles: [some], subjects: [{kind: user, name: some}]}
- {name: b, roles: [b], subjects: [{kind: user, name: bob}]}
`
)

// seen is a component that records its last request.
type seen struct{ last *http.Request }

func (s *seen) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.last = r
	w.WriteHeader(http.StatusOK)
}

func newGateway(t *testing.T, c Config) (*Gateway, *seen) {
	t.Helper()
	s := &seen{}
	g, err := New(c, Options{Upstreams: &Upstreams{s, s, s, s, s}})
	if err != nil {
		t.Fatal(err)
	}
	return g, s
}

func request(method, path, who string, headers ...string) *http.Request {
	r := httptest.NewRequest(method, path, nil)
	if who != "" {
		r.Header.Set("Authorization", "Bearer "+who)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header[headers[i]] = append(r.Header[headers[i]], headers[i+1]) // as it is, whatever the spelling
	}
	return r
}

// TestIdentityHeaders sends headers that components believe, in all spellings.
func TestIdentityHeaders(t *testing.T) {
	g, s := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for _, c := range []struct {
		path, who, gets string
		namespaces      []string
	}{
		{"/api/traces/v1/a/api/traces/1?start=2", "ann", "/api/traces/1", nil},
		{"/api/traces/v1/a/tempo/api/search/tag/a%2Fb/values", "ann", "/api/search/tag/a%2Fb/values", nil},
		{"/api/traces/v1/a/api/services", "some", "/api/services", []string{"x,y"}},
		{"/api/traces/v1/a/tempo/api/mcp", "some", "/api/mcp", []string{"x,y"}},
		{"/tempopb.StreamingQuerier/Search", "ann", "/tempopb.StreamingQuerier/Search", nil},
	} {
		headers := []string{"x-scope-orgid", "id-b", "X-SCOPE-ORGID", "id-b", "X-Forwarded-Prefix", "//evil", "Clew-Namespaces", "z", "clew-namespaces", "z", "Cookie", "a=b", "Accept", "x"}
		method := http.MethodGet
		if strings.Contains(c.path, "Streaming") {
			method, headers = http.MethodPost, append(headers, "Content-Type", "application/grpc", tenant.Header, "a")
			headers[0], headers[2] = "x-other", "X-OTHER"
		}
		if strings.HasSuffix(c.path, "/mcp") {
			method = http.MethodPost
		}
		s.last = nil
		r := request(method, c.path, c.who, headers...)
		if method == http.MethodPost {
			r.Header["X-Scope-Orgid"] = []string{"a"}
			delete(r.Header, tenant.Header)
		}
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		if s.last == nil {
			t.Errorf("%s as %s: %d %s", c.path, c.who, w.Code, w.Body)
			continue
		}
		if got := s.last.URL.EscapedPath(); got != c.gets {
			t.Errorf("%s: the component gets %s, want %s", c.path, got, c.gets)
		}
		all := map[string][]string{}
		for name, v := range s.last.Header {
			all[strings.ToLower(name)] = append(all[strings.ToLower(name)], v...)
		}
		if got := all["x-scope-orgid"]; len(got) != 1 || got[0] != "id-a" {
			t.Errorf("%s: tenant %q", c.path, got)
		}
		if got := all["clew-namespaces"]; fmt.Sprint(got) != fmt.Sprint(c.namespaces) {
			t.Errorf("%s: namespaces %q, want %q", c.path, got, c.namespaces)
		}
		if strings.Contains(fmt.Sprint(all["x-forwarded-prefix"]), "evil") || len(all["authorization"])+len(all["cookie"]) > 0 || len(all["accept"]) != 1 {
			t.Errorf("%s: the component gets %v", c.path, s.last.Header)
		}
	}
}

// TestRefused has requests that must not reach a component.
func TestRefused(t *testing.T) {
	g, s := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for _, c := range []struct {
		r    *http.Request
		code int
	}{
		{request("GET", "/api/traces/v1/b/api/services", "ann"), 401},
		{request("GET", "/api/traces/v1/id-a/api/services", "ann"), 404},
		{request("GET", "/api/traces/v1/A/api/services", "ann"), 404},
		{request("GET", "/api/traces/v1/a%7Cb/api/services", "ann"), 401},
		{request("GET", "/api/traces/v1/a/../b/api/services", "ann"), 400},
		{request("GET", "/api/traces/v1/a/api/%2e%2e/metrics", "ann"), 400},
		{request("GET", "/api/traces/v1/a/tempo/api//../../metrics", "ann"), 400},
		{request("GET", "/api/traces/v1/a%2Fapi/services", "ann"), 400},
		{request("GET", "/api/traces%2Fv1/a/api/services", "ann"), 400},
		{request("DELETE", "/api/traces/v1/a/api/traces/1", "ann"), 404},
		{request("POST", "/api/traces/v1/a/v1/traces", "some"), 403},
		{request("POST", "/api/traces/v1/a/flush", "ann"), 404},
		{request("POST", "/api/traces/v1/a/tempo/api/search", "ann"), 404},
		{request("POST", "/api/traces/v1/b/tempo/api/mcp", "ann"), 401},
		{request("GET", "/api/traces/v1/a/tempo/metrics", "ann"), 404},
		{request("GET", "/api/traces/v1/a/tempo/status/config", "ann"), 404},
		{request("GET", "/metrics", "ann"), 404},
		{request("GET", "/oidc/a/login", ""), 404},
		{request("POST", "/tempopb.StreamingQuerier/Search", "ann", "Content-Type", "application/grpc", "X-Scope-Orgid", "a", "X-Scope-Orgid", "b"), 200},
		{request("POST", "/tempopb.StreamingQuerier/Search", "ann", "Content-Type", "application/grpc", "X-Scope-Orgid", "b"), 200},
		{request("POST", "/grpc.health.v1.Health/Check", "ann", "Content-Type", "application/grpc", "X-Scope-Orgid", "a"), 200},
	} {
		s.last = nil
		w := httptest.NewRecorder()
		g.ServeHTTP(w, c.r)
		grpc := c.r.Header.Get("Content-Type") != ""
		if s.last != nil || w.Code != c.code || grpc && (w.Header().Get("Grpc-Status") == "" || w.Header().Get("Grpc-Status") == "0") {
			t.Errorf("%s %s: %d %s, reached a component: %v; want %d", c.r.Method, c.r.URL, w.Code, w.Header().Get("Grpc-Status"), s.last != nil, c.code)
		}
	}
}

// TestRedirects asks for the page of tenants that are none: what leads on is an address of
// this server, and a sound header.
func TestRedirects(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for in, want := range map[string]string{
		"/api/traces/v1/a": "/api/traces/v1/a/", "/a": "/api/traces/v1/a/", "/api/traces/v1/a%00%0D%0Ab": "/api/traces/v1/a%00%0D%0Ab/",
		"/evil.example.test": "", "//evil.example.test": "", "//a": "", "/%2Fa": "", `/\evil.example.test`: "",
	} {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, request("GET", in, ""))
		if got := w.Header().Get("Location"); got != want {
			t.Errorf("%s: %d, leads to %q, want %q", in, w.Code, got, want)
		}
	}
}

func TestRateLimit(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for i, want := range []int{200, 200, 429, 429} {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, request("GET", "/api/traces/v1/b/api/services", "bob"))
		if w.Code != want || (w.Header().Get("Retry-After") != "") != (want == 429) {
			t.Errorf("request %d: %d, Retry-After %q, want %d", i, w.Code, w.Header().Get("Retry-After"), want)
		}
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, request("GET", "/api/traces/v1/b/api/traces/1", "bob"))
	if w.Code != 200 {
		t.Errorf("another address: %d", w.Code)
	}
}

// TestRateLimitOfExports has an exporter send more requests over gRPC than it may: it is told
// when to try again, as exporters understand it.
func TestRateLimitOfExports(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), strings.ReplaceAll(twoTenants, "endpoint: /api/services", "endpoint: TraceService/Export"), roles))
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer bob"))
	for i, want := range []codes.Code{codes.OK, codes.OK, codes.Unavailable} {
		_, err := g.AuthorizeExport(ctx)
		st := status.Convert(err)
		if st.Code() != want || len(st.Details()) != i/2 {
			t.Errorf("request %d: %v, details %v, want %s", i, err, st.Details(), want)
			continue
		}
		if i == 2 {
			if retry, ok := st.Details()[0].(*errdetails.RetryInfo); !ok || retry.RetryDelay.AsDuration() < time.Minute {
				t.Errorf("try again: %v", st.Details())
			}
		}
	}
}

// TestRateLimitPatterns matches addresses for which other engines would take for ever.
func TestRateLimitPatterns(t *testing.T) {
	c := write(t, t.TempDir(), strings.ReplaceAll(twoTenants, "endpoint: /api/services", "endpoint: '(a+)+$|(a|a?)+$|^(.*?,){11}P'"), roles)
	g, _ := newGateway(t, c)
	begin := time.Now()
	w := httptest.NewRecorder()
	g.ServeHTTP(w, request("GET", "/api/traces/v1/b/api/traces/"+strings.Repeat("a", 60_000)+"!", "bob"))
	if w.Code != 200 || time.Since(begin) > 30*time.Second {
		t.Errorf("%d after %s", w.Code, time.Since(begin))
	}
}

// TestReload changes the files, for better and for worse.
func TestReload(t *testing.T) {
	dir := t.TempDir()
	c := write(t, dir, twoTenants, roles)
	var log strings.Builder
	s := &seen{}
	g, err := New(c, Options{Upstreams: &Upstreams{s, s, s, s, s}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	try := func(who string) int {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, request("GET", "/api/traces/v1/a/api/services", who))
		return w.Code
	}
	write(t, dir, "tenants: [{name: a, tokenz: []}]", roles)
	err = g.access.Reload()
	if err == nil || try("ann") != 200 || !strings.Contains(log.String(), "tokenz") {
		t.Errorf("a bad file: %v, ann gets %d", err, try("ann"))
	}
	said := log.Len()
	if _ = g.access.Reload(); strings.Contains(log.String()[said:], "tokenz") {
		t.Error("the same problem is logged again")
	}
	write(t, dir, twoTenants, strings.ReplaceAll(roles, "name: ann", "name: zoe"))
	if err := g.access.Reload(); err != nil || try("ann") != 403 {
		t.Errorf("ann has lost her role: %v, she gets %d", err, try("ann"))
	}
	write(t, dir, strings.ReplaceAll(twoTenants, token("ann"), token("new")), roles)
	if err := g.access.Reload(); err != nil || try("ann") != 401 || try("new") != 200 {
		t.Errorf("ann has a new token: %v, the old one gets %d, the new one %d", err, try("ann"), try("new"))
	}
}
