package manifest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
)

// writeBlock makes a block of traces that have one span each, and the number of the
// portion that it covers in their ID.
func writeBlock(t *testing.T, store backend.Store, portion byte, traces int) *block.Meta {
	t.Helper()
	set := columns.New("test", columns.DefaultOptions())
	for n := range traces {
		span := append([]byte{1<<3 | 2, 16}, make([]byte, 16)...)
		span[2], span[3] = byte(n+1), portion
		span = append(span, 2<<3|2, 8, 1, 2, 3, 4, 5, 6, 7, 8)
		wrap := func(num byte, b []byte) []byte { return append([]byte{num<<3 | 2, byte(len(b))}, b...) }
		if res, err := set.Append(wrap(1, wrap(2, wrap(2, span))), 0); err != nil || res.Spans != 1 {
			t.Fatal(res, err)
		}
	}
	set.Seal()
	id := ulid.Make()
	m, err := block.Write(t.Context(), backend.BlockOutput(t.Context(), store, "x", id), set, set.Order(),
		block.WriteOptions{ID: id, Tenant: "x", Coverage: covers(portion)})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func covers(portion byte) []block.Coverage {
	return []block.Coverage{{Boot: uuid.UUID{1}, Builder: "i", Intervals: block.Intervals{{From: uint64(portion), To: uint64(portion)}}}}
}

func openBlock(store backend.Store, m *block.Meta) (*block.Block, error) {
	return block.Open(context.Background(), backend.BlockObjects(store, "x", m.Block), m, nil)
}

// mergeBlocks makes outputs of the given number of spans, and returns their IDs.
func mergeBlocks(t *testing.T, store backend.Store, rows uint64, inputs ...*block.Meta) (out []ulid.ULID) {
	t.Helper()
	o := block.MergeOptions{Tenant: "x", Level: 1, MaxRows: rows}
	var blocks []*block.Block
	for _, m := range inputs {
		b, err := openBlock(store, m)
		if err != nil {
			t.Fatal(err)
		}
		blocks, o.Lineage = append(blocks, b), append(o.Lineage, m.Block)
	}
	if _, err := block.Merge(t.Context(), blocks, func() (ulid.ULID, block.Output, error) {
		out = append(out, ulid.Make())
		return out[len(out)-1], backend.BlockOutput(t.Context(), store, "x", out[len(out)-1]), nil
	}, o); err != nil {
		t.Fatal(err)
	}
	return out
}

func remove(t *testing.T, store backend.Store, id ulid.ULID, object string) {
	t.Helper()
	if err := store.Delete(t.Context(), backend.BlockPrefix("x", id)+object); err != nil {
		t.Fatal(err)
	}
}

func TestRebuild(t *testing.T) {
	store := &backendtest.Memory{}
	a, b, c := writeBlock(t, store, 1, 3), writeBlock(t, store, 2, 4), writeBlock(t, store, 3, 2)
	merged := mergeBlocks(t, store, 4, a, b)
	half := mergeBlocks(t, store, 1, c)
	remove(t, store, half[1], block.MetaObject) // killed before it was written
	remove(t, store, half[1], block.IndexObject)
	if len(merged) != 2 || len(half) != 2 {
		t.Fatalf("merged to %d and %d blocks", len(merged), len(half))
	}
	m := open(t, store)
	if s, err := m.Read(t.Context(), "x", 0); err == nil || !strings.Contains(err.Error(), "--rebuild") {
		t.Fatalf("blocks without a manifest: %+v, %v", s, err)
	}
	s, err := m.Rebuild(t.Context(), "x", false)
	if err != nil {
		t.Fatal(err)
	}
	for id, live := range map[ulid.ULID]bool{a.Block: false, b.Block: false, merged[0]: true, merged[1]: true, c.Block: true, half[0]: true} {
		if (s.Block(id) != nil) != live || s.WasRemoved(id) == live {
			t.Errorf("block %s: live: %t", id, !live)
		}
	}
	if len(s.Blocks) != 4 || !s.CoversAll(covers(1)) || !s.CoversAll(covers(2)) || !s.CoversAll(covers(3)) {
		t.Errorf("%d blocks, which cover %v", len(s.Blocks), s.Coverage)
	}
	if _, err := m.Rebuild(t.Context(), "x", false); err == nil || !strings.Contains(err.Error(), "confirm") {
		t.Errorf("a manifest was replaced: %v", err)
	}
	again, err := m.Rebuild(t.Context(), "x", true)
	if err != nil || again.Version <= s.Version || len(again.Blocks) != len(s.Blocks) {
		t.Errorf("once more: %+v, %v", again, err)
	}
	if _, err := m.Commit(t.Context(), "x", manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}, BegunAt: s.Version - 1}); !errors.Is(err, manifest.ErrAborted) {
		t.Errorf("a block that was begun before, and may have been given up: %v", err)
	}
}

// The first read builds a manifest for a local store that predates manifests. An unreadable block is
// reported, not omitted.
func TestOldFolder(t *testing.T) {
	fs := vfs.NewMemory()
	store, err := local.Open(fs, "store")
	if err != nil {
		t.Fatal(err)
	}
	a, b := writeBlock(t, store, 1, 3), writeBlock(t, store, 2, 1)
	if err := store.Put(t.Context(), backend.BlockPrefix("x", b.Block)+block.MetaObject, []byte("{")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := open(t, store).Read(t.Context(), "x", 0)
		if err != nil || len(s.Blocks) != 2 || s.Block(a.Block).Rows() != 3 || !s.CoversAll(covers(1)) || s.CoversAll(covers(2)) {
			t.Fatalf("%+v, %v", s, err)
		}
		if x, err := openBlock(store, s.Block(b.Block).Meta("x")); err == nil {
			if _, err = x.Parts(t.Context()); err == nil {
				t.Error("a damaged block can be read")
			}
		}
	}
}
