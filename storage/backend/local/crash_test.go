package local

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var errDead = errors.New("the process is dead")

// dying is a file system whose process is killed before its operation number after.
func dying(m *vfs.Memory, after int) *vfs.Faulty {
	return &vfs.Faulty{FS: m, Hook: func(op, _ string) (int, error) {
		if after--; after < 0 && op != "Close" {
			return 0, errDead
		}
		return 0, nil
	}}
}

// may has what each key may hold after a power cut; "" is nothing.
type may map[string][]string

// writes does random things until the process dies, and returns what may be left.
func writes(t *testing.T, s *Store, rng *rand.Rand, may may) {
	early := map[string]map[string]string{} // by folder: what CommitEarly made
	now := map[string]string{}              // as the process sees it
	for k, v := range may {
		now[k] = v[0]
	}
	for n := 0; ; n++ {
		key := fmt.Sprintf("t%d/%d/%d", rng.IntN(2), rng.IntN(2), rng.IntN(3))
		dir, data := path.Dir(key), fmt.Sprintf("%d %x", n, rng.Uint64())
		what := rng.IntN(4)
		if may[key] == nil {
			may[key] = []string{""}
		}
		var err error
		switch what {
		case 0:
			err = s.Put(t.Context(), key, []byte(data))
		case 1:
			old := tagOf([]byte(now[key]))
			if now[key] == "" {
				old = ""
			}
			_, err = s.Swap(t.Context(), key, []byte(data), old)
		case 2:
			data = ""
			err = s.Delete(t.Context(), key)
		case 3:
			var w backend.Writer
			if w, err = s.Create(t.Context(), key); err == nil {
				if _, err = w.Write([]byte(data)); err == nil {
					err = w.(backend.DeferredSyncWriter).CommitEarly()
				}
				w.Abort()
			}
		}
		if err != nil {
			if !errors.Is(err, errDead) {
				t.Fatalf("%d on %s: %v", what, key, err)
			}
			may[key] = append(may[key], data)
			return
		}
		now[key] = data
		if what == 3 {
			if early[dir] == nil {
				early[dir] = map[string]string{}
			}
			early[dir][key] = data
			may[key] = append(may[key], data)
			continue
		}
		if what != 2 {
			for k, v := range early[dir] { // are durable now
				may[k] = []string{v}
			}
			delete(early, dir)
		}
		delete(early[dir], key)
		may[key] = []string{data}
	}
}

