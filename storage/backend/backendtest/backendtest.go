// Package backendtest is the conformance test suite for backend.Store. Test runs it against a store.
package backendtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// Allow lists the deviations of some S3 servers that the contract of backend.Store permits.
type Allow struct {
	Unconditional bool // Swap returns backend.ErrNoConditions
	Revived       bool // Swap recreates an object that was deleted
	Remains       bool // Folders lists empty folders
	SlowRaces     bool // concurrent writers block each other for seconds
}

// Test checks a store against the contract of backend.Store. The store must be empty, and Test leaves
// objects in it.
func Test(t *testing.T, s backend.Store) { TestServer(t, s, Allow{}) }

// TestServer is like Test, but permits the given deviations.
func TestServer(t *testing.T, s backend.Store, may Allow) {
	t.Run("Objects", func(t *testing.T) { testObjects(t, s) })
	t.Run("Ranges", func(t *testing.T) { testRanges(t, s) })
	t.Run("Missing", func(t *testing.T) { testMissing(t, s) })
	t.Run("List", func(t *testing.T) { testList(t, s) })
	t.Run("Delete", func(t *testing.T) { testDelete(t, s, may.Remains) })
	if may.Unconditional {
		t.Run("Swap", func(t *testing.T) { testNoSwap(t, s) })
	} else {
		t.Run("Swap", func(t *testing.T) { testSwap(t, s, may.Revived) })
		t.Run("SwapRace", func(t *testing.T) { testSwapRace(t, s, may.SlowRaces) })
	}
	t.Run("ReadAfterWrite", func(t *testing.T) { testReadAfterWrite(t, s) })
	t.Run("Cancelled", func(t *testing.T) { testCancelled(t, s, may.Unconditional) })
}

// random returns n bytes that are the same for the same seed.
func random(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create writes an object in pieces of up to 1 MiB.
func create(t *testing.T, s backend.Store, key string, data []byte) {
	t.Helper()
	w, err := s.Create(t.Context(), key)
	must(t, err)
	for part := range slices.Chunk(data, 1<<20) {
		if n, err := w.Write(part); n != len(part) || err != nil {
			t.Fatalf("write %s: %d of %d bytes, %v", key, n, len(part), err)
		}
	}
	must(t, w.Commit())
	w.Abort() // does nothing
}

func expect(t *testing.T, s backend.Store, key string, want []byte) {
	t.Helper()
	got, tag, err := s.Read(t.Context(), key, "")
	must(t, err)
	if !bytes.Equal(got, want) || tag == "" {
		t.Fatalf("%s: read %d bytes, other than the %d written; tag %q", key, len(got), len(want), tag)
	}
	if b, again, err := s.Read(t.Context(), key, tag); !errors.Is(err, backend.ErrNotModified) || again != tag || b != nil {
		t.Fatalf("%s: read again with its tag: %d bytes, tag %q, %v", key, len(b), again, err)
	}
}

// An object of any size and name is invisible before Commit, and complete afterwards.
func testObjects(t *testing.T, s backend.Store) {
	sizes := []int{0, 1, 4096, 1 << 20, 8 << 20, 16 << 20, 17<<20 + 3}
	if !effort.AtLeast(t, effort.Full) { // still includes a multipart upload
		sizes = []int{0, 1, 4096, 8<<20 + 1}
	}
	for i, size := range sizes {
		key := fmt.Sprintf("objects/blocks/%d/data", size)
		data := random(uint64(i), size)
		w, err := s.Create(t.Context(), key)
		must(t, err)
		_, err = w.Write(data)
		must(t, err)
		if _, err := s.Stat(t.Context(), key); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%d bytes: there before Commit: %v", size, err)
		}
		must(t, w.Commit())
		expect(t, s, key, data)
		o, err := s.Stat(t.Context(), key)
		if err != nil || o.Key != key || o.Size != int64(size) || time.Since(o.Modified).Abs() > time.Minute {
			t.Fatalf("%d bytes: stat %+v, %v", size, o, err)
		}
		create(t, s, key, data[:size/2]) // replaces the object
		expect(t, s, key, data[:size/2])
		must(t, s.Put(t.Context(), key, []byte("put")))
		expect(t, s, key, []byte("put"))
	}
	w, err := s.Create(t.Context(), "objects/given-up")
	must(t, err)
	_, err = w.Write(random(0, 6<<20))
	must(t, err)
	w.Abort()
	if _, err := s.Stat(t.Context(), "objects/given-up"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("there after Abort: %v", err)
	}
	for _, tenant := range []string{"a!-_.*'()Z9", "...", "x.tmp", ".hidden", "(", strings.Repeat("n", 150)} {
		key := tenant + "/manifest/root"
		must(t, s.Put(t.Context(), key, []byte(tenant)))
		expect(t, s, key, []byte(tenant))
		names, err := s.Folders(t.Context(), "")
		if err != nil || !slices.Contains(names, tenant) {
			t.Errorf("folders %q without %q, %v", names, tenant, err)
		}
		names, err = s.Folders(t.Context(), tenant+"/")
		if err != nil || !slices.Equal(names, []string{"manifest"}) {
			t.Errorf("folders of %q: %q, %v", tenant, names, err)
		}
		must(t, s.Delete(t.Context(), key))
	}
}

