package manifest_test

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
)

const large = 100_000

func fill(tb testing.TB, m *manifest.Manifests, blocks int) *manifest.State {
	s, err := manifesttest.Fill(tb.Context(), m, "x", blocks)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// A manifest of 100,000 blocks has a root of at most 256 KiB, and needs at most 256 stored bytes per block
// and 64 MiB of memory.
func TestLarge(t *testing.T) {
	store := &backendtest.Memory{}
	s := fill(t, open(t, store), large)
	var all, root int64
	named := map[string]bool{"x/manifest/root": true}
	for _, c := range s.Chunks() {
		named["x/manifest/"+c.Name.String()] = true
	}
	if err := store.List(t.Context(), "x/manifest/", func(o backend.Object) error {
		if named[o.Key] {
			all += o.Size
		}
		if o.Key == "x/manifest/root" {
			root = o.Size
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	blocks := int64(len(s.Blocks))
	s = nil
	before := heap()
	m := open(t, store)
	s, err := m.Read(t.Context(), "x", 0)
	if err != nil {
		t.Fatal(err)
	}
	memory := int64(heap() - before)
	t.Logf("%d blocks: root %d bytes, %d chunks, %d bytes a block in the store, %d in memory", blocks, root, len(s.Chunks()), all/blocks, memory/blocks)
	if blocks < large || root > 256<<10 || all > 256*blocks || memory > 64<<20 {
		t.Error("that is too much")
	}
	runtime.KeepAlive(m)
}

func BenchmarkManifest(b *testing.B) {
	store := &backendtest.Memory{}
	m := open(b, store)
	s := fill(b, m, large)
	b.Run("load", func(b *testing.B) {
		for b.Loop() {
			if _, err := open(b, store).Read(b.Context(), "x", 0); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("refresh", func(b *testing.B) {
		for b.Loop() {
			if _, err := m.Read(b.Context(), "x", 0); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("plan", func(b *testing.B) {
		to := s.Blocks[len(s.Blocks)/2].Normal.MaxEnd
		for b.Loop() {
			n := 0
			for _, e := range s.Blocks {
				if e.Normal.MinStart <= to && e.Normal.MaxEnd >= to-uint64(time.Hour) {
					n++
				}
			}
			if n == 0 || n > large/10 {
				b.Fatal(n)
			}
		}
	})
	rng := rand.New(rand.NewPCG(3, 4))
	at := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
	other := open(b, store)
	b.Run("add", func(b *testing.B) {
		for b.Loop() {
			at = at.Add(time.Second)
			if _, err := m.Commit(b.Context(), "x", manifest.Add{Block: manifest.NewEntry(manifesttest.Meta(rng, at), at), BegunAt: 1 << 60}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("add and refresh by another", func(b *testing.B) {
		for b.Loop() {
			at = at.Add(time.Second)
			if _, err := m.Commit(b.Context(), "x", manifest.Add{Block: manifest.NewEntry(manifesttest.Meta(rng, at), at), BegunAt: 1 << 60}); err != nil {
				b.Fatal(err)
			}
			if _, err := other.Read(b.Context(), "x", 0); err != nil {
				b.Fatal(err)
			}
		}
	})
}