// content reads everything there is.
func content(t *testing.T, s *Store) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := s.List(t.Context(), "", func(o backend.Object) error {
		b, _, err := s.Read(t.Context(), o.Key, "")
		out[o.Key] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// rounds is the number of seeds that a test tries.
func rounds(t *testing.T) uint64 { return effort.Rounds[uint64](t, 50, 500, 20_000) }

// After a power cut at any step, acknowledged writes survive, and every other object is entirely old or
// entirely new.
func TestPowerCutOfStore(t *testing.T) {
	for seed := range rounds(t) {
		rng := rand.New(rand.NewPCG(seed, 1))
		mem, may := vfs.NewMemory(), may{}
		for range 3 {
			s, err := Open(dying(mem, rng.IntN(150)), "data/store")
			if err == nil {
				writes(t, s, rng, may)
			} else if !errors.Is(err, errDead) {
				t.Fatal(err)
			}
			mem = mem.Crash(rng)
			s = open(t, mem, "data/store")
			got := content(t, s)
			for _, key := range slices.Sorted(maps.Keys(may)) {
				if !slices.Contains(may[key], got[key]) {
					t.Fatalf("seed %d: %s holds %q, want one of %q", seed, key, got[key], may[key])
				}
			}
			for key, v := range got {
				if may[key] == nil {
					t.Fatalf("seed %d: %s holds %q, and was never written", seed, key, v)
				}
			}
			if left, err := mem.ReadDir("data/store/" + stagingFolder); err != nil || len(left) > 0 {
				t.Fatalf("seed %d: unfinished objects left: %q, %v", seed, left, err)
			}
			for key := range may {
				may[key] = []string{got[key]}
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Data that Read has returned survives a power cut, even if its writer was killed before the sync.
func TestReadIsDurable(t *testing.T) {
	saved := 0
	for seed := range rounds(t) {
		rng := rand.New(rand.NewPCG(seed, 2))
		mem := vfs.NewMemory()
		s, err := Open(dying(mem, 10+rng.IntN(100)), "data/store")
		if err != nil {
			continue
		}
		writes(t, s, rng, may{})
		lost := mem.Crash(nil) // if nobody read it
		if err := s.lock.Close(); err != nil {
			t.Fatal(err)
		}
		s = open(t, mem, "data/store")
		read := content(t, s)
		after := content(t, open(t, mem.Crash(nil), "data/store"))
		for key, v := range read {
			if after[key] != v {
				t.Fatalf("seed %d: %s was read as %q, and is %q after a power cut", seed, key, v, after[key])
			}
			if f, err := lost.Stat("data/store/" + key); err != nil || f.Dir {
				saved++
			}
		}
	}
	if saved == 0 {
		t.Error("nothing would have been lost: the test shows nothing")
	}
}

// After a failed sync the disk's state is unknown, so the store only reads immutable objects.
func TestFailedSync(t *testing.T) {
	fail := false
	f := &vfs.Faulty{FS: vfs.NewMemory(), Hook: func(op, _ string) (int, error) {
		if fail && op == "SyncDir" {
			return 0, errors.New("input/output error")
		}
		return 0, nil
	}}
	s := open(t, f, "store")
	if err := s.Put(t.Context(), "t/blocks/b/data", []byte("x")); err != nil {
		t.Fatal(err)
	}
	fail = true
	if _, err := s.Swap(t.Context(), "t/manifest/root", []byte("x"), ""); err == nil {
		t.Fatal("a sync failed unnoticed")
	}
	fail = false
	if b, _, err := s.Read(t.Context(), "t/manifest/root", ""); err == nil {
		t.Errorf("read %q, which may be lost", b)
	}
	if err := s.Put(t.Context(), "t/x", nil); err == nil {
		t.Error("written to a disk that nothing is known of")
	}
	if b, err := s.ReadRange(t.Context(), "t/blocks/b/data", 0, 1); err != nil || string(b) != "x" {
		t.Errorf("a block cannot be read: %q, %v", b, err)
	}
}

func TestReadOnly(t *testing.T) {
	dir := t.TempDir() + "/store"
	if _, err := OpenReadOnly(vfs.OS{}, dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("opened what is not there: %v", err)
	}
	s := open(t, vfs.OS{}, dir)
	if err := s.Put(t.Context(), "t/x", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(vfs.OS{}, dir); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("opened twice: %v", err)
	}
	r, err := OpenReadOnly(vfs.OS{}, dir) // beside the other
	if err != nil {
		t.Fatal(err)
	}
	if got := content(t, r); !maps.Equal(got, map[string]string{"t/x": "x"}) {
		t.Errorf("read %q", got)
	}
	_, swap := r.Swap(t.Context(), "t/y", nil, "")
	_, create := r.Create(t.Context(), "t/y")
	for _, err := range []error{swap, create, r.Put(t.Context(), "t/y", nil), r.Delete(t.Context(), "t/x"), r.Close()} {
		if !errors.Is(err, errReadOnly) && err != nil {
			t.Errorf("got %v", err)
		}
	}
	if got := content(t, r); !maps.Equal(got, map[string]string{"t/x": "x"}) {
		t.Errorf("changed to %q", got)
	}
}

// A data directory of version 0.1 contains blocks and the folders of unfinished blocks.
func TestOldFolder(t *testing.T) {
	mem := vfs.NewMemory()
	for _, dir := range []string{"01K", "01L.tmp"} {
		if err := mem.MkdirAll("store/x.tmp/blocks/" + dir); err != nil {
			t.Fatal(err)
		}
		f, err := mem.Create("store/x.tmp/blocks/" + dir + "/index")
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	want := map[string]string{"x.tmp/blocks/01K/index": ""}
	r, err := OpenReadOnly(mem, "store")
	if err != nil {
		t.Fatal(err)
	}
	if got := content(t, r); !maps.Equal(got, want) {
		t.Errorf("found %q", got)
	}
	if got := content(t, open(t, mem, "store")); !maps.Equal(got, want) {
		t.Errorf("found %q", got)
	}
	if _, err := mem.Stat("store/x.tmp/blocks/01L.tmp"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the unfinished block is still there: %v", err)
	}
}

// TestPowerCutWhileABlockIsDeleted cuts the power before each operation of a block's deletion. A block that
// still has its meta.json must be whole, because a rebuild of the manifest would report it as lost.
func TestPowerCutWhileABlockIsDeleted(t *testing.T) {
	ctx, rng := t.Context(), rand.New(rand.NewPCG(testseed.New(t), 0))
	id := ulid.Make()
	prefix := backend.BlockPrefix("a", id)
	names := []string{block.DataObject, block.IndexObject, block.MetaObject}
	written := vfs.NewMemory()
	s, err := Open(written, "store")
	for _, name := range names {
		if err == nil {
			err = s.Put(ctx, prefix+name, []byte(name))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	for after, done := 0, false; !done; after++ {
		mem := written.Crash(nil)
		s, err := Open(dying(mem, after), "store")
		done = err == nil && backend.DeleteBlock(ctx, s, "a", id) == nil
		for range 20 {
			left, _ := mem.Crash(rng).ReadDir("store/" + prefix) // the folder may be gone
			if done && len(left) > 0 || slices.Contains(left, block.MetaObject) && len(left) < len(names) {
				t.Fatalf("a power cut after %d operations leaves %v", after, left)
			}
		}
	}
}
