package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cmd/internal/config"
)

const browserAgent = "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0\r\n"

// guardedPort returns the guard of a port, in front of a handler that answers 200.
func guardedPort(c *config.Config, key string) http.Handler {
	guards := newPortGuards(c, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	return guards.protect(key, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}

// TestEveryPortIsGuarded tries all ports that a process opens, so that a new one cannot be forgotten.
func TestEveryPortIsGuarded(t *testing.T) {
	notHTTP := []string{
		"ports.otlp_grpc", "ports.jaeger_grpc", "ports.sampling_grpc", "ports.jaeger_query_grpc", "ports.tempo_grpc", "ports.gateway_grpc",
	}
	c := gatewayConfig(t)
	c.AllowedHosts = []string{"proxy.test"}
	c.Ruler.ExternalURL = "https://{tenant}.links.test/clew"
	log := runFor(t, c, func(addr map[string]string) {
		for key, at := range addr {
			if slices.Contains(notHTTP, key) {
				continue
			}
			for head, refused := range map[string]bool{
				"GET / HTTP/1.1\r\nHost: clew.observability\r\n":                      false,
				"GET / HTTP/1.1\r\nHost: localhost\r\n" + browserAgent:                false,
				"GET / HTTP/1.1\r\nHost: proxy.test\r\n" + browserAgent:               false,
				"GET / HTTP/1.1\r\nHost: a.links.test\r\n" + browserAgent:             false,
				"GET / HTTP/1.1\r\nHost: rebound.test\r\n" + browserAgent:             key != "ports.gateway",
				"GET / HTTP/1.1\r\nHost: localhost\r\nOrigin: http://other.test\r\n":  true,
				"POST / HTTP/1.1\r\nHost: localhost\r\nOrigin: http://other.test\r\n": true,
			} {
				code, body, err := sendWhole(at, false, head+"\r\n")
				if err != nil || refused != (code == 403 && strings.Contains(body, "allowed_hosts")) {
					t.Errorf("%s, %q: %d %.200s %v", key, head, code, body, err)
				}
			}
		}
		if _, body := fetch(t, "http://"+addr["ports.tempo"]+"/metrics"); !strings.Contains(body, `clew_http_refused_requests_total{reason="unknown_host"} 8`) {
			t.Error("the refusals of the eight ports without a login are not counted")
		}
	})
	if !strings.Contains(log, "allowed_hosts") {
		t.Errorf("the log names no refusal:\n%s", log)
	}
}

// TestGatewayUnderAnyName checks that a name gives a browser nothing, and that one with a login needs no setting.
func TestGatewayUnderAnyName(t *testing.T) {
	withGateways(t, gatewayConfig(t), func(addr map[string]string) {
		for _, port := range []string{"ports.gateway", "remote"} {
			for _, path := range []string{"/api/services", "/tempo/api/search/tags", "/search"} {
				head := "GET /api/traces/v1/a" + path + " HTTP/1.1\r\nHost: any.test\r\nX-Scope-OrgID: id-of-a\r\n" + browserAgent
				for login, want := range map[string]int{"": 401, "Authorization: Bearer reader-a\r\n": 200} {
					if code, body, err := sendWhole(addr[port], port == "remote", head+login+"\r\n"); code != want {
						t.Errorf("%s, %s, %q: %d %.200s %v", port, path, login, code, body, err)
					}
				}
			}
		}
	})
}

// TestGatewayRefusesOtherSites sends what a page could have a browser send with its user's login.
func TestGatewayRefusesOtherSites(t *testing.T) {
	c := gatewayConfig(t)
	c.Distributor.CORSAllowedOrigins = []string{"*"}
	withGateways(t, c, func(addr map[string]string) {
		const api = "/api/traces/v1/a/api/clew/"
		for _, route := range []string{
			"POST /password/a/login", "POST /password/a/logout", "POST /oidc/a/logout", "GET " + api + "archive",
			"PUT " + api + "queries", "POST " + api + "rules", "POST " + api + "deletions", "DELETE " + api + "archive/1",
		} {
			for _, mark := range []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site", "Origin: http://other.test", "Origin: null"} {
				for _, port := range []string{"ports.gateway", "remote"} {
					code, body, err := sendWhole(addr[port], port == "remote", route+" HTTP/1.1\r\n"+readerHeaders+mark+"\r\n\r\n")
					if code != 403 || !strings.Contains(body, "may not use Clew") {
						t.Errorf("%s, %s with %s: %d %.200s %v", port, route, mark, code, body, err)
					}
				}
			}
		}
	})
}

// TestListedOrigins sends preflights under a host name that Clew does not know.
func TestListedOrigins(t *testing.T) {
	const (
		shop = "https://a.shop.test"
		lens = "https://lens.test"
		chat = "https://chat.test"
	)
	listed := config.Default()
	listed.Distributor.CORSAllowedOrigins = []string{"https://*.shop.test"}
	listed.Frontend.ZipkinCORSAllowedOrigins = []string{"https://Lens.test/"}
	listed.Frontend.MCPAllowedOrigins = []string{chat}
	all := config.Default()
	all.Distributor.CORSAllowedOrigins = []string{"*"}
	none := config.Default()
	for _, c := range []struct {
		config                             *config.Config
		port, origin, method, path, header string
		allowed                            bool
	}{
		{&listed, "otlp_http", shop, "POST", "/v1/traces", "x-scope-orgid", true},
		{&listed, "otlp_http", lens, "POST", "/v1/traces", "content-type", false},
		{&all, "otlp_http", lens, "POST", "/v1/logs", "content-type", true},
		{&all, "otlp_http", "null", "POST", "/v1/traces", "content-type", true},
		{&all, "jaeger", shop, "GET", "/api/services", "", false},
		{&all, "gateway", shop, "POST", "/api/traces/v1/a/v1/traces", "authorization", true},
		{&all, "gateway", shop, "GET", "/api/traces/v1/a/api/services/v1/traces", "", false},
		{&listed, "zipkin", lens, "GET", "/api/v2/services", "", true},
		{&listed, "zipkin", lens, "POST", "/api/v2/spans", "content-type", true},
		{&listed, "zipkin", lens, "GET", "/api/v2/services", "x-scope-orgid", false},
		{&listed, "zipkin", lens, "DELETE", "/api/v2/spans", "", false},
		{&listed, "zipkin", shop, "GET", "/api/v2/services", "", false},
		{&listed, "tempo", chat, "POST", "/api/mcp", "content-type", true},
		{&listed, "tempo", chat, "POST", "/flush", "", false},
		{&none, "zipkin", lens, "GET", "/api/v2/services", "", false},
		{&none, "otlp_http", shop, "POST", "/v1/traces", "content-type", false},
	} {
		r := httptest.NewRequest(http.MethodOptions, "http://unknown.test"+c.path, nil)
		r.Header.Set("Origin", c.origin)
		r.Header.Set("Access-Control-Request-Method", c.method)
		if c.header != "" {
			r.Header.Set("Access-Control-Request-Headers", c.header)
		}
		w := httptest.NewRecorder()
		guardedPort(c.config, "ports."+c.port).ServeHTTP(w, r)
		allowed := w.Header().Get("Access-Control-Allow-Origin") == c.origin
		withCookies := w.Header().Get("Access-Control-Allow-Credentials") == "true"
		if allowed != c.allowed || withCookies != (c.allowed && c.port == "otlp_http") {
			t.Errorf("%s, %s %s from %s with %q: %d %v", c.port, c.method, c.path, c.origin, c.header, w.Code, w.Header())
		}
	}
}

// TestPortsBesideGateway checks which ports other machines can connect to.
func TestPortsBesideGateway(t *testing.T) {
	const always = "gateway gateway_grpc gateway_internal tempo"
	const receivers = " otlp_grpc otlp_http jaeger_http jaeger_grpc jaeger_compact jaeger_binary zipkin sampling_http sampling_grpc"
	for access, want := range map[string]string{
		"none": always, "ingest": always + receivers, "all": always + receivers + " jaeger jaeger_query_grpc jaeger_storage tempo_grpc",
	} {
		c := gatewayConfig(t)
		c.ListenHost = "0.0.0.0"
		c.Distributor.PacketTenant = "id-of-a"
		c.UnauthenticatedAccess = access
		runFor(t, c, func(addr map[string]string) {
			var open []string
			for key, at := range addr {
				if !netip.MustParseAddrPort(at).Addr().IsLoopback() {
					open = append(open, strings.TrimPrefix(key, "ports."))
				}
			}
			slices.Sort(open)
			if !slices.Equal(open, slices.Sorted(strings.FieldsSeq(want))) {
				t.Errorf("%s: open are %v, want %s", access, open, want)
			}
		})
	}
}

// TestRoutesBesideGateway checks what other machines get on the ports that they can connect to.
func TestRoutesBesideGateway(t *testing.T) {
	c := gatewayConfig(t)
	c.UnauthenticatedAccess = "ingest"
	const own = "10.0.0.1"
	for _, via := range []struct {
		name, listenHost, from, to string
		trusted                    bool
	}{
		{"another machine", "0.0.0.0", "10.0.0.2", own, false},
		{"Istio's sidecar", "0.0.0.0", "127.0.0.6", own, false},
		{"a sidecar with the pod's address", "0.0.0.0", own, own, false},
		{"a port forward", "0.0.0.0", "127.0.0.1", "127.0.0.1", true},
		{"another machine, to one address", own, "10.0.0.2", own, false},
		{"this machine, to one address", own, own, own, true},
	} {
		c.ListenHost = via.listenHost
		for route, public := range map[string]bool{
			"tempo GET /ready": true, "tempo GET /metrics": true, "tempo GET /usage_metrics": true, "tempo GET /api/echo": true,
			"tempo GET /api/search": false, "tempo GET /status/config": false, "tempo POST /flush": false, "tempo GET /debug/pprof/heap": false,
			"tempo POST /tempopb.StreamingQuerier/Search": false, "tempo GET /metrics/../api/search": false,
			"gateway_internal GET /ready": true, "gateway_internal POST /sessions/oidc/a": true, "gateway_internal PUT /log_level": false,
			"zipkin POST /api/v2/spans": true, "zipkin GET /health": true, "zipkin GET /api/v2/traces": false,
		} {
			words := strings.Fields(route)
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(via.to)})
			r := httptest.NewRequestWithContext(ctx, words[1], "http://localhost"+words[2], nil)
			r.RemoteAddr = via.from + ":40000"
			r.Header.Set("X-Forwarded-For", "127.0.0.1")
			w := httptest.NewRecorder()
			guardedPort(c, "ports."+words[0]).ServeHTTP(w, r)
			if (w.Code == 200) != (public || via.trusted) || w.Code != 200 && !strings.Contains(w.Body.String(), "unauthenticated_access") {
				t.Errorf("%s, %s: %d %s", via.name, route, w.Code, w.Body)
			}
		}
	}
}

