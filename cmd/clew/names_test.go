package main

import (
	"bufio"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway"
)

// leading are names that would lead to another folder, were they taken as they are.
var leading = []string{"..", ".", "../b", "/etc", "..%2fb", "a/../b", "a/b", `..\b`, `a\b`, "a\x00", "\xc0\xae\xc0\xae\xc0\xafb", "\xe2\x80\xa5/b", "..;", "a b", "a%00", "~", "$HOME", "CON:", strings.Repeat("a", 151)}

// raw sends a request as it is, which Go's client would not, and returns the status, or 0.
func raw(t *testing.T, addr, text string) int {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprint(c, text)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

// TestNamesLeadNowhere tries path traversal in tenant and block names, through every API and clew inspect.
func TestNamesLeadNowhere(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	top := filepath.Dir(c.DataDir)
	var before, after []string
	files := func(out *[]string) {
		_ = filepath.WalkDir(top, func(p string, _ fs.DirEntry, err error) error {
			rest := strings.TrimPrefix(p, c.DataDir)
			if rest == "/store/~clock" {
				return err // the compactor writes it when its time has come
			}
			if err == nil && (rest == p || strings.HasPrefix(rest, "/store")) {
				*out = append(*out, p)
			}
			return err
		})
	}
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "b", 3)
		if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, body)
		}
		files(&before)
		for _, name := range leading {
			for _, r := range []struct{ port, line, kind string }{
				{"ports.jaeger", "GET /api/services", ""}, {"ports.jaeger", "GET /api/traces/1", ""}, {"ports.tempo", "GET /api/search", ""}, {"ports.tempo", "GET /api/traces/1", ""}, {"ports.tempo", "GET /api/overrides", ""},
				{"ports.tempo", "PATCH /api/overrides", ""}, {"ports.otlp_http", "POST /v1/traces", "application/x-protobuf"}, {"ports.zipkin", "POST /api/v2/spans", "application/json"}, {"ports.jaeger_http", "POST /api/traces", "application/x-thrift"},
			} {
				text := fmt.Sprintf("%s HTTP/1.1\r\nHost: x\r\nX-Scope-OrgID: %s\r\nContent-Type: %s\r\nContent-Length: 0\r\n\r\n", r.line, name, r.kind)
				if code := raw(t, addr[r.port], text); code != 400 && code != 401 {
					t.Errorf("%s of tenant %q: %d", r.line, name, code)
				}
			}
			for _, q := range []string{"tenant=" + url.QueryEscape(name), "tenant=b&before=" + url.QueryEscape(name)} {
				if code, body := fetch(t, "http://"+addr["ports.tempo"]+"/status/blocks?"+q); code != 400 {
					t.Errorf("/status/blocks?%s: %d %.200s", q, code, body)
				}
			}
		}
		for _, path := range []string{"/../../../../etc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "/static/..%2f..%2f..%2fetc/passwd", "/assets/../../index.html%00.js", "//etc/passwd", "/..\\..\\etc\\passwd"} {
			for _, port := range []string{"ports.jaeger", "ports.tempo"} {
				_, body := odd(t, "GET", "http://"+addr[port]+path, "", nil)
				if strings.Contains(body, "root:") {
					t.Errorf("%s%s: %s", port, path, body)
				}
			}
		}
		files(&after)
	})
	if !slices.Equal(before, after) {
		t.Errorf("there are other files:\n%q\nbefore:\n%q", after, before)
	}
	for _, name := range leading {
		if strings.Contains(name, "\x00") {
			continue // no argument of a program can be so
		}
		for _, args := range [][]string{{"manifest", "--tenant", name}, {"manifest", "--tenant", name, "--rebuild"}, {"block", "01KE5B3PT000000000000000V1", "--tenant", name}} {
			out, err := clew(t, append(append([]string{"inspect"}, args...), "--data-dir", c.DataDir)...)
			if err == nil || !strings.Contains(err.Error(), "tenant") {
				t.Errorf("clew inspect %q: %v\n%s", args, err, out)
			}
		}
	}
	after = nil
	if files(&after); !slices.Equal(before, after) {
		t.Errorf("clew inspect leaves other files:\n%q\nbefore:\n%q", after, before)
	}
}

// TestClientsChooseNoAddress puts another server's address into every possible part of a request. Clew
// must never contact it.
func TestClientsChooseNoAddress(t *testing.T) {
	victim, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer victim.Close()
	var calls atomic.Int64
	go func() {
		for {
			c, err := victim.Accept()
			if err != nil {
				return
			}
			calls.Add(1)
			c.Close()
		}
	}()
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		apart := testConfig(t)
		apart.Target, apart.Gateway = "gateway", c.Gateway
		apart.Gateway.Upstreams = gateway.UpstreamsConfig{OTLPGRPC: addr["ports.otlp_grpc"], OTLPHTTP: addr["ports.otlp_http"], Jaeger: addr["ports.jaeger"], Tempo: addr["ports.tempo"]}
		runFor(t, apart, func(far map[string]string) {
			at := victim.Addr().String()
			with := "Authorization: Bearer reader-a\r\nContent-Length: 0\r\n"
			for _, name := range []string{"X-Forwarded-Host", "X-Forwarded-For", "X-Forwarded-Server", "Forwarded", "X-Original-URL", "X-Rewrite-URL", "Referer", "Origin", "X-Forwarded-Prefix", "Destination", "X-Upstream"} {
				with += name + ": http://" + at + "/\r\n"
			}
			for _, port := range []string{addr["ports.gateway"], far["ports.gateway"], addr["ports.jaeger"], addr["ports.tempo"]} {
				for _, line := range []string{"GET http://" + at + "/api/traces/v1/a/api/services", "GET http://" + at + "/", "CONNECT " + at, "GET /api/traces/v1/a/api/services", "GET //" + at + "/api/traces/v1/a/api/services",
					"GET /api/traces/v1/a/api/services?url=http://" + at, "POST /api/traces/v1/a/api/archive/http://" + at, "GET /api/traces/v1/a/@" + at + "/", "GET @" + at + "/api/traces/v1/a/api/services", "GET /api/traces/v1/a:@" + at + "/api/services"} {
					raw(t, port, line+" HTTP/1.1\r\nHost: "+at+"\r\n"+with+"\r\n")
				}
			}
			if code := raw(t, far["ports.gateway"], "GET /api/traces/v1/a/api/services HTTP/1.1\r\nHost: "+at+"\r\n"+with+"\r\n"); code != 200 {
				t.Errorf("an ordinary request with such headers: %d", code)
			}
		})
	})
	if n := calls.Load(); n > 0 {
		t.Errorf("%d calls of an address that clients chose", n)
	}
}
