package manifest_test

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
)

// TestSweepWithWrongClock makes every chunk look old. Only those that no version needs may be deleted.
func TestSweepWithWrongClock(t *testing.T) {
	now := time.Now()
	store := &backendtest.Memory{Now: func() time.Time { return now }}
	m := open(t, store)
	m.Shrink()
	before, err := manifesttest.Fill(t.Context(), m, "x", 50)
	if err != nil || len(before.Chunks()) == 0 {
		t.Fatalf("no chunks: %v", err)
	}
	for _, jump := range []time.Duration{0, 30 * 24 * time.Hour} {
		now = now.Add(jump)
		if err := store.Put(t.Context(), "x/manifest/unused"+jump.String(), nil); err != nil {
			t.Fatal(err)
		}
	}
	deleted, err := m.Sweep(t.Context(), "x")
	if err != nil || deleted == 0 {
		t.Fatalf("%d objects are deleted: %v", deleted, err)
	}
	after, err := open(t, store).Read(t.Context(), "x", 0)
	if err != nil || len(after.Blocks) != len(before.Blocks) {
		t.Errorf("the manifest has lost blocks: %v", err)
	}
}
