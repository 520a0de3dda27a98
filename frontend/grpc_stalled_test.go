package frontend

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// TestStalledClients checks that a handler ends when its client stops reading an endless response.
func TestStalledClients(t *testing.T) {
	const patience = 50 * time.Millisecond
	piece, ended := make([]byte, 1<<20), make(chan struct{}, 1)
	await := func(what string) {
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Fatalf("%s: the handler goes on", what)
		}
	}

	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		rec := &recorder{ResponseWriter: w, timeout: patience}
		for err := error(nil); err == nil; {
			_, err = rec.Write(piece)
		}
		ended <- struct{}{}
	}))
	defer web.Close()
	conn, err := net.Dial("tcp", web.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Write([]byte("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"))
	await("HTTP")

	s := grpc.NewServer(grpc.ChainStreamInterceptor(endStalled(patience)), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) (err error) {
		for err == nil {
			err = s.SendMsg(wrapperspb.Bytes(piece))
		}
		ended <- struct{}{}
		return err
	}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	defer s.Stop()
	client, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/some/method"); err != nil {
		t.Fatal(err)
	}
	await("gRPC")
}
