package manifest

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

func kept(f testing.TB, magic string) (out [][]byte) {
	f.Helper()
	names, err := filepath.Glob("testdata/v1/*")
	if err != nil {
		f.Fatal(err)
	}
	for _, n := range names {
		b, err := os.ReadFile(n)
		if err != nil {
			f.Fatal(err)
		}
		if bytes.HasPrefix(b, []byte(magic)) {
			out = append(out, b)
		}
	}
	if len(out) == 0 {
		f.Fatalf("no %s in testdata", magic)
	}
	return out
}

// Damage to any byte of a root or chunk is detected.
func TestDamage(t *testing.T) {
	for _, magic := range []string{rootMagic, chunkMagic} {
		for _, b := range kept(t, magic) {
			for i := range b {
				b[i] ^= 0x10
				if _, _, _, err := unseal(b, magic); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrNewer) {
					t.Errorf("%s: byte %d was changed: %v", magic, i, err)
				}
				b[i] ^= 0x10
				if _, _, _, err := unseal(b[:i], magic); !errors.Is(err, ErrCorrupt) {
					t.Errorf("%s: cut at %d: %v", magic, i, err)
				}
			}
		}
	}
}

// A manifest in a newer format cannot be written or, if minReader requires, read, and the error says so.
// Other tenants are unaffected.
func TestNewer(t *testing.T) {
	store := &backendtest.Memory{}
	m, err := Open(store, Options{})
	if err != nil {
		t.Fatal(err)
	}
	swaps := 0
	store.Around = func(op, _ string, do func() error) error {
		if op == "Swap" {
			swaps++
		}
		return do()
	}
	for id, h := range map[tenant.ID]header{"all": {3, 3, 3}, "writers": {3, 1, 3}, "none": {3, 1, 1}} {
		r := &root{tenant: id, state: State{Version: 5, format: h}, rest: new(items)}
		if err := store.Put(t.Context(), string(id)+"/manifest/root", r.encode()); err != nil {
			t.Fatal(err)
		}
		if s, err := m.Read(t.Context(), id, 0); errors.Is(err, ErrNewer) != (h.minReader > format) || err == nil && s.Version != 5 {
			t.Errorf("%s: read %+v, %v", id, s, err)
		}
		swaps = 0
		if s, err := m.Commit(t.Context(), id, AddPin{Name: "x"}); errors.Is(err, ErrNewer) != (h.minWriter > format) || err == nil && s.Version != 6 {
			t.Errorf("%s: written %+v, %v", id, s, err)
		}
		if h.minWriter > format && swaps > 0 {
			t.Errorf("%s: %d attempts to replace it", id, swaps)
		}
	}
}

// FuzzRoot decodes messages with a valid checksum. Every accepted message must survive a round trip.
func FuzzRoot(f *testing.F) {
	for _, b := range kept(f, rootMagic) {
		f.Add(b[headerBytes:])
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		b := append(make([]byte, headerBytes), message...)
		seal(b, rootMagic, header{1, 1, 1})
		r, err := decodeRoot(b)
		if err != nil {
			return
		}
		again, err := decodeRoot(r.encode())
		if err != nil {
			t.Fatal(err)
		}
		if a, b := r.encode(), again.encode(); len(a) != len(b) {
			t.Errorf("%d bytes became %d", len(a), len(b))
		}
	})
}

func FuzzChunk(f *testing.F) {
	for _, b := range kept(f, chunkMagic) {
		f.Add(b[headerBytes:])
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		p, err := decodeItems(message)
		if err != nil {
			return
		}
		b := p.encode(nil)
		again, err := decodeItems(b)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(again.encode(nil), b) {
			t.Error("written again it is another")
		}
	})
}
