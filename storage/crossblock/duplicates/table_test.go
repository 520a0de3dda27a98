package duplicates

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// retriedBlocks returns an Update of blocks that share some requests. The first block has all of them.
func retriedBlocks(t *testing.T, blocks int) (*Update, *backendtest.Memory) {
	return blocksOf(t, blocks, false)
}

// blocksOf is retriedBlocks, with differing copies of spans if copies is set.
func blocksOf(t *testing.T, blocks int, copies bool) (*Update, *backendtest.Memory) {
	const now = 1_700_000_000e9
	rng, store := rand.New(rand.NewPCG(testseed.New(t), 1)), new(backendtest.Memory)
	gen := tracetest.New(rng, tracetest.Config{Traces: 60, Now: now, Copies: copies})
	var requests [][]byte
	for range 40 {
		requests = append(requests, gen.Request())
	}
	u := &Update{Store: store, Tenant: "t", Time: time.Hour}
	u.Open = func(e *manifest.Entry) (*block.Block, error) {
		return block.Open(t.Context(), backend.BlockObjects(u.Store, "t", e.ID), e.Meta("t"), nil)
	}
	for n := range blocks {
		set, id := columns.New("set", columns.DefaultOptions()), ulid.ULID{15: byte(n + 1)}
		for i, r := range requests {
			if n > 0 && i%2 != n%2 { // so neighbours share traces, and hardly a span
				continue
			}
			if _, err := set.Append(r, now); err != nil {
				t.Fatal(err)
			}
		}
		set.Seal()
		m, err := block.Write(t.Context(), backend.BlockOutput(t.Context(), store, "t", id), set, set.Order(), block.WriteOptions{ID: id, Tenant: "t", ClusterID: "c", RowGroupRows: 100})
		if err != nil {
			t.Fatal(err)
		}
		u.List = append(u.List, manifest.NewEntry(m, time.Unix(0, now)))
	}
	return u, store
}

