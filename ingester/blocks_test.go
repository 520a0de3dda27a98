package ingester_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"go.uber.org/goleak"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func timeout(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func blocksOf(in *ingestertest.Instance, id tenant.ID) []*manifest.Entry { return in.List(id).Blocks }

func wantSpans(t *testing.T, in *ingestertest.Instance, id tenant.ID, k uint64, n int) {
	t.Helper()
	tr, err := in.Spans(id, traceID(k))
	if err != nil || tr == nil || len(tr.Spans) != n {
		t.Fatalf("trace %d: %v, %v; want %d spans", k, tr, err, n)
	}
}

// TestCuts checks each rule for when a head becomes a block.
func TestCuts(t *testing.T) {
	for _, c := range []struct {
		name   string
		config func(*ingester.Config)
		keep   bool // pushing goes on
	}{
		{"size", func(c *ingester.Config) { c.Block.MaxBytes = 64 << 10 }, false},
		{"age", func(c *ingester.Config) { c.Block.MaxAge = time.Second }, true},
		{"idle", func(c *ingester.Config) { c.Block.MaxIdle = time.Second }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				cfg := ingester.DefaultConfig()
				c.config(&cfg)
				in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
				defer in.Stop()
				cl := newClient(in, "a")
				k := uint64(0)
				push := func() {
					k++
					if err := cl.push(t, in, payload(k, 0, 50), 50); err != nil {
						t.Fatal(err)
					}
				}
				push()
				testwait.Until(t, "a block", func() bool {
					if c.keep {
						push()
					}
					return len(blocksOf(in, "a")) > 0
				})
				m := in.Metas("a")[0]
				covered := m.Coverage[0].Intervals
				if len(m.Coverage) != 1 || len(covered) != 1 || covered[0].From != 1 || covered[0].To*50 != m.Rows {
					t.Errorf("the block has %d rows and covers %+v: want whole portions in order", m.Rows, m.Coverage)
				}
				for i := uint64(1); i <= k; i++ {
					wantSpans(t, in, "a", i, 50)
				}
			})
		})
	}
}

// TestCoveredIsDropped flushes everything. Memory and WAL space must be freed, and a restart must not
// replay the spans.
func TestCoveredIsDropped(t *testing.T) {
	fs := vfs.NewMemory()
	in := ingestertest.Open(t, fs, "data", smallConfig())
	cl := newClient(in, "a")
	for k := range uint64(100) {
		if err := cl.push(t, in, payload(k, 0, 50), 50); err != nil {
			t.Fatal(err)
		}
	}
	if err := in.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if st := in.Stats(); st.LiveBytes != 0 || st.LiveSpans != 0 || st.Waiting != 0 || len(st.Tenants) != 0 || st.Log.LiveBytes != 0 {
		t.Errorf("after a flush: %+v", st)
	}
	in.Stop()
	in = ingestertest.Open(t, fs, "data", smallConfig())
	defer in.Stop()
	if st := in.Stats(); st.LiveSpans != 0 || st.Log.LiveBytes != 0 {
		t.Errorf("after a start: %+v", st)
	}
	for k := range uint64(100) {
		wantSpans(t, in, "a", k, 50)
	}
}

// TestDiskFullWhileBuilding makes builds fail for a while. Nothing is lost, pushes are accepted until the
// budget is reached, and blocks are built once there is space again.
func TestDiskFullWhileBuilding(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var full atomic.Bool
		fs := &vfs.Faulty{FS: vfs.NewMemory(), Hook: func(op, name string) (int, error) {
			if full.Load() && op == "Write" && strings.Contains(name, "/store/") {
				return 10, syscall.ENOSPC
			}
			return 0, nil
		}}
		cfg := ingester.DefaultConfig()
		cfg.Block.MaxBytes, cfg.MaxLiveBytes = 1<<20, 4<<20
		in := ingestertest.Open(t, fs, "data", cfg)
		defer in.Stop()
		cl := newClient(in, "a")
		full.Store(true)
		var refusal *portion.Refusal
		pushed := uint64(0)
		for err := error(nil); err == nil; {
			if err = cl.push(t, in, payload(pushed, 0, 200), 200); err == nil {
				pushed++
			} else if !errors.As(err, &refusal) || refusal.Reason != "live_bytes" || refusal.RetryAfter <= 0 {
				t.Fatalf("push %d: %v; want a refusal for live_bytes", pushed, err)
			}
			if pushed > 1_000_000 {
				t.Fatal("the budget is not held")
			}
		}
		if n := len(blocksOf(in, "a")); n != 0 {
			t.Fatalf("%d blocks on a full disk", n)
		}
		for k := range pushed {
			wantSpans(t, in, "a", k, 200)
		}
		full.Store(false)
		testwait.Until(t, "room again", func() bool { return cl.push(t, in, payload(pushed, 0, 200), 200) == nil })
		for k := range pushed + 1 {
			wantSpans(t, in, "a", k, 200)
		}
	})
}

