package traceindex

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

const now = uint64(1767323045e9)

// write makes a block of random traces, many of which other blocks have too.
func write(t *testing.T, rng *rand.Rand, store backend.Store) *block.Block {
	t.Helper()
	set := columns.New("set", columns.DefaultOptions())
	gen := tracetest.New(rand.New(rand.NewPCG(rng.Uint64N(9), 1)), tracetest.Config{Traces: 40, Now: now})
	for range 8 + rng.IntN(4) { // some have no spans
		if _, err := set.Append(gen.Request(), now); err != nil {
			t.Fatal(err)
		}
	}
	set.Seal()
	id := ulid.Make()
	m, err := block.Write(t.Context(), backend.BlockOutput(t.Context(), store, tenant.Single, id), set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "c"})
	if err != nil {
		t.Fatal(err)
	}
	b, err := block.Open(t.Context(), backend.BlockObjects(store, tenant.Single, id), m, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestTable compares what a table says of every trace, and of others, with the blocks.
func TestTable(t *testing.T) {
	seed := testseed.New(t)
	for round := range 20 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		store := new(backendtest.Memory)
		var blocks []*block.Block
		for range 1 + rng.IntN(12) {
			blocks = append(blocks, write(t, rng, store))
		}
		want, traces := map[trace.ID][]int{{1: 1, 9: 9}: nil}, 0
		for n, b := range blocks {
			for kind, outOfWindow := range []bool{false, true} {
				if p, some := b.Part(outOfWindow); some {
					ids, _, err := p.TraceIDs(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					for _, id := range ids {
						want[id] = append(want[id], 2*n+kind)
						traces++
					}
				}
			}
		}
		made, err := build(t.Context(), store, tenant.Single, blocks, 1+rng.IntN(500))
		if err != nil || made.Traces != traces || made.Blocks != len(blocks) {
			t.Fatalf("%+v, %v; want %d traces", made, err, traces)
		}
		objects := 0
		if err := store.List(t.Context(), Prefix(tenant.Single), func(backend.Object) error { objects++; return nil }); err != nil || objects != 2 {
			t.Fatalf("%d objects, %v: the sorted runs are left", objects, err)
		}
		table := New(store, nil).Of(t.Context(), tenant.Single)
		var hashes []uint64
		for id, parts := range want {
			hashes = append(hashes, Hash(&id))
			var shared []int
			if table.Shared(Hash(&id), func(part int) { shared = append(shared, part) }); len(parts) > 1 && !slices.Equal(shared, parts) || len(parts) < 2 && shared != nil || table.Several(Hash(&id)) != (len(parts) > 1) {
				t.Fatalf("trace %s: shared by %v, want %v", id, shared, parts)
			}
		}
		slices.Sort(hashes)
		found, err := table.Find(t.Context(), hashes)
		if err != nil {
			t.Fatal(err)
		}
		got := map[uint64][]int{}
		for _, p := range found {
			got[p.Hash] = append(got[p.Hash], p.Part)
		}
		for id, parts := range want {
			if !slices.Equal(got[Hash(&id)], parts) {
				t.Fatalf("trace %s: in %v, want %v", id, got[Hash(&id)], parts)
			}
		}
	}
}

// TestPages has a trace in so many blocks that its keys go over several pages.
func TestPages(t *testing.T) {
	r, store := &root{data: ulid.Make()}, new(backendtest.Memory)
	var keys []key
	for trace := range uint64(5) {
		for part := range 9000 {
			keys = append(keys, keyOf(trace<<40, part))
		}
	}
	w, err := store.Create(t.Context(), Prefix(tenant.Single)+r.data.String())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.write(w, keys), w.Commit(), store.Put(t.Context(), Prefix(tenant.Single)+rootObject, r.encode())); err != nil {
		t.Fatal(err)
	}
	table := New(store, nil).Of(t.Context(), tenant.Single)
	shared := cache.New(1<<20, nil)
	ctx := cache.NewContext(t.Context(), shared)
	for _, ask := range [][]uint64{{0}, {2 << 40}, {4 << 40}, {1 << 40, 3 << 40}, {0, 1 << 40, 2 << 40, 3 << 40, 4 << 40}, {7, 5 << 40}} {
		var u block.Usage
		found, err := table.Find(block.WithUsage(ctx, &u), ask)
		if n := u.Gets.Load(); len(ask) == 1 && n != 1 {
			t.Errorf("%x: %d requests for pages that follow each other", ask, n)
		}
		want := 9000 * len(ask)
		if ask[0] == 7 { // the same as 0 in 48 bits
			want = 9000
		}
		if err != nil || len(found) != want {
			t.Errorf("%x: %d places, want %d, %v", ask, len(found), want, err)
		}
		var second block.Usage
		if again, err := table.Find(block.WithUsage(ctx, &second), ask); err != nil || !slices.Equal(again, found) || second.Gets.Load() != 0 {
			t.Errorf("%x from the cache: %d places after %d requests, want %d after none; %v", ask, len(again), second.Gets.Load(), len(found), err)
		}
	}
	if shared.Bytes(cachedPages.Name) == 0 {
		t.Error("the shared cache accounts for no pages")
	}
}

