package ingester_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

var now = uint64(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano())

// traceID is that of trace number k.
func traceID(k uint64) (id trace.ID) {
	binary.BigEndian.PutUint64(id[:], k*0x9E3779B97F4A7C15|1)
	binary.BigEndian.PutUint64(id[8:], k)
	return id
}

// payload is OTLP TracesData with spans [from, to) of trace number k.
func payload(k uint64, from, to int) []byte {
	field := func(dst []byte, num byte, b []byte) []byte {
		return append(binary.AppendUvarint(append(dst, num<<3|2), uint64(len(b))), b...)
	}
	var spans []byte
	id := traceID(k)
	for s := from; s < to; s++ {
		span := field(nil, 1, id[:])
		span = field(span, 2, binary.BigEndian.AppendUint64(nil, uint64(s+1)))
		span = field(span, 5, fmt.Appendf(nil, "op %d", s%7))
		span = binary.LittleEndian.AppendUint64(append(span, 7<<3|1), now+uint64(s))
		span = binary.LittleEndian.AppendUint64(append(span, 8<<3|1), now+uint64(s)+1000)
		spans = field(spans, 2, span)
	}
	return field(nil, 1, field(nil, 2, spans))
}

// client numbers portions as a distributor does.
type client struct {
	stream portion.Stream
	seq    uint64
}

func newClient(in *ingestertest.Instance, id tenant.ID) *client {
	return &client{stream: portion.Stream{Tenant: id, Boot: uuid.New(), Builder: in.Identity()}}
}

func (c *client) push(t testing.TB, in *ingestertest.Instance, raw []byte, spans int) error {
	c.seq++
	_, err := in.Push(t.Context(), &portion.Portion{Stream: c.stream, Seq: c.seq, Spans: spans,
		Payload: s2.Encode(nil, raw), RawSize: len(raw), ReceivedUnixNano: now})
	return err
}

// smallConfig cuts blocks and segments after a few pushes.
func smallConfig() ingester.Config {
	cfg := ingester.DefaultConfig()
	cfg.Block.MaxBytes = 1 << 20
	cfg.Log.SegmentBytes, cfg.Log.MaxBytes, cfg.Log.MinFreeBytes = 64<<10, 1<<30, 0
	return cfg
}

var errPower = errors.New("power cut")

// TestPowerCuts repeatedly cuts the power at a random disk operation on the same data: during pushes,
// cuts, builds, block commits, WAL drops and startup. Every second history uses a remote store, so blocks
// are staged, uploaded and added, and a request in flight at the power cut may still take effect. Every
// acknowledged span must be present exactly once, and no block may be partial.
func TestPowerCuts(t *testing.T) {
	histories := effort.Rounds(t, 15, 60, 3000)
	seed := testseed.New(t)
	inBubble(t, func(t *testing.T) { cutPower(t, seed, histories) })
}

// cutPower lives histories in a bubble: what waits for a timeout once the power is gone costs
// no time.
func cutPower(t *testing.T, seed uint64, histories int) {
	var cuts, spans int
	blocks, steps := [2]int{}, map[string]int{}
	everywhere := func() bool {
		return blocks[0] > 0 && blocks[1] > 0 && steps["Rename"]+steps["SyncDir"] > 0 && steps["request"] > 0
	}
	for h := 0; h < histories || !everywhere() && h < 10*histories; h++ { // by chance it takes some more
		w := &crashTest{t: t, rng: rand.New(rand.NewPCG(seed, uint64(h))), mem: vfs.NewMemory(), acked: map[key]int{}, steps: steps}
		if h%2 == 1 {
			w.bucket = &backendtest.Memory{Around: w.request}
		}
		for range 2 + w.rng.IntN(4) {
			w.round()
			cuts++
		}
		w.left.Store(math.MaxInt64)
		in, err := w.open(w.mem)
		if err != nil {
			t.Fatal(err)
		}
		w.check(in)
		if w.bucket != nil { // what was staged arrives
			if err := in.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			w.check(in)
		}
		for _, id := range tenants {
			blocks[h%2] += len(in.List(id).Blocks)
		}
		in.Stop()
		for _, n := range w.acked {
			spans += n
		}
		if t.Failed() {
			t.Fatalf("history %d", h)
		}
	}
	t.Logf("%d power cuts at %v: %d spans acknowledged, 0 lost, 0 doubled, %d blocks at the ends on the disk and elsewhere", cuts, steps, spans, blocks)
	if !everywhere() {
		t.Error("no cut fell into the making of a block")
	}
}

