package relay

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// through returns the options of a relay to a server that handles every call in one way.
func through(t *testing.T, handle func(grpc.ServerStream) error) Options {
	to := serve(t, grpc.NewServer(grpc.MaxRecvMsgSize(16<<20), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error { return handle(s) })))
	return Options{Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) }, Authorize: decide}
}

// accept reads a request, and sends an empty response.
func accept(s grpc.ServerStream) error {
	if err := s.RecvMsg(new(wrapperspb.BytesValue)); err != nil {
		return err
	}
	return s.SendMsg(new(wrapperspb.BytesValue))
}

// push sends size zeros for a tenant.
func push(ctx context.Context, c *grpc.ClientConn, id string, size int, o ...grpc.CallOption) error {
	ctx = metadata.AppendToOutgoingContext(ctx, "secret", "good", tenant.MetadataKey, id)
	return c.Invoke(ctx, "/echo/Say", wrapperspb.Bytes(make([]byte, size)), new(wrapperspb.BytesValue), o...)
}

func wantRetry(t *testing.T, what string, err error) {
	t.Helper()
	if st := status.Convert(err); st.Code() != codes.Unavailable || len(st.Details()) != 1 {
		t.Errorf("%s: %v, want a status with a retry delay", what, err)
	}
}

// A server's own UNAVAILABLE must not be taken for a server that does not answer.
func TestAnswerIsUnchanged(t *testing.T) {
	busy, _ := status.New(codes.Unavailable, "busy").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(7 * time.Second)})
	for _, c := range []struct {
		status          *status.Status
		header, trailer metadata.MD
	}{
		{status.New(codes.Unavailable, "stopping"), nil, nil},
		{busy, nil, metadata.Pairs("t", "1", "t", "2")},
		{busy, metadata.Pairs("h-bin", "\x00\xff"), metadata.Pairs("t", "1")},
	} {
		_, at := start(t, through(t, func(s grpc.ServerStream) error {
			_ = s.SetHeader(c.header)
			s.SetTrailer(c.trailer)
			return c.status.Err()
		}))
		var header, trailer metadata.MD
		err := push(t.Context(), dial(t, at), "a", 1, grpc.Header(&header), grpc.Trailer(&trailer))
		if !proto.Equal(status.Convert(err).Proto(), c.status.Proto()) || !slices.Equal(header["h-bin"], c.header["h-bin"]) || !slices.Equal(trailer["t"], c.trailer["t"]) {
			t.Errorf("got %v with %v and %v, want %v", err, header, trailer, c)
		}
	}
}

func TestDeadlineAndCancellationReachServer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	ended := make(chan time.Time)
	_, at := start(t, through(t, func(s grpc.ServerStream) error {
		cancel()
		<-s.Context().Done()
		deadline, _ := s.Context().Deadline()
		ended <- deadline
		return nil
	}))
	if err := push(ctx, dial(t, at), "a", 1); status.Code(err) != codes.Canceled {
		t.Errorf("got %v", err)
	}
	if left := time.Until(<-ended); left < 50*time.Minute || left > 70*time.Minute {
		t.Errorf("the server has %s, want an hour", left)
	}
}

// counted is gzip under another name. It counts the messages that are decompressed.
type counted struct {
	encoding.Compressor
	messages atomic.Int32
}

func (*counted) Name() string { return "counted" }

func (c *counted) Decompress(r io.Reader) (io.Reader, error) {
	c.messages.Add(1)
	return c.Compressor.Decompress(r)
}

var countedGzip = &counted{Compressor: encoding.GetCompressor("gzip")}

func init() { encoding.RegisterCompressor(countedGzip) }

func TestOnlyServerDecompresses(t *testing.T) {
	o := through(t, accept)
	o.MaxRequestBytes = 100_000
	_, at := start(t, o)
	c := dial(t, at)
	before := countedGzip.messages.Load()
	if err := push(t.Context(), c, "a", 8<<20, grpc.UseCompressor("counted")); err != nil || countedGzip.messages.Load() != before+1 {
		t.Errorf("%v, decompressed %d times", err, countedGzip.messages.Load()-before)
	}
	if err := push(t.Context(), c, "a", 100_000); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a request that is too large: %v", err)
	}
}

// TestBudget fills the budget with requests that the server does not answer.
func TestBudget(t *testing.T) {
	const size = 1500 << 10
	arrived, answer := make(chan struct{}, 9), make(chan struct{})
	r, at := start(t, through(t, func(s grpc.ServerStream) error {
		arrived <- struct{}{}
		select {
		case <-answer:
		case <-s.Context().Done():
		}
		return accept(s)
	}), func(r *relay) { r.budget.limit = 4 << 20 })
	c := dial(t, at)
	done := make(chan error, 2)
	for _, id := range []string{"a", "b"} {
		go func() { done <- push(t.Context(), c, id, size) }()
		<-arrived
		wantRetry(t, "more than half for one tenant", push(t.Context(), c, id, size))
	}
	wantRetry(t, "more than all", push(t.Context(), c, "c", size))
	close(answer)
	for range 2 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	testwait.Until(t, "nothing is held", func() bool { return r.budget.held() == 0 })
	if err := push(t.Context(), c, "c", size); err != nil {
		t.Error(err)
	}
}

