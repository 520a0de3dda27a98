package relay

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // clients use it
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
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
	return serve(t, s)
}

// servers are those of serve, by address.
var servers = map[string]*grpc.Server{}

// open starts a relay to an address.
func open(t testing.TB, to func() string) (r *relay, address string) {
	t.Helper()
	return start(t, Options{
		Dial:      func(context.Context) (net.Conn, error) { return net.Dial("tcp", to()) },
		Authorize: decide,
	})
}

// decide lets through who has no bad secret, as ann.
func decide(_ context.Context, _ string, md metadata.MD) (metadata.MD, error) {
	if secret := first(md, "secret"); secret != "good" && secret != "slow" {
		return nil, status.Error(codes.PermissionDenied, "100 % no")
	}
	return metadata.Pairs("who", "ann", tenant.MetadataKey, cmp.Or(first(md, tenant.MetadataKey), "a")), nil
}

// start starts a relay, after adjust has changed it.
func start(t testing.TB, o Options, adjust ...func(*relay)) (r *relay, address string) {
	t.Helper()
	o.Logger = slog.New(slog.DiscardHandler)
	o.MaxRequestBytes = cmp.Or(o.MaxRequestBytes, 64<<20)
	r = newRelay(o)
	for _, change := range adjust {
		change(r)
	}
	return r, serve(t, r.server())
}

// serve runs a server until the test ends, and returns its address.
func serve(t testing.TB, s *grpc.Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	servers[l.Addr().String()] = s
	return l.Addr().String()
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
	r, at := start(t, Options{
		Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) },
		Authorize: func(ctx context.Context, method string, md metadata.MD) (metadata.MD, error) {
			if first(md, "secret") == "slow" {
				select {
				case <-answer:
				case <-ctx.Done():
				}
			}
			return decide(ctx, method, md)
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
	testwait.Until(t, "more than the window of a connection is held", func() bool { return r.budget.held() >= connectionWindow })
	left, leave := context.WithTimeout(ctx, 10*time.Millisecond)
	defer leave()
	if err := say(left, c, "slow", make([]byte, 1<<20)); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a client that does not wait: %v", err)
	}
	close(answer)
	slow.Wait()
	if n := r.budget.held(); n != 0 {
		t.Errorf("%d bytes are held when all calls have ended", n)
	}
}

// TestClientCancels has a client go while somebody decides on its call: nobody decides for it
// any longer, and nothing of it is left.
func TestClientCancels(t *testing.T) {
	to := echo(t)
	asked, left := make(chan struct{}), make(chan struct{})
	r, at := start(t, Options{
		Dial: func(context.Context) (net.Conn, error) { return net.Dial("tcp", to) },
		Authorize: func(ctx context.Context, _ string, _ metadata.MD) (metadata.MD, error) {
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
	testwait.Until(t, "nothing is held", func() bool { return r.budget.held() == 0 })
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
		Authorize: func(ctx context.Context, method string, md metadata.MD) (metadata.MD, error) {
			select {
			case until := <-slow:
				select {
				case <-until:
				case <-ctx.Done():
				}
			default:
			}
			return decide(ctx, method, md)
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
