package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/httphead"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
)

// withGateways runs a process with a gateway, and before it a gateway of its own that has TLS, at "remote".
func withGateways(t *testing.T, c *config.Config, fn func(addr map[string]string)) {
	t.Helper()
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		g, certs := gatewayConfig(t), componentCerts(t)
		g.Target, g.SelfTracing.Enabled = "gateway", false
		g.Gateway.TLS.CertFile, g.Gateway.TLS.KeyFile = certs.CertFile, certs.KeyFile
		g.Frontend.MCPAllowedOrigins = c.Frontend.MCPAllowedOrigins
		g.Gateway.Upstreams.Tempo, g.Gateway.Upstreams.Jaeger = addr["ports.tempo"], addr["ports.jaeger"]
		runFor(t, g, func(own map[string]string) {
			addr["remote"] = own["ports.gateway"]
			fn(addr)
		})
	})
}

const readerHeaders = "Host: clew.test\r\nX-Scope-OrgID: id-of-a\r\nAuthorization: Bearer reader-a\r\n"

// sendWhole sends HTTP/1 requests on one connection, each to its end before it reads the response, as
// simple clients do. It returns the last response.
func sendWhole(addr string, secure bool, requests ...string) (code int, body string, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, "", err
	}
	defer conn.Close()
	if secure {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	in := bufio.NewReader(conn)
	for _, request := range requests {
		if _, err := io.WriteString(conn, request); err != nil {
			return 0, "", err
		}
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return 0, "", err
		}
		b, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil {
			return 0, "", err
		}
		code, body = resp.StatusCode, string(b)
	}
	return code, body, nil
}

// TestTooLongQueriesNameTheLimit sends queries from just above frontend.max_url_bytes to far above it.
func TestTooLongQueriesNameTheLimit(t *testing.T) {
	const key, below = "frontend.max_url_bytes", "/api/traces/v1/a"
	withGateways(t, gatewayConfig(t), func(addr map[string]string) {
		h2 := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
		h2.Protocols.SetHTTP2(true)
		h2.Protocols.SetUnencryptedHTTP2(true)
		defer h2.CloseIdleConnections()
		var all sync.WaitGroup
		for _, size := range []int{65 << 10, 1 << 20, 8 << 20} {
			query := strings.Repeat("x", size)
			for _, to := range [][2]string{
				{"ports.tempo", "/api/search?q="}, {"ports.tempo", "/prometheus/api/v1/query?query="}, {"ports.jaeger", "/tempo/api/metrics/query_range?q="},
				{"ports.jaeger", "/api/clew/differences?q="}, {"ports.zipkin", "/api/v2/traces?annotationQuery="},
				{"ports.gateway", below + "/tempo/api/search?q="}, {"remote", below + "/tempo/api/metrics/query?q="}, {"remote", below + "/api/traces?tags="},
			} {
				all.Go(func() {
					short, long := "GET /nothing HTTP/1.1\r\n"+readerHeaders+"\r\n", "GET "+to[1]+query+" HTTP/1.1\r\n"+readerHeaders+"\r\n"
					if code, body, err := sendWhole(addr[to[0]], to[0] == "remote", short, long); code != 414 || !strings.Contains(body, key) {
						t.Errorf("%s, %d bytes: %d %.200s %v", to, size, code, body, err)
					}
					if size > httphead.HTTP2Allowance {
						return
					}
					scheme := map[bool]string{false: "http://", true: "https://"}[to[0] == "remote"]
					r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+addr[to[0]]+to[1]+query, http.NoBody)
					r.Header.Set("Authorization", "Bearer reader-a")
					resp, err := h2.RoundTrip(r)
					if err != nil {
						t.Errorf("%s, %d bytes over HTTP/2: %.200v", to, size, err)
						return
					}
					defer resp.Body.Close()
					if body, _ := io.ReadAll(resp.Body); resp.StatusCode != 414 || !strings.Contains(string(body), key) {
						t.Errorf("%s, %d bytes over HTTP/2: %s %.200s", to, size, resp.Status, body)
					}
				})
			}
			for port, prefix := range map[string][2]string{"ports.tempo": {}, "ports.gateway": {below, "/tempo"}, "remote": {below, "/tempo"}} {
				for _, post := range [][3]string{
					{prefix[0] + "/prometheus/api/v1/query", "application/x-www-form-urlencoded", "query=" + query},
					{prefix[0] + prefix[1] + "/api/mcp", "application/json", modelCall(1, "traceql-search", `{"query":"`+query+`"}`)},
				} {
					all.Go(func() {
						request := fmt.Sprintf("POST %s HTTP/1.1\r\n%sAccept: application/json, text/event-stream\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s", post[0], readerHeaders, post[1], len(post[2]), post[2])
						if code, body, err := sendWhole(addr[port], port == "remote", request); !strings.Contains(body, key) {
							t.Errorf("%s%s, %d bytes: %d %.200s %v", port, post[0], size, code, body, err)
						}
					})
				}
			}
			all.Wait()
		}
		for port, method := range map[string]string{
			"ports.tempo": tempoapi.StreamingService + "/Search", "ports.tempo_grpc": tempoapi.StreamingService + "/Search", "ports.gateway": tempoapi.StreamingService + "/Search",
			"remote":       tempoapi.StreamingService + "/Search",
			"ports.jaeger": jaegerapi.ServiceV3 + "/FindTraces", "ports.jaeger_query_grpc": jaegerapi.ServiceV2 + "/FindTraces",
		} {
			for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
				if err := callWith(t, addr[port], port == "remote", method, message(8, strings.Repeat("x", 2<<20)), options...); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), key) {
					t.Errorf("%s over gRPC, %d options: %v", port, len(options), err)
				}
			}
		}
		if err := callWith(t, addr["ports.tempo_grpc"], false, tempoapi.StreamingService+"/Search", message(8, "{}"), grpc.UseCompressor(gzip.Name)); err != nil {
			t.Errorf("a short compressed query: %v", err)
		}
		// The limit is for each request, not for the connection, and it tells headers from the URL.
		request := "GET /api/echo HTTP/1.1\r\nCookie: " + strings.Repeat("x", 100<<10) + "\r\n" + readerHeaders
		if code, body, err := sendWhole(addr["ports.tempo"], false, request+"\r\n", request+"\r\n", request+"\r\n"); code != 200 {
			t.Errorf("three requests with long headers: %d %s %v", code, body, err)
		}
		if code, body, err := sendWhole(addr["ports.tempo"], false, request+"X-More: "+strings.Repeat("x", 1<<20)+"\r\n\r\n"); code != 431 || !strings.Contains(body, key) {
			t.Errorf("too long headers: %d %s %v", code, body, err)
		}
	})
}

// callWith sends one message over gRPC, and returns the error of the first reply.
func callWith(t *testing.T, addr string, secure bool, method, request string, options ...grpc.CallOption) error {
	t.Helper()
	transport := insecure.NewCredentials()
	if secure {
		transport = credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})
	}
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(transport))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var m emptypb.Empty
	m.ProtoReflect().SetUnknown([]byte(request))
	return conn.Invoke(metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "a", "authorization", "Bearer reader-a"), "/"+method, &m, &m, options...)
}