func testRanges(t *testing.T, s backend.Store) {
	const size = 100000
	data := random(1, size)
	must(t, s.Put(t.Context(), "ranges/x", data))
	must(t, s.Put(t.Context(), "ranges/empty", nil))
	for _, c := range []struct {
		key         string
		off, length int64
		ok          bool
	}{
		{"x", 0, size, true}, {"x", 0, 1, true}, {"x", size - 1, 1, true}, {"x", 777, 4096, true},
		{"x", 0, 0, true}, {"x", 5, 0, true}, {"empty", 0, 0, true},
		{"x", size, 1, false}, {"x", size - 1, 2, false}, {"x", 0, size + 1, false}, {"x", 2 * size, 5, false}, {"x", 1, 1 << 62, false},
		{"x", -1, 5, false}, {"x", 5, -1, false}, {"empty", 0, 1, false},
	} {
		got, err := s.ReadRange(t.Context(), "ranges/"+c.key, c.off, c.length)
		if (err == nil) != c.ok {
			t.Errorf("%s, %d bytes at %d: %d bytes, %v", c.key, c.length, c.off, len(got), err)
		}
		if c.ok && !bytes.Equal(got, data[c.off:c.off+c.length]) {
			t.Errorf("%s, %d bytes at %d: other bytes", c.key, c.length, c.off)
		}
		if err != nil && !strings.Contains(err.Error(), "ranges/"+c.key) {
			t.Errorf("%s: not named by the error: %v", c.key, err)
		}
	}
}

func testMissing(t *testing.T, s backend.Store) {
	must(t, s.Put(t.Context(), "missing/folder/x", nil))
	for _, key := range []string{"missing/x", "nobody/manifest/root", "missing/folder", "missing/folde"} {
		_, tag, err := s.Read(t.Context(), key, "")
		if !errors.Is(err, backend.ErrNotFound) || tag != "" {
			t.Errorf("read %s: tag %q, %v", key, tag, err)
		}
		if _, _, err := s.Read(t.Context(), key, "some tag"); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("read %s with a tag: %v", key, err)
		}
		if _, err := s.ReadRange(t.Context(), key, 0, 1); !errors.Is(err, backend.ErrNotFound) || !strings.Contains(err.Error(), key) {
			t.Errorf("read a range of %s: %v", key, err)
		}
		if _, err := s.Stat(t.Context(), key); !errors.Is(err, backend.ErrNotFound) || !strings.Contains(err.Error(), key) {
			t.Errorf("stat %s: %v", key, err)
		}
	}
}

// collect lists the keys, and checks their order.
func collect(t *testing.T, s backend.Store, prefix string) (keys []string) {
	t.Helper()
	must(t, s.List(t.Context(), prefix, func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	}))
	names := func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) }
	if !slices.IsSorted(keys) && !slices.IsSortedFunc(keys, names) {
		t.Errorf("list %q: not sorted: %q", prefix, keys)
	}
	return keys
}

