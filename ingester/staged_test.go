package ingester_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var errStoreDown = errors.New("the store is down")

// bucket is a store elsewhere that can be down.
func bucket() (*backendtest.Memory, *atomic.Bool) {
	var down atomic.Bool
	return &backendtest.Memory{Around: func(_, _ string, do func() error) error {
		if down.Load() {
			return errStoreDown
		}
		return do()
	}}, &down
}

func openOn(t *testing.T, fs vfs.FS, store backend.Store) *ingestertest.Instance {
	t.Helper()
	in, err := ingestertest.OpenOn(t, fs, "data", smallConfig(), store)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

// staged waits until everything is in blocks on the disk, and returns their folders.
func staged(t *testing.T, in *ingestertest.Instance, fs vfs.FS) []string {
	t.Helper()
	testwait.Until(t, "staged blocks", func() bool {
		_ = in.Flush(timeout(t, 50*time.Millisecond)) // cuts, unless it comes too late for that; the store is down
		return in.Stats().LiveSpans == 0
	})
	names, err := fs.ReadDir("data/store/a/blocks")
	if err != nil || len(names) == 0 {
		t.Fatalf("staged: %v, %v", names, err)
	}
	return names
}

// searchable fails unless each of the traces [from, to) is found once, though the
// list of blocks cannot be read.
func searchable(t *testing.T, in *ingestertest.Instance, from, to uint64) {
	t.Helper()
	r := in.Live("a", ^uint64(0))
	for k := from; k < to; k++ {
		found := 0
		for _, s := range r.Sources {
			_, ok, err := s.Fragment(t.Context(), nil, traceID(k))
			if err != nil {
				t.Fatal(err)
			}
			if ok {
				found++
			}
		}
		if found != 1 {
			t.Fatalf("trace %d is in %d sources", k, found)
		}
	}
}

// TestStoreDown takes the store down while blocks are cut, and across a restart. The blocks stay queryable
// on the local disk, and each is uploaded once.
func TestStoreDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		store, down := bucket()
		fs := vfs.NewMemory()
		in := openOn(t, fs, store)
		cl := newClient(in, "a")
		for k := range uint64(30) {
			if k == 10 {
				if err := in.Flush(t.Context()); err != nil {
					t.Fatal(err)
				}
				down.Store(true)
			}
			if err := cl.push(t, in, payload(k, 0, 20), 20); err != nil {
				t.Fatal(err)
			}
		}
		staged(t, in, fs)
		if in.Stats().Log.LiveBytes == 0 {
			t.Error("the log does not keep what is in no list")
		}
		in.Kill()
		in = openOn(t, fs, store)
		// What the list has cannot be known now; its log records may still be there.
		if n := in.Stats().LiveSpans; n > 200 {
			t.Errorf("after a restart %d spans were decoded again, staged ones among them", n)
		}
		searchable(t, in, 10, 30)
		down.Store(false)
		if err := in.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for k := range uint64(30) {
			wantSpans(t, in, "a", k, 20)
		}
		rows := uint64(0)
		for _, m := range in.Metas("a") {
			rows += m.Rows
		}
		time.Sleep(time.Minute)                      // for queries that have begun
		left, _ := fs.ReadDir("data/store/a/blocks") // goes when it is empty
		if st := in.Stats(); rows != 600 || st.Log.LiveBytes != 0 || len(left) != 0 {
			t.Errorf("%d rows in the store, %d bytes needed of the log, on the disk %v; want 600, none, none", rows, st.Log.LiveBytes, left)
		}
		in.Stop()
	})
}

// TestStartWithoutStore starts while the store is down. Spans in the WAL are queryable, and spans that
// were already in blocks appear once afterwards.
func TestStartWithoutStore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		store, down := bucket()
		fs := vfs.NewMemory()
		in := openOn(t, fs, store)
		cl := newClient(in, "a")
		for k := range uint64(20) {
			if err := cl.push(t, in, payload(k, 0, 20), 20); err != nil {
				t.Fatal(err)
			}
		}
		in.Kill()
		down.Store(true)
		in = openOn(t, fs, store)
		searchable(t, in, 0, 20)
		down.Store(false)
		if err := in.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for k := range uint64(20) {
			wantSpans(t, in, "a", k, 20)
		}
		in.Stop()
	})
}

