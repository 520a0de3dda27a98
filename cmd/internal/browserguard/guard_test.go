package browserguard

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The headers that clients send over plain HTTP, separated by |.
const (
	chromium = "Connection: keep-alive|User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36"
	// disguised is Firefox, whose page has replaced the User-Agent that follows.
	disguised = "Connection: keep-alive|Accept-Encoding: gzip, deflate|Accept: */*|User-Agent: "
	node      = "connection: keep-alive|accept: */*|accept-language: *|sec-fetch-mode: cors|user-agent: node|accept-encoding: gzip, deflate"
	grafana   = "User-Agent: Grafana/12.4.0|Accept-Language: en-US,en;q=0.9|X-Grafana-Referer: https://grafana.test/explore|X-Forwarded-For: 10.0.0.7"
	// nginx is Chromium behind that proxy.
	nginx = "Connection: close|User-Agent: Mozilla/5.0 (X11; Linux x86_64) Chrome/156.0.0.0"
)

func request(t testing.TB, line, host, headers string) *http.Request {
	t.Helper()
	text := line + " HTTP/1.1\r\nHost: " + host + "\r\n" + strings.ReplaceAll(headers, "|", "\r\n") + "\r\n\r\n"
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// ask returns the response, whose body is "served", or the reason for a refusal with its message.
func ask(g Guard, r *http.Request) *httptest.ResponseRecorder {
	g.Refuse = func(w http.ResponseWriter, _ *http.Request, reason, message string) {
		http.Error(w, reason+": "+message, http.StatusForbidden)
	}
	w := httptest.NewRecorder()
	g.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("served")) })).ServeHTTP(w, r)
	return w
}

func verdict(g Guard, r *http.Request) string {
	word, _, _ := strings.Cut(ask(g, r).Body.String(), ":")
	return word
}

