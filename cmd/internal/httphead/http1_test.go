package httphead

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
)

type acceptAll struct {
	ptraceotlp.UnimplementedGRPCServer
}

// TestHTTP1ToGRPC sends OTLP over HTTP to a port for gRPC, which goes on serving gRPC.
func TestHTTP1ToGRPC(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(s, &acceptAll{})
	done := make(chan error)
	go func() {
		done <- s.Serve(AnswerHTTP1(l, func(path string) string { return "gRPC alone, not " + path }))
	}()
	defer func() { s.Stop(); <-done }()
	url := "http://" + l.Addr().String() + "/v1/traces"
	for _, kind := range []string{"application/x-protobuf", "application/json", "text/plain"} {
		resp, err := http.Post(url, kind, bytes.NewReader(make([]byte, 300_000)))
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		text := string(body)
		if kind == "application/x-protobuf" {
			st := new(status.Status)
			if err := proto.Unmarshal(body, st); err != nil {
				t.Errorf("%s: %v", kind, err)
			}
			text = st.Message
		}
		if err != nil || resp.StatusCode != http.StatusNotFound || !strings.Contains(text, "gRPC alone, not /v1/traces") {
			t.Errorf("%s: %s, %q, %v", kind, resp.Status, text, err)
		}
	}
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = ptraceotlp.NewGRPCClient(conn).Export(t.Context(), ptraceotlp.NewExportRequest())
	if err == nil || !strings.Contains(err.Error(), "method Export not implemented") {
		t.Errorf("gRPC: %v", err)
	}
}
