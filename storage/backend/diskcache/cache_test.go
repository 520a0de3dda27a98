package diskcache

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// counted is a remote store that counts its reads.
type counted struct {
	backendtest.Memory
	reads, bytes atomic.Int64
}

func (s *counted) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	s.reads.Add(1)
	s.bytes.Add(length)
	return s.Memory.ReadRange(ctx, key, off, length)
}

func open(t *testing.T, dir string, most, free int64) *Cache {
	t.Helper()
	c := Open(dir, most, func() (int64, error) { return free, nil }, nil, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// written waits until everything that was read is on the disk.
func written(t *testing.T, c *Cache) {
	t.Helper()
	testwait.Until(t, "parts are written", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.queued == 0
	})
}

// query is the context of one.
func query(t *testing.T) context.Context {
	ctx, end := block.WithReadahead(t.Context(), 1)
	t.Cleanup(end)
	return ctx
}

func key(b, object int) string {
	return fmt.Sprintf("tenant/blocks/01JXT2AWKP000000000000000%d/bloom-%d", b, object)
}

// files returns those of the cache, with their sizes.
func files(t *testing.T, dir string) (names []string, bytes int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			names, bytes = append(names, path), bytes+info.Size()
			if info.Mode().Perm() != 0o600 {
				t.Errorf("%s: others can read it: %v", path, info.Mode())
			}
		}
		return err
	})
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return names, bytes
}

func TestStore(t *testing.T) {
	backendtest.Test(t, open(t, t.TempDir(), 1<<20, 1<<40).Before(new(backendtest.Memory)))
}

// TestRandomReads compares reads with the store while cache files are damaged, truncated, swapped and
// deleted, and the process restarts.
func TestRandomReads(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	const blocks, objects, limit = 3, 2, 3 << 20
	store, dir := new(counted), t.TempDir()
	truth := map[string][]byte{}
	for b := range blocks {
		for o := range objects {
			data := make([]byte, 1+rng.IntN(1<<20))
			for i := range data {
				data[i] = byte(rng.Uint32())
			}
			truth[key(b, o)] = data
			if err := store.Put(t.Context(), key(b, o), data); err != nil {
				t.Fatal(err)
			}
		}
	}
	c := open(t, dir, limit, 1<<40)
	ctx := query(t)
	for range 60 {
		s := c.Before(store)
		for range 20 {
			k := key(rng.IntN(blocks), rng.IntN(objects))
			off := rng.IntN(len(truth[k]))
			n := 1 + rng.IntN(min(len(truth[k])-off, 1+rng.IntN(400_000)))
			got, err := s.ReadRange(ctx, k, int64(off), int64(n))
			if cut := n / 2; err == nil && cut > 0 && rng.IntN(2) == 0 { // whether it is on the disk by now or not
				got = make([]byte, n)
				err = s.ReadRanges(ctx, k, []block.Range{{Off: int64(off), Into: got[:cut]}, {Off: int64(off + cut), Into: got[cut:]}})
			}
			if err != nil || !bytes.Equal(got, truth[k][off:off+n]) {
				t.Fatalf("%s, %d bytes at %d: not as they are in the store, %v", k, n, off, err)
			}
		}
		written(t, c)
		names, size := files(t, dir)
		if size > limit {
			t.Fatalf("%d bytes on the disk: want %d at most", size, limit)
		}
		if len(names) > 0 {
			damage(t, rng, names)
		}
		if rng.IntN(5) == 0 {
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			c = open(t, dir, limit, 1<<40)
		}
	}
}

