package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func testConfig(t *testing.T) *config.Config {
	c := config.Default()
	c.DataDir = t.TempDir()
	c.Ports = config.Ports{Metrics: -1}
	c.Ingester.Log.MinFreeBytes = 0
	return &c
}

// lockedBuffer is a log that several goroutines write.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// runFor runs c, calls fn with the ports' addresses by key, and stops it.
func runFor(t *testing.T, c *config.Config, fn func(addr map[string]string)) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out lockedBuffer
	up, done := make(chan *process, 1), make(chan error, 1)
	go func() { done <- run(ctx, c, &out, func(p *process) { up <- p }) }()
	select {
	case p := <-up:
		addr := map[string]string{}
		for _, d := range p.listeners {
			addr[d.key] = d.socket.Addr().String()
		}
		// Until then answers say that they are incomplete, also if the log is empty.
		testwait.Until(t, "the log has been read", func() bool { return p.ingester == nil || !p.ingester.Replaying() })
		fn(addr)
	case err := <-done:
		t.Fatalf("run: %v\n%s", err, out.String())
	}
	cancel()
	select {
	case err := <-done:
		if err != nil {
			t.Errorf("run ended with %v", err)
		}
	case <-time.After(time.Minute): // how long it may take TestTermUnderLoad judges
		t.Fatal("does not stop")
	}
	return out.String()
}

func awaitReady(t *testing.T, api string) {
	t.Helper()
	testwait.Until(t, "/ready says yes", func() bool {
		code, body := fetch(t, api+"/ready")
		return code == http.StatusOK && !strings.Contains(body, "log")
	})
}

func fetch(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func TestOwnTracesAndStatus(t *testing.T) {
	c := testConfig(t)
	var directions string
	out := runFor(t, c, func(addr map[string]string) {
		directions = fmt.Sprintf("Open          http://%s\nSend OTLP to  http://%s (HTTP) or %s (gRPC)\n", addr["ports.jaeger"], addr["ports.otlp_http"], addr["ports.otlp_grpc"])
		directions = strings.ReplaceAll(directions, "127.0.0.1", "localhost")
		tempo := "http://" + addr["ports.tempo"]
		for path, want := range map[string]string{"/ready": "ready", "/metrics": "clew_ingester_log_fsync_seconds", "/status": `"synced`, "/api/echo": "echo", "/debug/pprof/": "goroutine", "/api/status/buildinfo": version} {
			if code, body := fetch(t, tempo+path); code != 200 || !strings.Contains(strings.ToLower(body), want) {
				t.Errorf("%s: %d %.200s, want %q in it", path, code, body, want)
			}
		}
		testwait.Until(t, "there are own traces", func() bool {
			_, body := fetch(t, "http://"+addr["ports.jaeger"]+"/api/services")
			return strings.Contains(body, `"clew"`)
		})
	})
	if !strings.HasPrefix(out, "OTLP gRPC ") || strings.Contains(out, "cgroup is not known") {
		t.Errorf("the start does not begin with the ports:\n%s", out)
	}
	if !strings.Contains(out, "\n\n"+directions) || strings.Index(out, directions) < strings.Index(out, "msg=started") {
		t.Errorf("the start does not end with\n%s:\n%s", directions, out)
	}
	if n := strings.Count(strings.Replace(out, "\n"+directions, "", 1), "\n"); n > 20 {
		t.Errorf("a quiet start and stop prints %d lines:\n%s", n, out)
	}
}

// TestSelfTracingOff looks for Clew's own traces after a restart, when all spans of the first process
// would be in the WAL.
func TestSelfTracingOff(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	var body string
	for range 2 {
		runFor(t, c, func(addr map[string]string) {
			awaitReady(t, "http://"+addr["ports.tempo"])
			_, body = fetch(t, "http://"+addr["ports.jaeger"]+"/api/services")
		})
	}
	if strings.Contains(body, "clew") {
		t.Errorf("own traces though switched off: %s", body)
	}
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := testConfig(t)
	c.Ports.Jaeger = l.Addr().(*net.TCPAddr).Port
	err = run(t.Context(), c, io.Discard, nil)
	if err == nil || !strings.Contains(err.Error(), fmt.Sprint(c.Ports.Jaeger)) || !strings.Contains(err.Error(), "ports.jaeger") {
		t.Errorf("got %v; want the port and the key", err)
	}
}

func TestSecondProcessRefused(t *testing.T) {
	c := testConfig(t)
	runFor(t, c, func(map[string]string) {
		other := *c
		if err := run(t.Context(), &other, io.Discard, nil); err == nil || !strings.Contains(err.Error(), "another clew") {
			t.Errorf("second process on one data directory: %v", err)
		}
	})
}

func TestMultitenancy(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy = true
	runFor(t, c, func(addr map[string]string) {
		if code, body := fetch(t, "http://"+addr["ports.jaeger"]+"/api/services"); code != 401 || !strings.Contains(body, "no org id") {
			t.Errorf("without a tenant: %d %s", code, body)
		}
	})
}