// TestReceiversBesideGatewayNeedAChoice starts from the image's environment, as an upgrade would.
func TestReceiversBesideGatewayNeedAChoice(t *testing.T) {
	t.Setenv("CLEW_LISTEN_HOST", "0.0.0.0")
	files := gatewayConfig(t).Gateway
	roles, err := os.ReadFile(files.RBACFile)
	if err != nil {
		t.Fatal(err)
	}
	onlyReaders := "gateway.rbac_file=" + file(t, strings.ReplaceAll(string(roles), "[write]", "[read]"))
	base := file(t, fmt.Sprintf("multitenancy: true\ngateway: {tenants_file: %q, rbac_file: %q}\n", files.TenantsFile, files.RBACFile))
	for settings, starts := range map[string]bool{
		"log_level=info":                             false,
		"unauthenticated_access=none":                true,
		"unauthenticated_access=ingest":              true,
		"listen_host=127.0.0.1":                      true,
		"target=gateway gateway.upstreams.tempo=a:1": true,
		onlyReaders:                                  true,
		onlyReaders + " ports.jaeger_storage=17271":  false,
	} {
		args := []string{"--verify-config", "--config", base}
		for s := range strings.FieldsSeq(settings) {
			args = append(args, "--set", s)
		}
		if _, err := clew(t, args...); (err == nil) != starts || err != nil && !strings.Contains(err.Error(), "unauthenticated_access") {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