func run(t *testing.T, u *Update) Updated {
	t.Helper()
	done, err := u.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// checkTable checks the stored result of each pair against a fresh comparison. It returns the numbers of
// pairs without a result and of pairs with duplicates.
func checkTable(t *testing.T, u *Update) (unknown, withDuplicates int) {
	t.Helper()
	stored, _, _ := u.Store.Read(t.Context(), TableKey("t"), "")
	table, err := decodeTable(stored)
	if err != nil {
		t.Fatal(err)
	}
	part := func(e *manifest.Entry) *block.Part {
		b, err := u.Open(e)
		if err != nil {
			t.Fatal(err)
		}
		p, _ := b.Part(false)
		return p
	}
	for n, later := range u.List {
		for _, earlier := range u.List[:n] {
			if _, ok := table.Get(Key{Block: earlier.ID}, Key{Block: later.ID, OutOfWindow: true}); ok {
				t.Error("traces out of window are said to be known")
			}
			got, ok := table.Get(Key{Block: earlier.ID}, Key{Block: later.ID})
			if !ok {
				unknown++
				continue
			}
			want, err := between(t.Context(), part(earlier), part(later))
			if err != nil || !reflect.DeepEqual(slices.Collect(got.Each), slices.Collect(want.Each)) {
				t.Errorf("%s and %s: %+v, want %+v, %v", earlier.ID, later.ID, got, want, err)
			}
			withDuplicates += min(1, got.Len())
		}
	}
	return unknown, withDuplicates
}

// TestTableFollowsTheManifest adds blocks one at a time, including older blocks, and checks that removed
// blocks are dropped.
func TestTableFollowsTheManifest(t *testing.T) {
	u, _ := retriedBlocks(t, 6)
	all := u.List
	u.List, u.Time = all[2:], 0
	for _, want := range []int{6, 5, 3, 0} {
		run(t, u)
		if unknown, _ := checkTable(t, u); unknown != want {
			t.Errorf("%d pairs are unknown, want %d", unknown, want)
		}
	}
	u.List, u.Time = all[:5], time.Hour
	if done := run(t, u); done.Blocks != 2 || done.Table.Has(all[5].ID) {
		t.Errorf("%d blocks were added, want 2; one that has left is kept: %v", done.Blocks, done.Table.Has(all[5].ID))
	}
	if unknown, withDuplicates := checkTable(t, u); unknown > 0 || withDuplicates < 6 {
		t.Errorf("%d pairs are unknown, %d have duplicates", unknown, withDuplicates)
	}
}

// TestTableLeavesOpen checks that a pair stays unresolved, instead of being reported free of duplicates,
// if it cannot be compared or its result does not fit.
func TestTableLeavesOpen(t *testing.T) {
	t.Run("room", func(t *testing.T) {
		u, _ := retriedBlocks(t, 8)
		u.maxBytes = 1500
		done := run(t, u)
		if unknown, _ := checkTable(t, u); !done.Full || unknown == 0 || done.Table.bytes() > u.maxBytes+8*pairBytes {
			t.Errorf("%+v, %d bytes, %d pairs are unknown", done, done.Table.bytes(), unknown)
		}
	})
	for name, lasting := range map[string]error{"damage": block.ErrCorrupt, "store away": nil} {
		t.Run(name, func(t *testing.T) {
			u, store := retriedBlocks(t, 4)
			u.Store = store.Client(func(_, key string, do func() error) error {
				if strings.Contains(key, u.List[2].ID.String()) {
					return errors.Join(errors.New("cannot read"), lasting)
				}
				return do()
			})
			if _, err := u.Run(t.Context()); (err == nil) == (lasting == nil) {
				t.Fatal(err)
			}
			u.Store = store
			done := run(t, u)
			unknown, _ := checkTable(t, u)
			if got, want := [2]int{done.Blocks, unknown}, map[bool][2]int{true: {2, 0}, false: {0, 3}}[lasting == nil]; got != want {
				t.Errorf("blocks added afterwards, unknown pairs: %v, want %v", got, want)
			}
		})
	}
}

// TestTablesAreCached checks that the index is read only if the cached one lacks many blocks, and that a
// damaged index is ignored.
func TestTablesAreCached(t *testing.T) {
	u, store := retriedBlocks(t, maxLackingBlocks+1)
	reads, log := 0, new(bytes.Buffer)
	tables := NewTables(store.Client(func(_, _ string, do func() error) error { reads++; return do() }), slog.New(slog.NewTextHandler(log, nil)))
	shared := cache.New(1<<20, nil)
	ctx := cache.NewContext(t.Context(), shared)
	ask := func(what string, list []*manifest.Entry, there bool, want int) {
		t.Helper()
		if got := tables.Of(ctx, "t", list); got.Has(u.List[0].ID) != there || reads != want {
			t.Errorf("%s: a table: %v, after %d reads; want %v, %d", what, got != nil, reads, there, want)
		}
	}
	later := func() {
		k, _ := cachedTables.Get(shared, cache.Key{Tenant: "t"})
		k.checkedAt = k.checkedAt.Add(-refreshInterval)
		cachedTables.Put(shared, cache.Key{Tenant: "t"}, k)
	}
	ask("few blocks", u.List[1:], false, 0)
	if err := store.Put(t.Context(), TableKey("t"), []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	if ask("damaged", u.List, false, 1); !strings.Contains(log.String(), "t/copies") {
		t.Errorf("log: %q", log)
	}
	run(t, u)
	ask("at once again", u.List, false, 1)
	later()
	ask("made anew", u.List, true, 2)
	later()
	ask("nothing new", u.List, true, 2)
	if tables.Of(ctx, "other", u.List) != nil {
		t.Error("another tenant gets the table")
	}
	if got, least := shared.Bytes(cachedTables.Name), int64(tables.Of(ctx, "t", u.List).bytes()); got < least {
		t.Errorf("the shared cache accounts for %d bytes, but the table takes %d", got, least)
	}
	ctx, reads = cache.NewContext(t.Context(), cache.New(1<<20, nil)), 0
	ask("evicted", u.List, true, 1)
	ctx = cache.NewContext(t.Context(), cache.New(2, nil))
	if ask("too large", u.List, false, 2); !strings.Contains(log.String(), "memory_limit_bytes") {
		t.Errorf("log: %q", log)
	}
}

// keptBody is that of a table of version 2, written by FORMAT.md: three blocks, a pair with two traces, and one
// that is left open.
var keptBody = slices.Concat([]byte{3}, ulid.ULID{1}.Bytes(), ulid.ULID{2}.Bytes(), ulid.ULID{3}.Bytes(), []byte{
	2, 0, 1, 2, 7, 0, 0, 0, 0, 0, 0, 0, 5, 6, 0, 9, 1, 0, 0, 0, 0, 0, 0, 1, 2, 2, 0, 4, 1, 2, 0})

func TestTableFormat(t *testing.T) {
	stored := withHeader(keptBody)
	table, err := decodeTable(stored)
	if err != nil || !bytes.HasPrefix(stored, []byte("CLEWCOPY\x02\x00\x00\x00")) || !bytes.Equal(table.encode(), stored) {
		t.Fatalf("%x: %v", stored, err)
	}
	got, _ := table.Get(Key{Block: ulid.ULID{1}}, Key{Block: ulid.ULID{2}})
	if want := []Trace{{7, 5, 6, nil}, {265, 6, 8, []uint32{0, 4}}}; !reflect.DeepEqual(slices.Collect(got.Each), want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	for i := range stored {
		changed := slices.Clone(stored)
		changed[i] ^= 2
		for _, b := range [][]byte{changed, stored[:i]} {
			if _, err := decodeTable(b); err == nil {
				t.Errorf("damage at byte %d is not seen", i)
			}
		}
	}
}

// 0.6.0 lists no pair for two blocks with differing copies, which would say that they share no span.
func TestTableOfVersion1IsNotBelieved(t *testing.T) {
	stored := withHeader(keptBody)
	stored[len(tableMagic)] = 1
	table, err := decodeTable(stored)
	if _, known := table.Get(Key{Block: ulid.ULID{1}}, Key{Block: ulid.ULID{3}}); err != nil || known {
		t.Errorf("known: %t, %v", known, err)
	}
}

func TestDifferingCopiesAreLeftToQueries(t *testing.T) {
	u, _ := blocksOf(t, 3, true)
	if done := run(t, u); done.LeftOpen != 3 {
		t.Errorf("%d of 3 pairs are left open", done.LeftOpen)
	}
}

func FuzzTable(f *testing.F) {
	f.Add(keptBody)
	f.Fuzz(func(t *testing.T, body []byte) {
		table, err := decodeTable(withHeader(body))
		if err != nil {
			return
		}
		if again, err := decodeTable(table.encode()); err != nil || !reflect.DeepEqual(again, table) {
			t.Errorf("%+v is read back as %+v, %v", table, again, err)
		}
	})
}
