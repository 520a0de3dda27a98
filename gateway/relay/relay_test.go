package relay

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // clients use it
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// echo answers with what it gets, and says who the relay takes the caller for.
func echo(t testing.TB) string {
	t.Helper()
	s := grpc.NewServer(grpc.MaxRecvMsgSize(16<<20), grpc.InitialWindowSize(256<<10), grpc.InitialConnWindowSize(connectionWindow)) // as distributors do
	s.RegisterService(&grpc.ServiceDesc{ServiceName: "echo", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{MethodName: "Say",
		Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			in := new(wrapperspb.BytesValue)
			if err := decode(in); err != nil {
				return nil, err
			}
			md, _ := metadata.FromIncomingContext(ctx)
			_ = grpc.SetTrailer(ctx, metadata.Pairs("who", strings.Join(md.Get("who"), ","), "secret", strings.Join(md.Get("secret"), ",")))
			if string(in.Value) == "fail" {
				return nil, status.Error(codes.DataLoss, "100 % wrong: ä")
			}
			return in, nil
		}}}}, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	servers[l.Addr().String()] = s
	return l.Addr().String()
}

// servers are those of echo, by address.
var servers = map[string]*grpc.Server{}

// open starts a relay to an address.
func open(t testing.TB, to func() string) (s *Server, address string) {
	t.Helper()
	return start(t, Options{
		Dial:      func(context.Context) (net.Conn, error) { return net.Dial("tcp", to()) },
		Authorize: func(_ context.Context, c *Call) ([]hpack.HeaderField, error) { return decide(c) },
	})
}

// decide lets through who has no bad secret, as ann.
func decide(c *Call) (out []hpack.HeaderField, err error) {
	for _, f := range c.Fields {
		switch {
		case f.Name == "secret" && f.Value != "good" && f.Value != "slow":
			return nil, status.Error(codes.PermissionDenied, "100 % no")
		case f.Name != "secret":
			out = append(out, f)
		}
	}
	return append(out, hpack.HeaderField{Name: "who", Value: "ann"}), nil
}

func start(t testing.TB, o Options) (s *Server, address string) {
	t.Helper()
	o.Logger = slog.New(slog.DiscardHandler)
	o.MaxHeld = cmp.Or(o.MaxHeld, 64<<20)
	s = New(o)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		l.Close()
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		s.Stop(ctx)
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, l.Addr().String()
}

func dial(t testing.TB, address string) *grpc.ClientConn {
	t.Helper()
	c, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(16<<20)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// say sends bytes as somebody with a secret, and looks at what comes back.
func say(ctx context.Context, c *grpc.ClientConn, secret string, b []byte, o ...grpc.CallOption) error {
	var trailer metadata.MD
	out := new(wrapperspb.BytesValue)
	ctx = metadata.AppendToOutgoingContext(ctx, "secret", secret, "odd", strings.Repeat("x", len(b)%5000))
	if err := c.Invoke(ctx, "/echo/Say", &wrapperspb.BytesValue{Value: b}, out, append(o, grpc.Trailer(&trailer))...); err != nil {
		return err
	}
	if !bytes.Equal(out.Value, b) {
		return fmt.Errorf("%d bytes came back as %d others", len(b), len(out.Value))
	}
	if who := trailer.Get("who"); len(who) != 1 || who[0] != "ann" || strings.Join(trailer.Get("secret"), "") != "" {
		return fmt.Errorf("the server knows %v", trailer)
	}
	return nil
}

// TestCalls sends messages of all sizes at the same time, some of which are refused.
func TestCalls(t *testing.T) {
	to := echo(t)
	_, at := open(t, func() string { return to })
	c := dial(t, at)
	seed := testseed.New(t)
	var all sync.WaitGroup
	for worker := range 8 {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(worker)))
			for range 40 {
				b := make([]byte, rng.IntN([]int{2, 20_000, 300_000}[rng.IntN(3)]))
				for i := range b {
					b[i] = byte(rng.Uint32() % 7)
				}
				var o []grpc.CallOption
				if rng.IntN(2) == 0 {
					o = append(o, grpc.UseCompressor("gzip"))
				}
				if rng.IntN(3) == 0 {
					if err := say(t.Context(), c, "bad", b, o...); status.Code(err) != codes.PermissionDenied || status.Convert(err).Message() != "100 % no" {
						t.Errorf("a call that is refused: %v", err)
					}
				} else if err := say(t.Context(), c, "good", b, o...); err != nil {
					t.Errorf("%d bytes: %v", len(b), err)
				}
			}
		})
	}
	all.Wait()
	if err := say(t.Context(), c, "good", []byte("fail")); status.Code(err) != codes.DataLoss || status.Convert(err).Message() != "100 % wrong: ä" {
		t.Errorf("an error of the server: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := say(ctx, c, "good", nil); status.Code(err) != codes.Canceled {
		t.Errorf("cancelled: %v", err)
	}
}