func listing(t *testing.T, entries ...string) (g Guard) {
	t.Helper()
	for _, entry := range entries {
		if err := g.Hosts.Add(entry); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func TestProgramsPassUnderAnyName(t *testing.T) {
	for _, headers := range []string{
		"User-Agent: curl/8.5.0|Accept: */*",
		"User-Agent: Go-http-client/1.1|Accept-Encoding: gzip",
		"User-Agent: python-requests/2.32.3|Accept-Encoding: gzip, deflate|Accept: */*|Connection: keep-alive",
		"User-Agent: okhttp/4.12.0|Connection: Keep-Alive|Accept-Encoding: gzip",
		"User-Agent: kube-probe/1.33|Accept: */*|Connection: close",
		"User-Agent: Prometheus/3.5.0|X-Forwarded-Proto: http|X-Envoy-Attempt-Count: 1",
		"User-Agent: Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.22631; en-US) PowerShell/7.4.0",
		"User-Agent: Mozilla/5.0 (compatible; Monitor/2.0)",
		"user-agent: Deno/2.1.0|accept-language: *|accept-encoding: gzip,br",
		node,
		grafana,
		grafana + "|Sec-Fetch-Site: same-origin|Sec-Fetch-Mode: cors|Sec-Fetch-Dest: empty",
		strings.Replace(grafana, "Grafana/12.4.0", "dashboards", 1),
	} {
		for _, line := range []string{"GET /api/search", "POST /v1/traces"} {
			if got := verdict(Guard{}, request(t, line, "clew.observability:3200", headers)); got != "served" {
				t.Errorf("%s with %s: %s", line, headers, got)
			}
		}
	}
	swift := "User-Agent: OTel-OTLP-Exporter-Swift/1.0|Accept-Language: en-US|Connection: keep-alive"
	if got := verdict(Guard{}, request(t, "POST /v1/traces", "clew.example.com", swift)); got != "served" {
		t.Errorf("an exporter that names a language: %s", got)
	}
}

func TestReboundPageIsRefused(t *testing.T) {
	for _, c := range [][2]string{
		{"GET /", chromium},
		{"HEAD /", chromium},
		{"GET /", chromium + "|X-Forwarded-Host: localhost|X-Forwarded-For: 127.0.0.1|X-Forwarded-Proto: https"},
		{"GET /", disguised + "python-requests/2.32.3|Accept-Language: en-US"},
		{"GET /", disguised + "curl/8.5.0|Accept-Language: "},
		{"GET /", disguised + "node|Accept-Language: *"},
		{"GET /", disguised + "Deno/2.1.0|Accept-Language: *"},
		{"GET /", "Connection: keep-alive|" + grafana},
		{"POST /", disguised + "curl/8.5.0|Origin: http://rebound.test:3200"},
		{"GET /", nginx},
		{"GET /", "Sec-Fetch-Site: same-origin|Sec-Fetch-Mode: cors"},
	} {
		r := request(t, c[0], "rebound.test:3200", c[1])
		if got := ask(Guard{}, r).Body.String(); !strings.HasPrefix(got, UnknownHost) || !strings.Contains(got, "allowed_hosts") {
			t.Errorf("%v: %s", c, got)
		}
		if got := verdict(listing(t, "rebound.test"), r); got != "served" {
			t.Errorf("%v under a listed name: %s", c, got)
		}
		r.TLS = new(tls.ConnectionState)
		if got := verdict(Guard{}, r); got != "served" {
			t.Errorf("%v over TLS: %s", c, got)
		}
	}
}

func TestKnownNames(t *testing.T) {
	g := listing(t, " Clew.Example.COM. ", "*.traces.test", "box:16686", "https://ann@ui.example.org:8443/clew/", "fd00::7")
	for want, hosts := range map[string][]string{
		"served": {
			"localhost", "LOCALHOST.:3200", "clew.localhost:1", "127.0.0.1:3200", "10.1.2.3", "[::1]:3200", "[::1]", "host.docker.internal:4318",
			"clew.example.com", "clew.example.com.:80", "a.traces.test", "a.b.traces.test:9", "box", "box:3200", "ui.example.org",
		},
		UnknownHost: {
			"localhost.other.test", "notlocalhost", "127.0.0.1.other.test", "traces.test", "othertraces.test", "a.clew.example.com", "example.com", "box.other.test",
		},
	} {
		for _, host := range hosts {
			if got := verdict(g, request(t, "GET /", host, chromium)); got != want {
				t.Errorf("%s: %s, want %s", host, got, want)
			}
		}
	}
	if got := verdict(listing(t, "*"), request(t, "GET /", "any.test", chromium)); got != "served" {
		t.Errorf("with *: %s", got)
	}
	for _, entry := range []string{"", "a.test, b.test", "a.test b.test", ".example.com", "clew.*.com", "*example.com", "a.test:http", "bücher.test", "https://"} {
		if err := new(Hosts).Add(entry); err == nil {
			t.Errorf("%q is accepted", entry)
		}
	}
}

func TestOtherOrigins(t *testing.T) {
	const link = chromium + "|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: "
	g := listing(t, "clew.test", "proxy.test:8080", "*.example.com")
	for _, c := range []struct{ line, host, headers, want string }{
		{"GET /", "localhost:1", link + "document", "served"},
		{"GET /", "localhost:1", link + "iframe", OtherOrigin},
		{"POST /", "localhost:1", link + "document|Origin: http://other.test", OtherOrigin},
		{"GET /", "localhost:1", chromium + "|Sec-Fetch-Site: none|Sec-Fetch-Mode: navigate", "served"},
		{"GET /", "localhost:1", chromium + "|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors", OtherOrigin},
		{"POST /", "localhost:1", chromium + "|Sec-Fetch-Site: same-site|Origin: http://localhost:2", OtherOrigin},
		{"POST /", "localhost:1", chromium + "|Sec-Fetch-Site: same-origin|Origin: null", "served"},
		{"POST /", "10.0.0.1:1", chromium + "|Origin: http://10.0.0.1:1", "served"},
		{"POST /", "10.0.0.1:1", chromium + "|Origin: http://10.0.0.1:2", OtherOrigin},
		{"POST /", "10.0.0.1:1", chromium + "|Origin: null", OtherOrigin},
		{"GET /", "10.0.0.1:1", "Origin: http://other.test|Connection: Upgrade|Upgrade: websocket", OtherOrigin},
		{"POST /", "clew.test:1", chromium + "|Origin: http://clew.test", OtherOrigin},
		// A proxy has replaced Host, or dropped its port.
		{"POST /", "127.0.0.1:1", nginx + "|Origin: https://any.test|Sec-Fetch-Site: same-origin", "served"},
		{"POST /", "127.0.0.1:1", nginx + "|Origin: http://clew.test", "served"},
		{"POST /", "proxy.test", nginx + "|Origin: http://proxy.test:8080", "served"},
		{"POST /", "proxy.test", nginx + "|Origin: http://proxy.test:3000", OtherOrigin},
		{"POST /", "clew.test", nginx + "|Origin: http://clew.test:8080", "served"},
		{"POST /", "clew.test:8080", nginx + "|Origin: http://clew.test:3000", OtherOrigin},
		{"POST /", "clew.test", chromium + "|Origin: http://clew.test:3000", OtherOrigin},
		{"POST /", "clew.example.com", nginx + "|Origin: http://blog.example.com", OtherOrigin},
	} {
		if got := verdict(g, request(t, c.line, c.host, c.headers)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
	// Without Sec-Fetch-Site, only the browser knows that it is loading a frame or an image.
	h := ask(g, request(t, "GET /", "10.0.0.1:1", chromium)).Header()
	if h.Get("X-Frame-Options") != "SAMEORIGIN" || h.Get("Cross-Origin-Resource-Policy") != "same-origin" {
		t.Errorf("the response may be embedded: %v", h)
	}
}

// TestAdviceHelps checks that a refusal names an entry of allowed_hosts only if that entry ends it.
func TestAdviceHelps(t *testing.T) {
	for headers, helps := range map[string]bool{nginx: true, chromium: false, nginx + "|Sec-Fetch-Site: cross-site": false} {
		r := request(t, "POST /", "127.0.0.1:1", headers+"|Origin: http://a.test:8080")
		message := ask(Guard{}, r).Body.String()
		advised := strings.Contains(message, `add "a.test:8080" to allowed_hosts`)
		after := verdict(listing(t, "a.test:8080"), r)
		if advised != helps || (after == "served") != helps {
			t.Errorf("%s: %s, and with the entry: %s", headers, message, after)
		}
	}
}

func TestGatewayVouchesForItsName(t *testing.T) {
	r := request(t, "GET /", "clew.example.com", chromium)
	for _, g := range []Guard{{Gateway: true}, {}} { // the same request passes both
		if got := verdict(g, r); got != "served" {
			t.Errorf("gateway %t: %s", g.Gateway, got)
		}
	}
}

func TestExportsAllocateNothing(t *testing.T) {
	h := Guard{Shares: []Share{{}}}.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r := request(t, "POST /v1/traces", "clew:4318", node)
	if n := testing.AllocsPerRun(100, func() { h.ServeHTTP(nil, r) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkExport(b *testing.B) {
	h := Guard{}.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r := request(b, "POST /v1/traces", "clew:4318", node)
	for b.Loop() {
		h.ServeHTTP(nil, r)
	}
}