// TestNoGapNoDouble reads continuously while heads become blocks. Every read must find an acknowledged
// trace complete.
func TestNoGapNoDouble(t *testing.T) {
	cfg := smallConfig()
	cfg.Block.MaxBytes = 64 << 10
	in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
	defer in.Stop()
	var acked atomic.Uint64
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(stop)
		cl := newClient(in, "a")
		for k := uint64(0); k < 1500 || len(blocksOf(in, "a")) < 3; k++ { // blocks are built in the background
			if err := cl.push(t, in, payload(k, 0, 20), 20); err != nil {
				t.Error(err)
				return
			}
			acked.Store(k + 1)
		}
	})
	checks := 0
	for done := false; !done; {
		select {
		case <-stop:
			done = true
		default:
		}
		n := acked.Load()
		for _, k := range []uint64{0, n / 2, n - 1} {
			if n > 0 {
				wantSpans(t, in, "a", k, 20)
				checks++
			}
		}
	}
	wg.Wait()
	t.Logf("%d reads beside %d blocks", checks, len(blocksOf(in, "a")))
}

// TestLogLargerThanMemory starts with a WAL that exceeds the memory budget for live spans. Blocks must be
// built during replay.
func TestLogLargerThanMemory(t *testing.T) {
	fs := vfs.NewMemory()
	in := ingestertest.Open(t, fs, "data", ingester.DefaultConfig())
	cl := newClient(in, "a")
	const pushes = 300
	for k := range uint64(pushes) {
		if err := cl.push(t, in, payload(k, 0, 200), 200); err != nil {
			t.Fatal(err)
		}
	}
	had := in.Stats().LiveBytes
	in.Stop()
	cfg := ingester.DefaultConfig()
	cfg.MaxLiveBytes, cfg.Block.MaxBytes = 2<<20, 1<<20
	if had < 2*int64(cfg.MaxLiveBytes) {
		t.Fatalf("%d live bytes are too few for this test", had)
	}
	in = ingestertest.Open(t, fs, "data", cfg)
	defer in.Stop()
	// The list may not have it yet.
	if built, err := fs.ReadDir("data/store/a/blocks"); err != nil || len(built) == 0 {
		t.Errorf("no block was built while the log was read: %v", err)
	}
	for k := range uint64(pushes) {
		wantSpans(t, in, "a", k, 200)
	}
}

// TestUndecodablePortion restarts with a WAL record that has a valid checksum but an invalid payload.
// Query results report the portion, and it is quarantined unchanged. Its neighbours are served and become
// blocks.
func TestUndecodablePortion(t *testing.T) {
	fs := vfs.NewMemory()
	in := ingestertest.Open(t, fs, "data", smallConfig())
	cl := newClient(in, "a")
	for k := range uint64(3) {
		raw := payload(k, 0, 5)
		p := &portion.Portion{Stream: cl.stream, Seq: k + 1, Spans: 5, Payload: s2.Encode(nil, raw), RawSize: len(raw), Raw: raw, ReceivedUnixNano: now}
		if k == 1 {
			p.Payload = []byte("not s2")
		}
		if _, err := in.Push(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	in.Stop()
	for life := range 2 {
		in = ingestertest.Open(t, fs, "data", smallConfig())
		if err := in.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		list := in.List("a")
		r := in.Live("a", list.Version)
		if r.Newer > 0 || len(r.Sources) != 0 || life == 0 && (len(r.Failed) != 1 || !strings.Contains(r.Failed[0].Name, "portion 2 of stream "+cl.stream.Boot.String())) {
			t.Fatalf("life %d: recent: %+v; want portion 2 named", life, r)
		}
		spans := uint64(0)
		for _, m := range in.Metas("a") {
			spans += m.Rows
			for _, c := range m.Coverage {
				if c.Intervals.Contains(2) {
					t.Errorf("a block says that it covers portion 2: %+v", c)
				}
			}
		}
		if spans != 10 || in.Stats().Log.LiveBytes != 0 || len(list.Coverage) != 1 || !list.Coverage[0].Intervals.Contains(2) {
			t.Errorf("%d spans in blocks, %d bytes needed of the log, the list covers %+v", spans, in.Stats().Log.LiveBytes, list.Coverage)
		}
		var kept []string
		err := in.Blocks.Store().List(t.Context(), "a/quarantine/", func(o backend.Object) error {
			kept = append(kept, o.Key)
			return nil
		})
		if err != nil || len(kept) != 1 {
			t.Fatalf("in quarantine: %v, %v", kept, err)
		}
		raw, _, err := in.Blocks.Store().Read(t.Context(), kept[0], "")
		if err != nil {
			t.Fatal(err)
		}
		if p, err := portion.Parse(raw); err != nil || p.ID() != (portion.ID{Stream: cl.stream, Seq: 2}) || string(p.Payload) != "not s2" {
			t.Errorf("in quarantine: %+v, %v", p, err)
		}
		in.Stop()
	}
}