// TestServerUnreachable has the server go away and come back as another one.
func TestServerUnreachable(t *testing.T) {
	var to atomic.Value
	nobody, _ := porttest.Closed(t)
	to.Store(nobody)
	_, at := open(t, func() string { return to.Load().(string) })
	c := dial(t, at)
	err := say(t.Context(), c, "good", nil)
	if st := status.Convert(err); st.Code() != codes.Unavailable || !strings.HasPrefix(st.Message(), "the distributor does not answer") || len(st.Details()) != 1 {
		t.Errorf("no server: %v, want a status that clients try again after", err)
	}
	if err := say(t.Context(), c, "bad", nil); status.Code(err) != codes.PermissionDenied {
		t.Errorf("no server, and a call that is refused: %v", err)
	}
	to.Store(echo(t))
	testwait.NoError(t, "a new connection reaches the server", func() error { return say(t.Context(), c, "good", nil) })
}

// TestServerFails has the server end while it works, and one that takes connections and says
// nothing of HTTP/2.
func TestServerFails(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	came := make(chan *grpc.Server, 1)
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		came <- nil
		<-s.Context().Done()
		return nil
	}))
	go func() { _ = s.Serve(l) }()
	_, at := open(t, func() string { return l.Addr().String() })
	c := dial(t, at)
	go func() { <-came; s.Stop() }()
	err = say(t.Context(), c, "good", []byte("spans"))
	if status.Code(err) != codes.Unavailable {
		t.Errorf("the server ends: %v, want a status that clients try again after", err)
	}

	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	go func() {
		for {
			c, err := mute.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	_, at = open(t, func() string { return mute.Addr().String() })
	err = say(t.Context(), dial(t, at), "good", []byte("spans"))
	if st := status.Convert(err); st.Code() != codes.Unavailable || !strings.HasPrefix(st.Message(), "the distributor does not answer") {
		t.Errorf("connections end at once: %v, want a status", err)
	}
}

// TestSlowAuthorize has somebody ask for decisions that do not come: other calls of the
// same connection go on, also when many bytes wait.
func TestSlowAuthorize(t *testing.T) {
	to := echo(t)
	answer := make(chan struct{})
	s, at := start(t, Options{
		Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) },
		Authorize: func(ctx context.Context, c *Call) ([]hpack.HeaderField, error) {
			if slices.Contains(c.Fields, hpack.HeaderField{Name: "secret", Value: "slow"}) {
				select {
				case <-answer:
				case <-ctx.Done():
				}
			}
			return decide(c)
		},
	})
	c := dial(t, at)
	var slow sync.WaitGroup
	for range 80 { // more than the window of a connection
		slow.Go(func() {
			if err := say(t.Context(), c, "slow", make([]byte, 1<<20)); err != nil {
				t.Error(err)
			}
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 20 {
		if err := say(ctx, c, "good", make([]byte, 1<<20)); err != nil {
			t.Fatalf("another call waits: %v", err)
		}
	}
	testwait.Until(t, "more than the window of a connection is held", func() bool { return s.heldBytes.Load() >= connectionWindow })
	left, leave := context.WithTimeout(ctx, 10*time.Millisecond)
	defer leave()
	if err := say(left, c, "slow", make([]byte, 1<<20)); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a client that does not wait: %v", err)
	}
	close(answer)
	slow.Wait()
	if n := s.heldBytes.Load(); n != 0 {
		t.Errorf("%d bytes are held when all calls have ended", n)
	}
}

// TestClientCancels has a client go while somebody decides on its call: nobody decides for it
// any longer, and nothing of it is left.
func TestClientCancels(t *testing.T) {
	to := echo(t)
	asked, left := make(chan struct{}), make(chan struct{})
	s, at := start(t, Options{
		Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) },
		Authorize: func(ctx context.Context, _ *Call) ([]hpack.HeaderField, error) {
			close(asked)
			<-ctx.Done()
			close(left)
			return nil, ctx.Err()
		},
	})
	c := dial(t, at)
	go func() { <-asked; c.Close() }()
	if err := say(t.Context(), c, "good", make([]byte, 100_000)); status.Code(err) != codes.Canceled {
		t.Errorf("the client has left: %v", err)
	}
	<-left
	testwait.Until(t, "nothing is held", func() bool { return s.heldBytes.Load() == 0 })
}

