package distributor

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"
	"uuid"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	protobuf "google.golang.org/protobuf/proto"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

const exportMethod = "/" + serviceName + "/Export"

// wireCodec sends []byte as it is, so that a client costs little.
type wireCodec struct{ encoding.CodecV2 }

func (c wireCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func dialWire(t testing.TB, d *Distributor) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(serveGRPC(t, d), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(wireCodec{encoding.GetCodecV2(proto.Name)})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func exportWire(ctx context.Context, conn *grpc.ClientConn, req []byte) error {
	return conn.Invoke(ctx, exportMethod, req, new(collectortrace.ExportTraceServiceResponse))
}

// ordinaryRequest is 500 spans in the usual encoding, about 220 KB.
func ordinaryRequest(t testing.TB) []byte {
	t.Helper()
	b, err := bigRequest(500).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	var m collectortrace.ExportTraceServiceRequest
	if err := protobuf.Unmarshal(b, &m); err != nil {
		t.Fatal(err)
	}
	if b, err = protobuf.Marshal(&m); err != nil {
		t.Fatal(err)
	}
	return b
}

// slowPusher fails if the bytes of a portion change while it has them.
type slowPusher struct {
	hold    time.Duration
	started chan struct{} // if not nil, gets a value for each push
	release chan struct{} // if not nil, is waited for
}

var seed = maphash.MakeSeed()

func (s slowPusher) Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
	raw, payload := maphash.Bytes(seed, p.Raw), maphash.Bytes(seed, p.Payload)
	if s.started != nil {
		s.started <- struct{}{}
	}
	if s.release != nil {
		<-s.release
	}
	time.Sleep(s.hold)
	if maphash.Bytes(seed, p.Raw) != raw || maphash.Bytes(seed, p.Payload) != payload {
		return portion.Receipt{}, errors.New("bytes of a portion have changed while it was pushed")
	}
	return portion.Receipt{}, nil
}

// TestRequestsWaitForMemory sends concurrent requests of many sizes, which together are several times the
// in-flight limit.
func TestRequestsWaitForMemory(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxRequestBytes, cfg.MaxInFlightBytes, cfg.PushTimeout = 1<<20, 2<<20, time.Minute
	d, err := New(cfg, replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, slowPusher{hold: time.Millisecond}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	conn := dialWire(t, d)
	web := httptest.NewServer(d.NewHTTPHandler())
	defer web.Close()
	// Those that turn out larger than expected wait in memory, and only so many may: others
	// are to come again.
	const clients, each = 12, 10
	var refused atomic.Int64
	var wg sync.WaitGroup
	for i := range clients {
		send := func(b []byte) (again bool) {
			if i%4 > 0 {
				err := exportWire(t.Context(), conn, b)
				if again = status.Code(err) == codes.Unavailable; err != nil && !again {
					t.Error(err)
				}
				return again
			}
			resp, err := http.Post(web.URL+"/v1/traces", typeProto, bytes.NewReader(b))
			if err != nil {
				t.Error(err)
				return false
			}
			if again = resp.StatusCode == http.StatusTooManyRequests; resp.StatusCode != http.StatusOK && !again {
				t.Error(resp.Status)
			}
			resp.Body.Close()
			return again
		}
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			for range each {
				b, _ := bigRequest(1 + rng.IntN(20)*rng.IntN(80)).MarshalProto()
				if send(b) {
					refused.Add(1)
					for send(b) {
						time.Sleep(time.Millisecond)
					}
				}
			}
		})
	}
	wg.Wait()
	if n := refused.Load(); n > clients*each/2 {
		t.Errorf("%d of %d requests were refused: want most to wait", n, clients*each)
	}
	web.CloseClientConnections()
	if !d.inFlight.TryAcquire(int64(cfg.MaxInFlightBytes)) {
		t.Error("bytes in flight were not given back")
	}
}