func testList(t *testing.T, s backend.Store) {
	all := []string{"list/a!/x", "list/a-b/x", "list/a.b/x", "list/a/x", "list/a/y/z", "list/a0/x", "list/b"}
	slices.Sort(all)
	for _, key := range all {
		must(t, s.Put(t.Context(), key, []byte(key)))
	}
	for _, prefix := range []string{"list/", "list/a", "list/a/", "list/a/y", "list/a/y/z", "list/a/y/zz", "list/b", "list/b/", "list/nothing/", "lis"} {
		var want []string
		for _, key := range all {
			if strings.HasPrefix(key, prefix) {
				want = append(want, key)
			}
		}
		got := collect(t, s, prefix)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("list %q: got %q, want %q", prefix, got, want)
		}
	}
	must(t, s.List(t.Context(), "list/a/x", func(o backend.Object) error {
		if o.Size != int64(len("list/a/x")) || time.Since(o.Modified).Abs() > time.Minute {
			t.Errorf("listed as %+v", o)
		}
		return nil
	}))
	stop := errors.New("stop")
	n := 0
	if err := s.List(t.Context(), "list/", func(backend.Object) error { n++; return stop }); !errors.Is(err, stop) || n != 1 {
		t.Errorf("ended by the caller: %v after %d", err, n)
	}
	for prefix, want := range map[string][]string{"list/": {"a", "a!", "a-b", "a.b", "a0"}, "list/a/": {"y"}, "list/a/y/": nil, "list/none/": nil} {
		if got, err := s.Folders(t.Context(), prefix); err != nil || !slices.Equal(got, want) {
			t.Errorf("folders of %q: got %q, %v; want %q", prefix, got, err, want)
		}
	}
}

func testDelete(t *testing.T, s backend.Store, remains bool) {
	var keys []string
	for i := range 30 {
		key := fmt.Sprintf("delete/blocks/%d/data", i)
		must(t, s.Put(t.Context(), key, nil))
		keys = append(keys, key)
	}
	must(t, s.Put(t.Context(), "delete/kept", nil))
	must(t, s.Delete(t.Context()))
	must(t, s.Delete(t.Context(), append(keys[:20:20], "delete/never/was", "delete/blocks/5")...))
	if got := collect(t, s, "delete/"); len(got) != 11 {
		t.Errorf("left: %q", got)
	}
	must(t, s.Delete(t.Context(), keys...))
	if names, err := s.Folders(t.Context(), "delete/"); err != nil || len(names) != 0 && !remains {
		t.Errorf("folders left: %q, %v", names, err)
	}
	must(t, s.Put(t.Context(), keys[0], []byte("again")))
	expect(t, s, keys[0], []byte("again"))
}

func testNoSwap(t *testing.T, s backend.Store) {
	const key = "swap/manifest/root"
	if tag, err := s.Swap(t.Context(), key, nil, ""); !errors.Is(err, backend.ErrNoConditions) || tag != "" {
		t.Errorf("swap returns tag %q, %v", tag, err)
	}
	if _, err := s.Stat(t.Context(), key); !errors.Is(err, backend.ErrNotFound) {
		t.Errorf("written all the same: %v", err)
	}
}

func testSwap(t *testing.T, s backend.Store, revived bool) {
	const key = "swap/manifest/root"
	swap := func(data string, old backend.Tag, want error) backend.Tag {
		t.Helper()
		tag, err := s.Swap(t.Context(), key, []byte(data), old)
		if want == nil && err != nil || want != nil && !errors.Is(err, want) {
			t.Fatalf("swap to %s: %v, want %v", data, err, want)
		}
		if err != nil && (!strings.Contains(err.Error(), key) || tag != "") {
			t.Errorf("tag %q, and an error without the key: %v", tag, err)
		}
		return tag
	}
	one := swap("1", "", nil)
	swap("x", "", backend.ErrConflict)
	two := swap("2", one, nil)
	swap("x", one, backend.ErrConflict)
	swap("x", "", backend.ErrConflict)
	expect(t, s, key, []byte("2"))
	if _, tag, err := s.Read(t.Context(), key, one); err != nil || tag != two {
		t.Errorf("read with an old tag: tag %q, want %q; %v", tag, two, err)
	}
	must(t, s.Delete(t.Context(), key))
	if _, err := s.Swap(t.Context(), key, []byte("x"), two); err == nil {
		if !revived {
			t.Error("what was deleted was replaced")
		}
		must(t, s.Delete(t.Context(), key))
	}
	big := random(3, 5<<20)
	if _, err := s.Swap(t.Context(), key, big, ""); err != nil {
		t.Fatal(err)
	}
	expect(t, s, key, big)
	for range 10 { // the condition also applies to large objects, and one rejection does not affect the next
		swap("x", "", backend.ErrConflict)
	}
}