// TestServerShutdown has servers stop and others take their place, while clients call: a call goes
// elsewhere by itself, also if somebody is still deciding on it. One may meet several servers in
// turn that leave, and is refused then, as one that may be made again.
func TestServerShutdown(t *testing.T) {
	var to atomic.Value
	to.Store(echo(t))
	stop := make(chan struct{})
	slow := make(chan chan struct{}) // who gets one decides when it is closed
	_, at := start(t, Options{
		Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to.Load().(string)) },
		Authorize: func(ctx context.Context, c *Call) ([]hpack.HeaderField, error) {
			select {
			case until := <-slow:
				select {
				case <-until:
				case <-ctx.Done():
				}
			default:
			}
			return decide(c)
		},
	})
	c := dial(t, at)
	var all sync.WaitGroup
	var calls, refused atomic.Int64
	for range 8 {
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				err := say(t.Context(), c, "good", make([]byte, 10_000))
				if status.Code(err) == codes.Unavailable && !strings.Contains(err.Error(), "EOF") && refused.Add(1) <= 30 {
					continue
				}
				if err != nil {
					t.Errorf("while servers change: %v", err)
					return
				}
				calls.Add(1)
			}
		})
	}
	for range 10 {
		old := servers[to.Load().(string)]
		before := calls.Load()
		testwait.Until(t, "20 calls have been answered", func() bool { return calls.Load() >= before+20 || t.Failed() })
		to.Store(echo(t))
		left := make(chan struct{})
		for range 3 {
			slow <- left
		}
		old.GracefulStop()
		close(left)
	}
	close(stop)
	all.Wait()
}

// TestPadding sends more padding than the windows of a stream and of a connection let pass, if
// nobody says that it has been taken.
func TestPadding(t *testing.T) {
	to := echo(t)
	_, at := open(t, func() string { return to })
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	f := http2.NewFramer(c, c)
	f.ReadMetaHeaders = hpack.NewDecoder(headerTableSize, nil)
	_, _ = io.WriteString(c, http2.ClientPreface)
	_ = f.WriteSettings()
	var fields bytes.Buffer
	enc := hpack.NewEncoder(&fields)
	for _, h := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", "/echo/Say"}, {":authority", "x"}, {"content-type", "application/grpc"}, {"te", "trailers"}} {
		_ = enc.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
	}
	_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: fields.Bytes(), EndHeaders: true})
	const frames = 3000
	message, _ := proto.Marshal(&wrapperspb.BytesValue{Value: make([]byte, frames)})
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	room := map[uint32]int{0: initialWindow, 1: initialWindow}
	for len(body) > 0 || room[2] == 0 {
		for len(body) > 0 && min(room[0], room[1]) > 257 {
			part := body[:1]
			if len(body) < 10 {
				part = body
			}
			body = body[len(part):]
			if err := f.WriteDataPadded(1, len(body) == 0, part, make([]byte, 255)); err != nil {
				t.Fatal(err)
			}
			room[0], room[1] = room[0]-256-len(part), room[1]-256-len(part)
		}
		got, err := f.ReadFrame()
		if err != nil {
			t.Fatalf("%d bytes are left: %v", len(body), err)
		}
		switch got := got.(type) {
		case *http2.WindowUpdateFrame:
			room[got.StreamID] += int(got.Increment)
		case *http2.SettingsFrame:
			if v, ok := got.Value(http2.SettingInitialWindowSize); ok {
				room[1] += int(v) - initialWindow
			}
		case *http2.MetaHeadersFrame:
			if got.StreamEnded() {
				room[2] = 1
				for _, h := range got.Fields {
					if h.Name == "grpc-status" && h.Value != "0" {
						t.Errorf("the call fails: %v", got.Fields)
					}
				}
			}
		}
	}
}

// TestMaxHeld has more wait for decisions than may.
func TestMaxHeld(t *testing.T) {
	to := echo(t)
	_, at := start(t, Options{
		MaxHeld: 50_000,
		Dial:    func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) },
		Authorize: func(ctx context.Context, c *Call) ([]hpack.HeaderField, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	})
	err := say(t.Context(), dial(t, at), "good", make([]byte, 60_000))
	if st := status.Convert(err); st.Code() != codes.Unavailable || len(st.Details()) != 1 {
		t.Errorf("%v, want a status that clients try again after", err)
	}
}