// TestStagedIsBuiltAgain makes a staged block impossible to add, so that it must be rebuilt from the WAL.
// The block is spoiled either while the ingester is down or before the upload.
func TestStagedIsBuiltAgain(t *testing.T) {
	type spoil func(t *testing.T, mem *vfs.Memory, store backend.Store, b ulid.ULID)
	cases := map[string]spoil{"aborted as an orphan": func(t *testing.T, _ *vfs.Memory, store backend.Store, b ulid.ULID) {
		lists, err := manifest.Open(store, manifest.Options{})
		if err == nil {
			_, err = lists.Commit(t.Context(), "a", manifest.Abort{Blocks: []manifest.Removed{{ID: b}}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}}
	for _, object := range []string{block.DataObject, block.IndexObject, block.BloomObject(0), block.MetaObject} {
		cases["damaged "+object] = func(_ *testing.T, mem *vfs.Memory, _ backend.Store, b ulid.ULID) {
			mem.Corrupt("data/store/"+backend.BlockPrefix("a", b)+object, func(b []byte) { b[len(b)/3] ^= 1 })
		}
	}
	for name, spoil := range cases {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { builtAgain(t, true, spoil) }) })
		if name != "damaged "+block.MetaObject { // who has built the block knows what is in it
			t.Run(name+" while it runs", func(t *testing.T) { inBubble(t, func(t *testing.T) { builtAgain(t, false, spoil) }) })
		}
	}
}

func builtAgain(t *testing.T, restart bool, spoil func(*testing.T, *vfs.Memory, backend.Store, ulid.ULID)) {
	store, down := bucket()
	fs := vfs.NewMemory()
	in := openOn(t, fs, store)
	cl := newClient(in, "a")
	down.Store(true)
	for k := range uint64(10) {
		if err := cl.push(t, in, payload(k, 0, 20), 20); err != nil {
			t.Fatal(err)
		}
	}
	name := staged(t, in, fs)[0]
	if restart {
		in.Kill()
	}
	spoil(t, fs, store.Client(nil), ulid.MustParse(name))
	down.Store(false)
	if restart {
		in = openOn(t, fs, store)
	}
	testwait.Until(t, "another block", func() bool {
		if err := in.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		return len(blocksOf(in, "a")) > 0
	})
	for k := range uint64(10) {
		wantSpans(t, in, "a", k, 20)
	}
	for _, e := range blocksOf(in, "a") {
		if strings.EqualFold(e.ID.String(), name) {
			t.Errorf("block %s is in the list", name)
		}
	}
	if n := in.Stats().Log.LiveBytes; n != 0 {
		t.Errorf("%d bytes needed of the log", n)
	}
	in.Stop()
}

// TestListedIsReadLocally reads a block that has just entered the manifest, as a query that was planned
// earlier does. The read must use the local copy, because reading page by page from the store would take
// many requests per trace.
func TestListedIsReadLocally(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var requests atomic.Int64
		store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
			if op == "ReadRange" {
				requests.Add(1)
			}
			return do()
		}}
		fs := vfs.NewMemory()
		in := openOn(t, fs, store)
		const traces = 20
		cl := newClient(in, "a")
		addBlock := func(first uint64) {
			for k := range uint64(traces) {
				if err := cl.push(t, in, payload(first+k, 0, 20), 20); err != nil {
					t.Fatal(err)
				}
			}
			if err := in.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		onDisk := func() []string {
			left, _ := fs.ReadDir("data/store/a/blocks") // goes when it is empty
			return left
		}
		before := in.List("a").Version
		in.Live("a", before) // from the first query on it knows what it has dropped
		addBlock(0)
		time.Sleep(live.ServedAfterListed - time.Second)
		sources := in.Live("a", before).Sources
		readAll := func() int64 {
			requests.Store(0)
			found := 0
			for k := range uint64(traces) {
				for _, s := range sources {
					if _, ok, err := s.Fragment(t.Context(), nil, traceID(k)); err != nil {
						t.Fatal(err)
					} else if ok {
						found++
					}
				}
			}
			if found != traces {
				t.Fatalf("%d of %d traces", found, traces)
			}
			return requests.Load()
		}
		time.Sleep(29 * time.Second) // as long as a query may take
		if n := readAll(); n > 0 {
			t.Errorf("%d requests to the store for %d traces", n, traces)
		}
		time.Sleep(5 * time.Second)
		if left := onDisk(); len(left) > 0 {
			t.Errorf("left on the disk: %v", left)
		}
		if readAll() == 0 {
			t.Error("a query that takes longer does not read the store")
		}

		// What a crash leaves is not added again: it may have been merged and forgotten by then.
		addBlock(traces)
		crashed := fs.Crash(nil)
		in.Stop()
		if left := onDisk(); len(left) > 0 {
			t.Errorf("left on the disk after a stop: %v", left)
		}
		fs = crashed
		in = openOn(t, fs, store)
		if left := onDisk(); len(left) > 0 {
			t.Errorf("left on the disk after a crash: %v", left)
		}
		in.Stop()
	})
}
