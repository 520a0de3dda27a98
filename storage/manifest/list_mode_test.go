package manifest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
)

// A process that has started before its store finds out that it needs LIST mode, by a read or by a change.
func TestListModeIsFoundLate(t *testing.T) {
	for _, readsFirst := range []bool{true, false} {
		store := &backendtest.Memory{}
		before, _ := manifest.Open(store, manifest.Options{ListMode: true})
		if _, err := before.Commit(t.Context(), "x", manifest.AddPin{Name: "first"}); err != nil {
			t.Fatal(err)
		}
		down := backend.ErrUnavailable
		m, _ := manifest.Open(store, manifest.Options{FindMode: func(context.Context) (bool, error) { return down == nil, down }})
		if _, err := m.Commit(t.Context(), "x", manifest.AddPin{Name: "early"}); !errors.Is(err, down) {
			t.Errorf("a change in an unknown mode: %v", err)
		}
		if _, err := m.Read(t.Context(), "x", 0); !errors.Is(err, down) {
			t.Errorf("a read in an unknown mode: %v", err)
		}
		down = nil
		if readsFirst {
			if s, err := m.Read(t.Context(), "x", 0); err != nil || len(s.Pins) != 1 {
				t.Errorf("read %v, %v", s.Pins, err)
			}
		}
		if s, err := m.Commit(t.Context(), "x", manifest.AddPin{Name: "second"}); err != nil || len(s.Pins) != 2 {
			t.Fatalf("committed %+v, %v", s, err)
		}
		if _, err := store.Stat(t.Context(), "x/manifest/root"); !errors.Is(err, backend.ErrNotFound) || !m.ListMode() {
			t.Errorf("the manifest was converted: %v", err)
		}
	}
}
