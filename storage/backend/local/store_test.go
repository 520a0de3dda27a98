package local

import (
	"errors"
	"io"
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
)

func open(t *testing.T, fs vfs.FS, root string) *Store {
	t.Helper()
	s, err := Open(fs, root)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestConformance(t *testing.T) {
	t.Run("disk", func(t *testing.T) { backendtest.Test(t, open(t, vfs.OS{}, t.TempDir()+"/store")) })
	t.Run("memory", func(t *testing.T) { backendtest.Test(t, open(t, vfs.NewMemory(), "data/store")) })
}

func TestReadRanges(t *testing.T) {
	for _, s := range []*Store{open(t, vfs.OS{}, t.TempDir()+"/store"), open(t, vfs.NewMemory(), "data/store")} {
		w, err := s.Create(t.Context(), "a/b")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte("0123456789")); err != nil {
			t.Fatal(err)
		}
		if err := w.Commit(); err != nil {
			t.Fatal(err)
		}
		into := make([]byte, 5)
		if err := s.ReadRanges(t.Context(), "a/b", []block.Range{{Off: 7, Into: into[:3]}, {Off: 1, Into: into[3:]}}); err != nil || string(into) != "78912" {
			t.Errorf("read %q: %v", into, err)
		}
		for _, off := range []int64{6, 10, 100} {
			if err := s.ReadRanges(t.Context(), "a/b", []block.Range{{Off: off, Into: into}}); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("5 of 10 bytes from %d on: %v", off, err)
			}
		}
		if err := s.ReadRanges(t.Context(), "a/c", []block.Range{{Into: into}}); !errors.Is(err, backend.ErrNotFound) {
			t.Errorf("an object that is not there: %v", err)
		}
	}
}