// damage does to files what may happen to them.
func damage(t *testing.T, rng *rand.Rand, names []string) {
	t.Helper()
	name, other := names[rng.IntN(len(names))], names[rng.IntN(len(names))]
	var err error
	switch rng.IntN(5) {
	case 0:
		var data []byte
		if data, err = os.ReadFile(name); err == nil {
			data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
			err = os.WriteFile(name, data, 0o600)
		}
	case 1:
		err = os.Truncate(name, int64(rng.IntN(1000)))
	case 2:
		err = os.Remove(name)
	case 3:
		// The smaller file replaces the larger: the cache cannot count bytes that others add to its files.
		_, a := files(t, name)
		_, b := files(t, other)
		if a > b {
			name, other = other, name
		}
		err = os.Rename(name, other)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestRestart checks that bytes cached before a restart are not fetched again, even if the ranges differ.
func TestRestart(t *testing.T) {
	store, dir, ctx := new(counted), t.TempDir(), query(t)
	data := bytes.Repeat([]byte("0123456789abcdef"), 20_000)
	if err := store.Put(ctx, key(1, 0), data); err != nil {
		t.Fatal(err)
	}
	c := open(t, dir, 1<<30, 1<<40)
	for _, r := range [][2]int64{{0, 100_000}, {200_000, 1000}, {50_000, 151_000}} {
		if _, err := c.Before(store).ReadRange(ctx, key(1, 0), r[0], r[1]); err != nil {
			t.Fatal(err)
		}
		written(t, c)
	}
	if n := store.bytes.Load(); n != 201_000 {
		t.Errorf("%d bytes were read: want each once", n)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	store.reads.Store(0)
	earlier := filepath.Join(dir, key(1, 0)+"@250000")
	if err := os.WriteFile(earlier, data[:1004], 0o600); err != nil {
		t.Fatal(err)
	}
	c = open(t, dir, 1<<30, 1<<40)
	testwait.Until(t, "the cache has found its files", func() bool { return len(c.Blocks()) == 1 })
	got, err := c.Before(store).ReadRange(ctx, key(1, 0), 10, 200_990)
	if err != nil || !bytes.Equal(got, data[10:201_000]) {
		t.Fatal("not what was read before", err)
	}
	if n := store.reads.Load(); n != 0 {
		t.Errorf("%d reads of the store after a restart", n)
	}
	if s := c.Before(store); !s.Cached(ctx, key(1, 0), 0, 201_000) || s.Cached(ctx, key(1, 0), 1, 201_000) || s.Cached(ctx, key(2, 0), 0, 1) || s.Cached(t.Context(), key(1, 0), 0, 1) {
		t.Error("want that a query is told of what was read before, and of no more")
	}
	if _, err := os.Stat(earlier); !os.IsNotExist(err) {
		t.Errorf("a file of the earlier layout is left: %v", err)
	}
	// Merges and checks read the store itself.
	if _, err := c.Before(store).ReadRange(t.Context(), key(1, 0), 0, 10); err != nil || store.reads.Load() != 1 {
		t.Error("what is no query was answered from the cache", err)
	}
}

// TestForget checks that a deleted block leaves nothing in the cache.
func TestForget(t *testing.T) {
	store, dir, ctx := new(counted), t.TempDir(), query(t)
	c := open(t, dir, 1<<30, 1<<40)
	for b := range 2 {
		if err := store.Put(ctx, key(b, 0), make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Before(store).ReadRange(ctx, key(b, 0), 0, 1000); err != nil {
			t.Fatal(err)
		}
	}
	written(t, c)
	if err := c.Before(store).Delete(ctx, key(0, 0)); err != nil {
		t.Fatal(err)
	}
	names, _ := files(t, dir)
	if len(names) != 1 || len(c.Blocks()) != 1 || c.Blocks()[0] != blockOf(key(1, 0)) {
		t.Errorf("files %q of blocks %q are left", names, c.Blocks())
	}
	c.Forget(c.Blocks()...)
	if names, _ := files(t, dir); len(names) > 0 || c.held != 0 {
		t.Errorf("files %q, %d bytes are left", names, c.held)
	}
}

// TestDiskFails checks that reads fall back to the store when writes fail, and that the cache respects the
// free disk space.
func TestDiskFails(t *testing.T) {
	store, ctx := new(counted), query(t)
	if err := store.Put(ctx, key(1, 0), make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := open(t, filepath.Join(file, "cache"), 1<<30, 1<<40) // no folder can be made there
	for range 3 {
		if _, err := c.Before(store).ReadRange(ctx, key(1, 0), 0, 1000); err != nil {
			t.Fatal(err)
		}
		written(t, c)
	}
	if n := testutil.ToFloat64(c.m.errors); n == 0 {
		t.Error("no error was counted")
	}
	full := open(t, t.TempDir(), 1<<30, 0)
	testwait.Until(t, "the cache knows the disk", func() bool { full.mu.Lock(); defer full.mu.Unlock(); return full.limit == 0 })
	if _, err := full.Before(store).ReadRange(ctx, key(1, 0), 0, 1000); err != nil {
		t.Fatal(err)
	}
	if names, _ := files(t, full.dir); len(names) > 0 {
		t.Errorf("%q on a disk that is full", names)
	}
}

func TestOverlappingFilesAreRemoved(t *testing.T) {
	earlier, k := &Cache{dir: t.TempDir()}, key(0, 0)
	for _, off := range []int64{0, 500} {
		if err := writePart(earlier.fileName(k, off), k, off, make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	open(t, earlier.dir, 1<<20, 1<<40)
	testwait.Until(t, "only the file that the cache counts is left", func() bool {
		names, err := filepath.Glob(filepath.Join(earlier.dir, k) + offsetMark + "*")
		return err == nil && len(names) == 1
	})
}

// The writer is stopped, so all that was read stays in its queue.
func TestQueuedPartsServeReads(t *testing.T) {
	store, data := new(counted), make([]byte, 250)
	for i := range data {
		data[i] = byte(i)
	}
	if err := store.Put(t.Context(), key(0, 0), data); err != nil {
		t.Fatal(err)
	}
	c := open(t, t.TempDir(), 1<<20, 1<<40)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	s, ctx := c.Before(store), query(t)
	for _, r := range []struct{ from, to, fetched int64 }{{50, 100, 50}, {60, 90, 0}, {150, 200, 50}, {70, 180, 50}, {0, 120, 50}, {0, 200, 0}, {190, 250, 50}} {
		store.bytes.Store(0)
		isCached := s.Cached(ctx, key(0, 0), r.from, r.to-r.from)
		got, err := s.ReadRange(ctx, key(0, 0), r.from, r.to-r.from)
		if err != nil || !bytes.Equal(got, data[r.from:r.to]) || store.bytes.Load() != r.fetched || isCached != (r.fetched == 0) {
			t.Errorf("%+v: fetched %d bytes, cached is %t: %v, %v", r, store.bytes.Load(), isCached, got, err)
		}
	}
	if err := s.Delete(ctx, key(0, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ReadRange(ctx, key(0, 0), 50, 10); err == nil {
		t.Error("a deleted object is still read")
	}
}