// Exactly one of several writers with the same tag succeeds.
func testSwapRace(t *testing.T, s backend.Store, slow bool) {
	writers, rounds := 16, 8
	if slow {
		writers, rounds = 4, 2
	}
	const key = "race/manifest/root"
	var now backend.Tag
	for round := range rounds {
		tags := make([]backend.Tag, writers)
		var wg sync.WaitGroup
		for w := range writers {
			wg.Go(func() {
				var err error
				tags[w], err = s.Swap(t.Context(), key, fmt.Appendf(nil, "%d by %d", round, w), now)
				if (err == nil) != (tags[w] != "") {
					t.Errorf("tag %q, %v", tags[w], err)
				}
			})
		}
		wg.Wait()
		won := slices.IndexFunc(tags, func(t backend.Tag) bool { return t != "" })
		if won < 0 || slices.ContainsFunc(tags[won+1:], func(t backend.Tag) bool { return t != "" }) {
			t.Fatalf("round %d: not one winner: %q", round, tags)
		}
		now = tags[won]
		expect(t, s, key, fmt.Appendf(nil, "%d by %d", round, won))
	}
}

// Every write, replacement and deletion is visible to all later calls, including those of other callers.
func testReadAfterWrite(t *testing.T, s backend.Store) {
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			dir := fmt.Sprintf("after/%d/", w)
			for i := range 20 {
				key, data := fmt.Sprintf("%s%d", dir, i%7), fmt.Appendf(nil, "%d", i)
				if err := s.Put(t.Context(), key, data); err != nil {
					t.Error(err)
					return
				}
				if got, err := s.ReadRange(t.Context(), key, 0, int64(len(data))); err != nil || !bytes.Equal(got, data) {
					t.Errorf("%s: read %q after %q, %v", key, got, data, err)
				}
				if got := collect(t, s, key); !slices.Equal(got, []string{key}) {
					t.Errorf("listed %q after %s was written", got, key)
				}
				if i%3 > 0 {
					continue
				}
				if err := s.Delete(t.Context(), key); err != nil {
					t.Error(err)
				}
				if _, err := s.Stat(t.Context(), key); !errors.Is(err, backend.ErrNotFound) {
					t.Errorf("%s is there after Delete: %v", key, err)
				}
			}
		})
	}
	wg.Wait()
}

func testCancelled(t *testing.T, s backend.Store, unconditional bool) {
	must(t, s.Put(t.Context(), "cancelled/x", []byte("x")))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for name, do := range map[string]func() error{
		"ReadRange": func() error { _, err := s.ReadRange(ctx, "cancelled/x", 0, 1); return err },
		"Read":      func() error { _, _, err := s.Read(ctx, "cancelled/x", ""); return err },
		"Stat":      func() error { _, err := s.Stat(ctx, "cancelled/x"); return err },
		"Put":       func() error { return s.Put(ctx, "cancelled/y", nil) },
		"Swap":      func() error { _, err := s.Swap(ctx, "cancelled/y", nil, ""); return err },
		"Delete":    func() error { return s.Delete(ctx, "cancelled/x") },
		"List":      func() error { return s.List(ctx, "cancelled/", func(backend.Object) error { return nil }) },
		"Folders":   func() error { _, err := s.Folders(ctx, "cancelled/"); return err },
		"Create": func() error {
			w, err := s.Create(ctx, "cancelled/y")
			if err != nil {
				return err
			}
			return w.Commit()
		},
	} {
		err := do()
		if unconditional && errors.Is(err, backend.ErrNoConditions) {
			continue
		}
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := collect(t, s, "cancelled/"); !slices.Equal(got, []string{"cancelled/x"}) {
		t.Errorf("afterwards there are %q", got)
	}
}