// TestBudgetOfUnauthorizedCalls fills the budget with the calls of a tenant whose decisions do not come.
func TestBudgetOfUnauthorizedCalls(t *testing.T) {
	o := through(t, accept)
	o.Authorize = func(ctx context.Context, method string, md metadata.MD) (metadata.MD, error) {
		if first(md, tenant.MetadataKey) == "slow" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return decide(ctx, method, md)
	}
	r, at := start(t, o, func(r *relay) { r.budget.limit = 2 * streamWindow })
	c := dial(t, at)
	go func() { _ = push(t.Context(), c, "slow", 1) }()
	testwait.Until(t, "a call waits", func() bool { return r.budget.held() > 0 })
	wantRetry(t, "another call", push(t.Context(), c, "slow", 1))
	if err := push(t.Context(), c, "quick", 1); err != nil {
		t.Errorf("another tenant: %v", err)
	}
}

// Only a call of one whole message reaches the server.
func TestOddCalls(t *testing.T) {
	for name, c := range map[string]struct {
		messages int
		ends     bool
		want     codes.Code
	}{
		"no message":   {0, true, codes.Internal},
		"two messages": {2, true, codes.Internal},
		"no end":       {1, false, codes.DeadlineExceeded},
	} {
		r, at := start(t, through(t, accept), func(r *relay) {
			if !c.ends {
				r.readTimeout = 50 * time.Millisecond
			}
		})
		s, err := dial(t, at).NewStream(metadata.AppendToOutgoingContext(t.Context(), "secret", "good"), &grpc.StreamDesc{ClientStreams: true}, "/echo/Say")
		if err != nil {
			t.Fatal(err)
		}
		for range c.messages {
			_ = s.SendMsg(wrapperspb.Bytes([]byte("spans")))
		}
		if c.ends {
			_ = s.CloseSend()
		}
		if err := s.RecvMsg(new(wrapperspb.BytesValue)); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
		testwait.Until(t, "nothing is held", func() bool { return r.budget.held() == 0 })
	}
}

// closeCounter counts the connections that are open.
type closeCounter struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

func (c *closeCounter) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

func TestEachClientHasItsConnection(t *testing.T) {
	o := through(t, accept)
	var open atomic.Int32
	connect := o.Dial
	o.Dial = func(ctx context.Context) (net.Conn, error) {
		c, err := connect(ctx)
		open.Add(1)
		return &closeCounter{Conn: c, open: &open}, err
	}
	_, at := start(t, o)
	a, b := dial(t, at), dial(t, at)
	for _, c := range []*grpc.ClientConn{a, b, a, b} {
		if err := push(t.Context(), c, "a", 1); err != nil {
			t.Fatal(err)
		}
	}
	if open.Load() != 2 {
		t.Errorf("two clients have %d connections", open.Load())
	}
	a.Close()
	testwait.Until(t, "a connection ends with its client", func() bool { return open.Load() == 1 })
}

func TestAuthorizeSeesClientCertificate(t *testing.T) {
	own := httptest.NewTLSServer(nil) // for its certificate
	own.Close()
	o := through(t, accept)
	o.TLS = &tls.Config{Certificates: own.TLS.Certificates, ClientAuth: tls.RequestClientCert}
	o.Authorize = func(ctx context.Context, method string, md metadata.MD) (metadata.MD, error) {
		p, _ := peer.FromContext(ctx)
		if info, _ := p.AuthInfo.(credentials.TLSInfo); len(info.State.PeerCertificates) != 1 {
			return nil, status.Error(codes.Unauthenticated, "no certificate")
		}
		return decide(ctx, method, md)
	}
	_, at := start(t, o)
	c, err := grpc.NewClient(at, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{Certificates: own.TLS.Certificates, InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := push(t.Context(), c, "a", 1); err != nil {
		t.Error(err)
	}
}

// TestStop lets a call end that is under way, and is not held up by its idle client afterwards.
func TestStop(t *testing.T) {
	arrived, answer := make(chan struct{}), make(chan struct{})
	_, at := start(t, through(t, func(s grpc.ServerStream) error {
		close(arrived)
		<-answer
		return accept(s)
	}))
	c := dial(t, at)
	done, stopped := make(chan error, 1), make(chan struct{})
	go func() { done <- push(t.Context(), c, "a", 1) }()
	<-arrived
	s := servers[at]
	go func() { s.GracefulStop(); close(stopped) }()
	testwait.Until(t, "the client knows of the stop", func() bool { return c.GetState() != connectivity.Ready })
	close(answer)
	if err := <-done; err != nil {
		t.Error(err)
	}
	<-stopped
}
