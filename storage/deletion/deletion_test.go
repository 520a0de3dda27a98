package deletion

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// idOf returns sequential IDs for odd numbers, and scattered IDs for even ones.
func idOf(n int) (id trace.ID) {
	if n%2 == 0 {
		binary.BigEndian.PutUint64(id[:], uint64(n)*0x9e3779b97f4a7c15)
	}
	binary.BigEndian.PutUint64(id[8:], uint64(n)+1)
	return id
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func setOf(store backend.Store, c *cache.Cache, deletion ulid.ULID, ids IDs) *Set {
	return Deleted(store, c, "a", []manifest.Tombstone{{Seq: 1, ID: deletion, Traces: ids.Inline, Runs: ids.Runs}}, 0)
}

// TestBuilderAndSet adds IDs with many duplicates, restarts from checkpoints, and compares with a map.
func TestBuilderAndSet(t *testing.T) {
	const universe, runIDs = 60_000, 10_000
	ctx, store, deletion, rng := t.Context(), new(backendtest.Memory), ulid.Make(), rand.New(rand.NewPCG(1, 2))
	want, saved := map[trace.ID]bool{}, IDs{}
	b := must(newBuilder(ctx, store, "a", deletion, saved, runIDs))
	for round := range 40 {
		ids := make([]trace.ID, rng.IntN(1+100*round))
		for i := range ids {
			ids[i] = idOf(rng.IntN(universe))
			want[ids[i]] = true
		}
		if err := b.Add(ctx, ids); err != nil {
			t.Fatal(err)
		}
		old := saved
		if saved = must(b.Save(ctx)); saved.Count() != len(want) || len(saved.Inline) > MaxInline {
			t.Fatalf("round %d: %d IDs, %d of them inline; want %d", round, saved.Count(), len(saved.Inline), len(want))
		}
		replaced := slices.DeleteFunc(slices.Clone(old.Runs), func(r manifest.Run) bool { return slices.Contains(saved.Runs, r) })
		if err := DeleteRuns(ctx, store, "a", deletion, replaced); err != nil {
			t.Fatal(err)
		}
		if round%3 == 0 {
			b = must(newBuilder(ctx, store, "a", deletion, saved, runIDs))
		}
	}
	if n := len(saved.Runs); n < 3 || n > len(want)/(runIDs*7/8)+1 {
		t.Errorf("%d IDs are in %d runs", len(want), n)
	}
	all := make([]trace.ID, universe)
	for n := range all {
		all[n] = idOf(n)
	}
	for _, c := range []*cache.Cache{nil, cache.New(200<<10, nil), cache.New(64<<20, nil)} {
		s := setOf(store, c, deletion, saved)
		found := must(s.Has(ctx, all))
		for n, id := range all {
			if found.Has(n) != want[id] {
				t.Fatalf("Has(%s) = %v", id, !want[id])
			}
		}
		cursor := s.Cursor(ctx)
		for _, id := range slices.Concat(slices.SortedFunc(slices.Values(all), compareIDs), all[:50]) {
			if cursor.Has(&id) != want[id] {
				t.Fatalf("Cursor.Has(%s) = %v: %v", id, !want[id], cursor.Err())
			}
		}
	}
	if got := must(saved.ReadAll(ctx, store, "a", deletion)); len(got) != len(want) {
		t.Errorf("ReadAll returns %d IDs, want %d", len(got), len(want))
	}
}

func storeRun(t *testing.T, store backend.Store, deletion ulid.ULID, n int) (ids []trace.ID, saved IDs) {
	b := must(NewBuilder(t.Context(), store, "a", deletion, IDs{}))
	for i := range n {
		ids = append(ids, idOf(i))
	}
	if err := b.Add(t.Context(), ids); err != nil {
		t.Fatal(err)
	}
	return ids, must(b.Save(t.Context()))
}

// TestOtherTracesReadFewPages checks the false positives of the filter, and that applied runs are not read.
func TestOtherTracesReadFewPages(t *testing.T) {
	store, deletion := new(backendtest.Memory), ulid.Make()
	ids, saved := storeRun(t, store, deletion, 100_000)
	h := must(run{saved.Runs[0], "a", deletion}.readHead(t.Context(), store))
	positives := 0
	for n := range 1_000_000 {
		if id := idOf(len(ids) + n); h.pageOf(&id) >= 0 {
			positives++
		}
	}
	if positives > 30 {
		t.Errorf("%d false positives in a million, want about 10", positives)
	}
	store.Around = func(op, key string, _ func() error) error { return errors.New("unexpected " + op + " of " + key) }
	if found, err := setOf(store, nil, deletion, saved).After(1).Has(t.Context(), ids); found != nil || err != nil {
		t.Errorf("an applied tombstone was read: %v", err)
	}
}

// TestDamagedRunIsAnError makes sure that damage never lets a deleted trace pass as not deleted.
func TestDamagedRunIsAnError(t *testing.T) {
	ctx, store, deletion := t.Context(), new(backendtest.Memory), ulid.Make()
	ids, saved := storeRun(t, store, deletion, 5000)
	key := run{saved.Runs[0], "a", deletion}.key()
	whole, _, _ := store.Read(ctx, key, "")
	check := func(what any) {
		s := setOf(store, nil, deletion, saved)
		cursor := s.Cursor(ctx)
		for _, id := range slices.SortedFunc(slices.Values(ids), compareIDs) {
			cursor.Has(&id)
		}
		if _, err := s.Has(ctx, ids); !errors.Is(err, ErrDamaged) || !errors.Is(cursor.Err(), ErrDamaged) {
			t.Fatalf("%v: %v and %v", what, err, cursor.Err())
		}
	}
	for at := 0; at < len(whole); at += 4999 {
		damaged := slices.Clone(whole)
		damaged[at] ^= 1
		if err := store.Put(ctx, key, damaged); err != nil {
			t.Fatal(err)
		}
		check(at)
	}
	if err := DeleteIDs(ctx, store, "a", deletion); err != nil {
		t.Fatal(err)
	}
	check("missing")
}

func TestRedactionDeletesNoTrace(t *testing.T) {
	stones := []manifest.Tombstone{{Seq: 1, Traces: []trace.ID{{1}}}, {Seq: 2, Traces: []trace.ID{{2}}, Attribute: ".a"}, {Seq: 3, Traces: []trace.ID{{3}}}}
	if ids, _ := Deleted(nil, nil, "a", stones, 1).Listed(); !slices.Equal(ids, []trace.ID{{3}}) {
		t.Errorf("deleted: %v", ids)
	}
}

func TestRecords(t *testing.T) {
	withoutConditions := func(op, _ string, do func() error) error {
		if op == "Swap" {
			return backend.ErrNoConditions
		}
		return do()
	}
	for _, store := range []*backendtest.Memory{{}, {Around: withoutConditions}} {
		ctx := t.Context()
		var ids []ulid.ULID
		for n := range 4 {
			r := &Record{ID: ulid.Make(), Tenant: "a", Kind: ByQuery, Query: `{ .p = "<hunter2>" }`, DryRun: n == 3, Traces: IDs{Inline: []trace.ID{{7}}}}
			if err := Create(ctx, store, r); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, r.ID)
		}
		if got := must(Unmatched(ctx, store, "a")); !slices.Equal(got, ids) {
			t.Errorf("unmatched: %v, want %v", got, ids)
		}
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				must(Update(ctx, store, "a", ids[0], func(r *Record) error { r.Match.Traces++; return nil }))
			})
		}
		wg.Wait()
		r := must(Update(ctx, store, "a", ids[0], func(r *Record) error { r.Hide(time.Now()); return nil }))
		raw, _, _ := store.Read(ctx, r.key(), "")
		if r.Match.Traces != 4 || r.Traces.Inline[0] != (trace.ID{7}) || strings.Contains(string(raw), "hunter2") {
			t.Errorf("after four updates and Hide: %s", raw)
		}
		if _, err := Get(ctx, store, "b", ids[0]); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("another tenant reads the record: %v", err)
		}

		if err := store.Put(ctx, r.key(), []byte(strings.Replace(string(raw), "purging", "finished", 1))); err != nil {
			t.Fatal(err)
		}
		first, more, err := List(ctx, store, "a", ulid.ULID{}, 2)
		if err != nil || !more || len(first) != 2 || first[0].ID != ids[2] || first[1].ID != ids[1] {
			t.Fatalf("first page: %v, %v, %v", first, more, err)
		}
		rest, more, err := List(ctx, store, "a", first[1].ID, 2)
		if err != nil || more || len(rest) != 1 || !strings.Contains(rest[0].Error, "damaged") {
			t.Fatalf("second page, with the damaged record: %v, %v, %v", rest, more, err)
		}

		must(Get(ctx, store, "a", ids[3]))
		if err := DeleteDryRuns(ctx, store, "a", func(ulid.ULID) bool { return true }); err != nil {
			t.Fatal(err)
		}
		if _, err := Get(ctx, store, "a", ids[3]); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("an old dry run: %v", err)
		}

		hash := must(KeyedHash(ctx, store, "a", "x"))
		if hash != must(KeyedHash(ctx, store, "a", "x")) || hash == must(KeyedHash(ctx, store, "a", "y")) || hash == must(KeyedHash(ctx, store, "b", "x")) {
			t.Error("a keyed hash must depend on the text and the tenant, and on nothing else")
		}
	}
}

func TestMask(t *testing.T) {
	query := "{ .a = \"hunter\\\"2\" && .b =~ `tok.n-7` && .card = 4111111111111111 && .c = \"no\" }"
	got := Mask(`hunter"2, hunter\"2, tok.n-7 and 4111111111111111 leaked; no more`, query)
	if want := "***, ***, *** and *** leaked; no more"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
