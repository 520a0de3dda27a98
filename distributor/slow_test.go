package distributor

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// slowClients starts requests that never finish, more than the memory budget allows. It returns the
// endpoints for other clients, and the calls.
func slowClients(t *testing.T, maxReading time.Duration) (web *httptest.Server, conn *grpc.ClientConn, calls []grpc.ClientStream) {
	t.Helper()
	cfg := DefaultConfig()
	cfg.MaxRequestBytes, cfg.MaxInFlightBytes, cfg.PushTimeout = 1<<20, 1<<20, time.Minute
	d, err := New(cfg, replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, nullPusher{}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	d.slowBodyGrace, d.readTimeout = 50*time.Millisecond, maxReading
	d.observeSize("a", 1<<20) // each is taken for a large one
	web, conn = httptest.NewServer(d.NewHTTPHandler()), dialWire(t, d)
	t.Cleanup(func() { web.CloseClientConnections(); web.Close() })
	for range 8 {
		c, err := net.Dial("tcp", web.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		fmt.Fprintf(c, "POST /v1/traces HTTP/1.1\r\nHost: x\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\nx", typeProto, 1<<20)
		s, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, exportMethod)
		if err != nil {
			t.Fatal(err)
		}
		calls = append(calls, s)
	}
	return web, conn, calls
}

// TestSlowClients checks that slow clients do not block others. The others may be slow too on a busy
// machine.
func TestSlowClients(t *testing.T) {
	web, conn, _ := slowClients(t, time.Minute)
	for range 3 {
		if err := exportWire(t.Context(), conn, wireOf(t, false)); err != nil {
			t.Errorf("gRPC: %v", err)
		}
		resp, err := http.Post(web.URL+"/v1/traces", typeProto, bytes.NewReader(wireOf(t, false)))
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			t.Errorf("HTTP: %s", resp.Status)
		}
	}
}

// TestSlowCallsEnd checks that a call ends if its message never arrives.
func TestSlowCallsEnd(t *testing.T) {
	_, _, calls := slowClients(t, 50*time.Millisecond)
	for _, s := range calls {
		if err := s.RecvMsg(new(collectortrace.ExportTraceServiceResponse)); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("a call whose message never comes ends with %v", err)
		}
	}
}

// TestIdleConnections tests a client that connects and sends no request.
func TestIdleConnections(t *testing.T) {
	d, err := New(DefaultConfig(), replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, nullPusher{}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	d.maxConnectionIdle = 50 * time.Millisecond
	conn := dialWire(t, d)
	for range 2 { // it can come back
		if err := exportWire(t.Context(), conn, wireOf(t, false)); err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		for s := conn.GetState(); s == connectivity.Ready; s = conn.GetState() {
			if !conn.WaitForStateChange(ctx, s) {
				t.Fatal("the connection stays")
			}
		}
		cancel()
	}
}

// TestManyBombs sends many small requests that expand hugely, while there is no memory for them. One of
// them may wait.
func TestManyBombs(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxRequestBytes, cfg.MaxInFlightBytes, cfg.PushTimeout = 1<<20, 2<<20-2*minExpected, time.Minute // not enough for two
	p := slowPusher{started: make(chan struct{}), release: make(chan struct{})}
	d, err := New(cfg, replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, p), Options{})
	if err != nil {
		t.Fatal(err)
	}
	d.slowBodyGrace = time.Minute
	conn := dialWire(t, d)
	first := make(chan error)
	big, _ := bigRequest(2110).MarshalProto()
	go func() { first <- exportWire(t.Context(), conn, big) }()
	<-p.started
	d.recentSize.Store(0) // as if all had been small of late

	const bombs = 20
	var streams []grpc.ClientStream
	for range bombs {
		s, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, exportMethod, grpc.UseCompressor("gzip"))
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, s)
	}
	testwait.Until(t, "memory is reserved for all as for small ones", func() bool {
		return testutil.ToFloat64(d.m.inFlight) >= float64(len(big)+bombs*minExpected)
	})
	results := make(chan codes.Code, bombs)
	for _, s := range streams {
		go func() {
			_ = s.SendMsg(make([]byte, 1<<20)) // RecvMsg says what is wrong
			_ = s.CloseSend()
			results <- status.Code(s.RecvMsg(new(collectortrace.ExportTraceServiceResponse)))
		}()
	}
	for range bombs - 1 {
		if got := <-results; got != codes.Unavailable {
			t.Errorf("got %s, want Unavailable", got)
		}
	}
	close(p.release)
	if got := <-results; got != codes.InvalidArgument { // zeros are no spans
		t.Errorf("the one that waited: got %s, want InvalidArgument", got)
	}
	if err := <-first; err != nil {
		t.Error(err)
	}
}
