package gateway

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestEarlyResponse sends the end of a body only after the response has begun. The component echoes it.
func TestEarlyResponse(t *testing.T) {
	component := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("early") {
			_ = http.NewResponseController(w).EnableFullDuplex()
			_ = http.NewResponseController(w).Flush()
		}
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "got %s.", body)
	}))
	component.Config.Protocols = new(http.Protocols)
	component.Config.Protocols.SetHTTP1(true)
	component.Config.Protocols.SetUnencryptedHTTP2(true)
	component.Start()
	defer component.Close()
	for _, http2 := range []bool{false, true} {
		proxy := remote(component.Listener.Addr().String(), http2, nil, slog.New(slog.DiscardHandler))
		g, err := New(write(t, t.TempDir(), twoTenants, roles), Options{Upstreams: &Upstreams{OTLPHTTP: proxy, Jaeger: proxy}})
		if err != nil {
			t.Fatal(err)
		}
		front := httptest.NewServer(g)
		t.Cleanup(front.Close)
		for _, c := range []struct{ method, path, before, after, want string }{
			{"POST", "/v1/traces?early", "ab", "cd", "got abcd."},
			{"GET", "/api/services?early", "ab", "cd", "got ."},
			{"POST", "/v1/traces", "abcd", "", "got abcd."},
		} {
			t.Run(fmt.Sprint(c.method, strings.ReplaceAll(c.path, "/", " "), " HTTP2 ", http2), func(t *testing.T) {
				conn, err := net.Dial("tcp", front.Listener.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(time.Minute))
				fmt.Fprintf(conn, "%s %sa%s HTTP/1.1\r\nHost: clew\r\nAuthorization: Bearer ann\r\nContent-Length: 4\r\n\r\n%s", c.method, tenantPrefix, c.path, c.before)
				response, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				fmt.Fprint(conn, c.after)
				if got, err := io.ReadAll(response.Body); err != nil || string(got) != c.want {
					t.Errorf("%q, %v, want %q", got, err, c.want)
				}
				if early := c.after != ""; response.Close != early {
					t.Errorf("the connection is closed: %t", response.Close)
				}
			})
		}
	}
}

// A gRPC error is a head that ends its stream. Flushed on its own, it reads as an internal error, which no sender retries.
// The proxy flushes from another goroutine, so only some calls would show that.
func TestGRPCErrorStaysInOnePiece(t *testing.T) {
	component := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		writeError(w, r, http.StatusServiceUnavailable, "try again")
	}))
	component.Config.Protocols = new(http.Protocols)
	component.Config.Protocols.SetUnencryptedHTTP2(true)
	component.Start()
	defer component.Close()
	proxy := remote(component.Listener.Addr().String(), true, nil, slog.New(slog.DiscardHandler))
	for i := range 300 {
		w := httptest.NewRecorder()
		proxy.ServeHTTP(w, request("POST", exportMethod, "", "Content-Type", "application/grpc"))
		if w.Flushed || w.Header().Get("Grpc-Message") != "try again" {
			t.Fatalf("call %d: flushed %t, %v", i, w.Flushed, w.Header())
		}
	}
}