// TestRefusedBeforeItIsRead exhausts the in-flight limit. Both receivers must then refuse a request as
// soon as its headers have arrived.
func TestRefusedBeforeItIsRead(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxRequestBytes, cfg.MaxInFlightBytes, cfg.PushTimeout = 1<<20, 1<<20, 50*time.Millisecond
	p := slowPusher{started: make(chan struct{}), release: make(chan struct{})}
	d, err := New(cfg, replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, p), Options{})
	if err != nil {
		t.Fatal(err)
	}
	conn := dialWire(t, d)
	big, _ := bigRequest(2110).MarshalProto()
	if len(big) > 1<<20 || len(big) < 1<<20-minExpected {
		t.Fatalf("%d bytes", len(big))
	}
	first := make(chan error)
	go func() { first <- exportWire(t.Context(), conn, big) }()
	<-p.started

	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, exportMethod)
	if err != nil {
		t.Fatal(err)
	}
	err = stream.RecvMsg(new(collectortrace.ExportTraceServiceResponse)) // nothing was sent
	retry := false
	for _, detail := range status.Convert(err).Details() {
		_, retry = detail.(*errdetails.RetryInfo)
	}
	if status.Code(err) != codes.Unavailable || !retry {
		t.Errorf("gRPC: %v", err)
	}

	req := httptest.NewRequest(http.MethodPost, "/v1/traces", iotest.ErrReader(errors.New("the body was read")))
	req.Header.Set("Content-Type", typeProto)
	w := httptest.NewRecorder()
	d.NewHTTPHandler().ServeHTTP(w, req)
	if w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
		t.Errorf("HTTP: %d %s", w.Code, w.Body)
	}

	close(p.release)
	if err := <-first; err != nil {
		t.Error(err)
	}
	if !d.inFlight.TryAcquire(int64(cfg.MaxInFlightBytes)) {
		t.Error("bytes in flight were not given back")
	}
}

func TestExpect(t *testing.T) {
	d := newDistributor(t, nullPusher{}, false)
	if got := d.expectedSize("a"); got != minExpected {
		t.Errorf("at first: %d", got)
	}
	d.observeSize("a", 300_000)
	d.observeSize("a", 1000)
	if got := d.expectedSize("a"); got < 290_000 || got > 300_000 {
		t.Errorf("after a large one: %d", got)
	}
	for range 1000 {
		d.observeSize("a", 1000)
	}
	if got := d.expectedSize("a"); got != minExpected {
		t.Errorf("after many small ones: %d", got)
	}
	d.observeSize("a", 1<<40)
	if got := d.expectedSize("a"); got != int64(d.cfg.MaxRequestBytes) {
		t.Errorf("at most: %d", got)
	}
}

func TestBufferPool(t *testing.T) {
	p := bufferPool{rpc.NewBuffers(100_000)}
	for _, n := range []int{0, 1, rpc.MinBuffer, rpc.MinBuffer + 1, 16 << 10, 99_999, 131_072, 131_073, 1 << 20} {
		b := p.Get(n)
		if len(*b) != n {
			t.Errorf("asked for %d, got %d", n, len(*b))
		}
		p.Put(b)
		p.Put(&[]byte{1}) // not ours
	}
	for _, size := range []int{0, 1, rpc.MinBuffer - 1, rpc.MinBuffer, rpc.MinBuffer + 1, 50_000, 99_999, 100_000, 100_001, 300_000} {
		for _, hint := range []int{0, size, 1 << 20} {
			want := strings.Repeat("x", size)
			b, err := p.readAll(iotest.HalfReader(strings.NewReader(want)), hint, 100_000)
			if err != nil || string(*b) != want[:min(size, 100_001)] {
				t.Errorf("%d bytes, hint %d: got %d, %v", size, hint, len(*b), err)
				continue
			}
			p.Put(b)
		}
	}
	if _, err := p.readAll(iotest.TimeoutReader(iotest.OneByteReader(io.LimitReader(zeros{}, 10))), 0, 100); !errors.Is(err, iotest.ErrTimeout) {
		t.Error(err)
	}
}

// zeros reads zeros.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// BenchmarkReceive is a whole request over gRPC and loopback, client included,
// up to the Pusher.
func BenchmarkReceive(b *testing.B) {
	conn, req := dialWire(b, newDistributor(b, nullPusher{}, false)), ordinaryRequest(b)
	b.ReportAllocs()
	b.SetBytes(int64(len(req)))
	for b.Loop() {
		if err := exportWire(context.Background(), conn, req); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/500, "ns/span")
}