// TestStop lets a call end that is under way.
func TestStop(t *testing.T) {
	to := echo(t)
	s, at := open(t, func() string { return to })
	c := dial(t, at)
	if err := say(t.Context(), c, "good", nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s.Stop(ctx)
	if ctx.Err() != nil {
		t.Error("a client without calls holds up the end")
	}
}

// TestMalformedFrames sends what is no HTTP/2, or bad HTTP/2.
func TestMalformedFrames(t *testing.T) {
	to := echo(t)
	_, at := open(t, func() string { return to })
	settings := "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	for name, bytes := range map[string]string{
		"HTTP/1":           "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
		"no settings":      http2.ClientPreface + "\x00\x00\x08\x06\x00\x00\x00\x00\x00\x01\x02\x03\x04\x05\x06\x07\x08",
		"a giant frame":    http2.ClientPreface + settings + "\xff\xff\xff\x00\x00\x00\x00\x00\x01",
		"giant headers":    http2.ClientPreface + settings + "\x0f\xff\xff\x01\x04\x00\x00\x00\x01",
		"bad headers":      http2.ClientPreface + settings + "\x00\x00\x03\x01\x04\x00\x00\x00\x01\xff\xff\xff",
		"padding alone":    http2.ClientPreface + settings + "\x00\x00\x01\x01\x0c\x00\x00\x00\x01\x05",
		"continuation":     http2.ClientPreface + settings + "\x00\x00\x00\x09\x04\x00\x00\x00\x01",
		"settings of 5 by": http2.ClientPreface + settings + "\x00\x00\x05\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00",
	} {
		c, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.WriteString(c, bytes); err != nil {
			t.Error(err)
		}
		if err := untilReset(c); isTimeout(err) {
			t.Errorf("%s: the connection stays", name)
		}
		c.Close()
	}
}

// untilReset reads until the connection ends, or a stream is reset.
func untilReset(c net.Conn) error {
	r := http2.NewFramer(nil, c)
	for {
		f, err := r.ReadFrame()
		if _, reset := f.(*http2.RSTStreamFrame); reset || err != nil {
			return err
		}
	}
}

func isTimeout(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}

// TestClientLeavesInHandshake: the connection that was made for it is closed.
func TestClientLeavesInHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		client, near := net.Pipe()
		server, far := net.Pipe()
		defer far.Close()
		s := New(Options{Logger: slog.New(slog.DiscardHandler), MaxHeld: 1 << 20, Dial: func(context.Context) (net.Conn, error) { return server, nil }})
		defer s.Stop(t.Context())
		var closed atomic.Bool
		go func() { _, _ = io.WriteString(far, settings) }()
		go func() { _, _ = io.Copy(io.Discard, far); closed.Store(true) }()
		go func() { _, _ = io.WriteString(client, http2.ClientPreface+settings) }()
		time.AfterFunc(time.Second, func() { client.Close() }) // it has not read the answer
		err := s.serveConn(near)
		if synctest.Wait(); err == nil || !closed.Load() {
			t.Errorf("the client ends with %v; its server's connection is closed: %t", err, closed.Load())
		}
	})
}

// FuzzFrames sends a client's bytes to the relay, whose server reads everything.
func FuzzFrames(f *testing.F) {
	settings := "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	f.Add([]byte(settings + "\x00\x00\x01\x01\x05\x00\x00\x00\x01\x82"))
	s := New(Options{Logger: slog.New(slog.DiscardHandler), MaxHeld: 1 << 20, Authorize: func(_ context.Context, c *Call) ([]hpack.HeaderField, error) { return c.Fields, nil },
		Dial: func(context.Context) (net.Conn, error) {
			server, far := net.Pipe()
			go func() {
				go func() { _, _ = io.WriteString(far, settings) }()
				_, _ = io.Copy(io.Discard, far)
				far.Close()
			}()
			return server, nil
		}})
	f.Cleanup(func() { s.Stop(context.Background()) })
	f.Fuzz(func(t *testing.T, b []byte) {
		client, near := net.Pipe()
		var all sync.WaitGroup
		all.Go(func() { _ = s.serveConn(near); near.Close() })
		all.Go(func() { _, _ = io.Copy(io.Discard, client) })
		_, _ = client.Write(append([]byte(http2.ClientPreface), b...))
		client.Close()
		all.Wait()
	})
}

func BenchmarkRelay(b *testing.B) {
	to := echo(b)
	_, at := open(b, func() string { return to })
	c := dial(b, at)
	payload := make([]byte, 200<<10)
	b.SetBytes(int64(len(payload)))
	b.ReportAllocs()
	for b.Loop() {
		if err := say(b.Context(), c, "good", payload); err != nil {
			b.Fatal(err)
		}
	}
}