// TestDamage flips every bit. The result must be no information or an error.
func TestDamage(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	store := new(backendtest.Memory)
	blocks := []*block.Block{write(t, rng, store), write(t, rng, store)}
	if _, err := Build(t.Context(), store, tenant.Single, blocks); err != nil {
		t.Fatal(err)
	}
	whole := New(store, nil).Of(t.Context(), tenant.Single)
	flipEach := func(key string, check func(bit int)) {
		sound, _, err := store.Read(t.Context(), key, "")
		if err != nil {
			t.Fatal(err)
		}
		for bit := range 8 * len(sound) {
			bad := bytes.Clone(sound)
			bad[bit/8] ^= 1 << (bit % 8)
			if err := store.Put(t.Context(), key, bad); err != nil {
				t.Fatal(err)
			}
			check(bit)
		}
	}
	flipEach(whole.object, func(bit int) {
		if found, err := New(store, nil).Of(t.Context(), tenant.Single).Find(t.Context(), []uint64{1 << 63}); !errors.Is(err, errCorrupt) {
			t.Fatalf("of a page with bit %d flipped: %v, %v", bit, found, err)
		}
	})
	flipEach(Prefix(tenant.Single)+rootObject, func(bit int) {
		if table := New(store, nil).Of(t.Context(), tenant.Single); table != nil {
			t.Fatalf("a root with bit %d flipped is read: %+v", bit, table.root)
		}
	})
}

// TestDamagedBlock checks that a damaged block is left out and the others are indexed.
func TestDamagedBlock(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	store := new(backendtest.Memory)
	blocks := []*block.Block{write(t, rng, store), write(t, rng, store)}
	gone := blocks[0].Meta().Block
	if err := store.Delete(t.Context(), backend.BlockPrefix(tenant.Single, gone)+block.IndexObject); err != nil {
		t.Fatal(err)
	}
	made, err := Build(t.Context(), store, tenant.Single, blocks)
	table := New(store, nil).Of(t.Context(), tenant.Single)
	if _, indexed := table.Part(gone, false); err != nil || made.Blocks != 1 || indexed {
		t.Errorf("%+v, %v, indexed: %v", made, err, indexed)
	}
	store.Around = func(_, key string, do func() error) error {
		if key == Prefix(tenant.Single)+rootObject {
			return do()
		}
		return context.DeadlineExceeded
	}
	if made, err := Build(t.Context(), store, tenant.Single, blocks); err == nil {
		t.Errorf("%+v of a store that is away", made)
	}
}

func FuzzRoot(f *testing.F) {
	r := &root{data: ulid.Make(), blocks: []ulid.ULID{ulid.Make(), {}}, pages: []page{{first: 5, length: 9, crc: 7}, {first: 1 << 60, length: 1}}, shared: []key{keyOf(1<<40, 0), keyOf(1<<40, 3)}}
	f.Add(r.encode()[headerBytes:])
	f.Fuzz(func(t *testing.T, body []byte) {
		b := append((&root{}).encode()[:headerBytes], body...)
		seal(b)
		got, err := decodeRoot(b)
		if err != nil {
			return
		}
		if again, err := decodeRoot(got.encode()); err != nil || !slices.Equal(again.shared, got.shared) || !slices.Equal(again.pages, got.pages) || !slices.Equal(again.blocks, got.blocks) {
			t.Errorf("%+v, %v; was %+v", again, err, got)
		}
	})
}