var tenants = []tenant.ID{"a", "b", tenant.ID("a").Logs()}

type key struct {
	tenant tenant.ID
	trace  uint64
}

type crashTest struct {
	t     *testing.T
	rng   *rand.Rand
	mem   *vfs.Memory
	next  uint64 // trace number
	mu    sync.Mutex
	acked map[key]int // spans of each trace that were acknowledged
	steps map[string]int

	left   atomic.Int64        // operations until the power is cut
	bucket *backendtest.Memory // where blocks go, nil: they stay on the disk
	only   bool                // requests to the bucket count, and nothing else
	late   bool                // the last request is carried out
}

func (w *crashTest) open(fs vfs.FS) (*ingestertest.Instance, error) {
	if w.bucket == nil {
		return ingestertest.TryOpen(w.t, fs, "data", smallConfig())
	}
	return ingestertest.OpenOn(w.t, fs, "data", smallConfig(), w.bucket)
}

// operate fails once the power is gone; last is the operation with which it goes.
func (w *crashTest) operate(op string) (last bool, err error) {
	n := w.left.Load()
	if !w.only || op == "request" || n <= 0 {
		n = w.left.Add(-1)
	}
	if n > 0 {
		return false, nil
	}
	if n == 0 {
		w.mu.Lock()
		w.steps[op]++
		w.mu.Unlock()
	}
	return n == 0, errPower
}

// request is one to the store elsewhere, which keeps its power.
func (w *crashTest) request(_, _ string, do func() error) error {
	last, err := w.operate("request")
	if err == nil {
		return do()
	}
	if last && w.late {
		_ = do() // nobody hears the answer
	}
	return err
}

// round runs an ingester until the power is cut.
func (w *crashTest) round() {
	w.only, w.late = w.bucket != nil && w.rng.IntN(2) == 0, w.rng.IntN(2) == 0
	w.left.Store(int64(1 + w.rng.IntN(300)))
	if w.only {
		w.left.Store(int64(1 + w.rng.IntN(40)))
	}
	in, err := w.open(&vfs.Faulty{FS: w.mem, Hook: func(op, _ string) (int, error) {
		_, err := w.operate(op)
		return 0, err
	}})
	if err == nil {
		w.load(in)
		in.Kill()
	}
	w.mem = w.mem.Crash(w.rng)
}

// load pushes from one client per tenant until the power is gone.
func (w *crashTest) load(in *ingestertest.Instance) {
	var wg sync.WaitGroup
	for _, id := range tenants {
		first, size, flush := w.next, 1+w.rng.IntN(400), 1+w.rng.IntN(12)
		w.next += 10_000
		wg.Go(func() {
			c := newClient(in, id)
			for k := first; k < first+10_000 && w.left.Load() > 0; k++ {
				// A trace comes in two pushes, which may fall into two blocks.
				for _, span := range [][2]int{{0, size / 2}, {size / 2, size}} {
					if span[0] == span[1] {
						continue
					}
					if c.push(w.t, in, payload(k, span[0], span[1]), span[1]-span[0]) != nil {
						return
					}
					w.mu.Lock()
					w.acked[key{id, k}] += span[1] - span[0]
					w.mu.Unlock()
				}
				if k%uint64(flush) == 0 {
					_ = in.Flush(timeout(w.t, 50*time.Millisecond)) // the power may be gone
				}
			}
		})
	}
	wg.Wait()
}

// check compares what is there with what was acknowledged.
func (w *crashTest) check(in *ingestertest.Instance) {
	for k, n := range w.acked {
		tr, err := in.Spans(k.tenant, traceID(k.trace))
		if err != nil {
			w.t.Fatalf("trace %d of %s: %v", k.trace, k.tenant, err)
		}
		if tr == nil {
			w.t.Fatalf("trace %d of %s is lost, with %d spans", k.trace, k.tenant, n)
		}
		ids := map[trace.SpanID]bool{}
		for i := range tr.Spans {
			ids[tr.Spans[i].ID] = true
		}
		// The last push of a round may be there without having been acknowledged.
		if len(ids) != len(tr.Spans) || len(ids) < n {
			w.t.Fatalf("trace %d of %s: %d spans, %d different ones, %d acknowledged", k.trace, k.tenant, len(tr.Spans), len(ids), n)
		}
		for _, other := range tenants {
			if other != k.tenant {
				if tr, err := in.Spans(other, traceID(k.trace)); tr != nil || err != nil {
					w.t.Fatalf("trace %d of %s is seen by %s", k.trace, k.tenant, other)
				}
			}
		}
	}
}
