package manifest_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

func TestTombstonesAreReadBack(t *testing.T) {
	for name, add := range map[string]manifest.AddTombstone{
		"inline":    {Traces: []trace.ID{{1}}},
		"runs":      {Runs: []manifest.Run{{Name: ulid.Make(), Count: 7}}},
		"tenant":    {StoredBefore: 5},
		"attribute": {Traces: []trace.ID{{1}}, Attribute: "span.a", StartedBefore: 9},
		"rollups":   {Traces: []trace.ID{{1}}, Rollups: []byte{1, 2}},
	} {
		store := &backendtest.Memory{}
		if _, err := open(t, store).Commit(t.Context(), "x", add); err != nil {
			t.Fatal(err)
		}
		if root, _, _ := store.Read(t.Context(), "x/manifest/root", ""); root[10] != 2 {
			t.Errorf("%s: min_reader %d, want 2", name, root[10])
		}
		if s, err := open(t, store).Read(t.Context(), "x", 0); err != nil || !reflect.DeepEqual(s.Tombstones[0].Op(), add) {
			t.Errorf("%s: read back %+v, %v", name, s.Tombstones, err)
		}
	}
}

func TestTombstoneGrows(t *testing.T) {
	m, id := open(t, &backendtest.Memory{}), ulid.Make()
	for _, step := range []struct {
		traces []trace.ID
		seq    uint64
	}{{[]trace.ID{{1}}, 1}, {[]trace.ID{{1}}, 1}, {[]trace.ID{{1}, {2}}, 2}, {[]trace.ID{{1}}, 2}} {
		s, err := m.AddTombstone(t.Context(), "x", manifest.AddTombstone{ID: id, Traces: step.traces})
		if err != nil || len(s.Tombstones) != 1 || s.Tombstone(id).Seq != step.seq {
			t.Fatalf("%v: %+v, %v", step.traces, s, err)
		}
	}
	if s, err := m.Rebuild(t.Context(), "x", true); err != nil || s.Tombstone(id).Count() != 2 {
		t.Errorf("after a rebuild: %+v, %v", s, err)
	}
}

// TestRebuildRestoresDeletions deletes a trace, and then the tenant while one of its blocks is being merged.
func TestRebuildRestoresDeletions(t *testing.T) {
	ctx, store := t.Context(), &backendtest.Memory{}
	m := open(t, store)
	if _, err := m.Commit(ctx, "x"); err != nil {
		t.Fatal(err)
	}
	old, later := writeBlock(t, store, 1, 3), writeBlock(t, store, 2, 4)
	for _, b := range []*block.Meta{old, later} {
		if _, err := m.Commit(ctx, "x", manifest.Add{Block: manifest.NewEntry(b, time.Now())}); err != nil {
			t.Fatal(err)
		}
	}
	mergeBlocks(t, store, 0, old)
	one := manifest.AddTombstone{ID: ulid.Make(), Traces: []trace.ID{{1, 2}}}
	all := manifest.AddTombstone{ID: ulid.Make(), StoredBefore: 1, Blocks: []ulid.ULID{old.Block}, Expect: []ulid.ULID{ulid.Make()}}
	if _, err := m.AddTombstone(ctx, "x", all); !errors.Is(err, manifest.ErrRefused) {
		t.Fatalf("an expected block is gone: %v", err)
	}
	all.Expect = all.Blocks
	for _, add := range []manifest.AddTombstone{one, all, all} {
		if _, err := m.AddTombstone(ctx, "x", add); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Delete(ctx, "x/manifest/root"); err != nil {
		t.Fatal(err)
	}
	s, err := open(t, store).Rebuild(ctx, "x", false)
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Blocks) != 1 || s.Block(later.Block) == nil || len(s.Removed) != 2 {
		t.Errorf("%d live and %d removed blocks, want only the later block to be live", len(s.Blocks), len(s.Removed))
	}
	if len(s.Tombstones) != 2 || !reflect.DeepEqual(s.Tombstone(one.ID).Op(), one) || s.Tombstone(all.ID).StoredBefore != 1 {
		t.Errorf("tombstones: %+v", s.Tombstones)
	}

	if err := store.Put(ctx, manifest.TombstoneBackupKey("x", one.ID), []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, store).Rebuild(ctx, "x", true); err == nil || !strings.Contains(err.Error(), "repeat deletion "+one.ID.String()) {
		t.Errorf("with a damaged backup: %v", err)
	}
}
