package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// filesWith returns the files of the WAL that contain a text.
func filesWith(t *testing.T, fs vfs.FS, text string) (out []string) {
	t.Helper()
	names, err := fs.ReadDir("log")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		f, err := fs.Open(path.Join("log", name))
		if err != nil {
			continue // it was just deleted
		}
		data, _ := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		if f.Close(); bytes.Contains(data, []byte(text)) {
			out = append(out, name)
		}
	}
	return out
}

// TestErase drops some of many records, so that they lie in sealed segments beside needed ones, in the active
// segment, in the spare file and in the tail of a reused file. After Erase and a power cut, no file may have
// them, and every needed record must be there.
func TestErase(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(200) {
		rng, mem := rand.New(rand.NewPCG(seed, round)), vfs.NewMemory()
		l := open(t, mem, Options{SegmentBytes: 1000})
		needed, share := map[string]bool{}, rng.IntN(4)
		add := func(text string) Position {
			pos, err := appendWait(l, text)
			if err != nil {
				t.Fatal(err)
			}
			return pos
		}
		keep := func() {
			text := fmt.Sprint("needed ", len(needed))
			needed[text] = true
			add(text)
		}
		for range 1 + rng.IntN(60) {
			if rng.IntN(4) < share {
				keep()
			} else {
				l.Drop(add("secret" + strings.Repeat(".", rng.IntN(200))))
			}
		}
		below := l.Next()
		testwait.NoError(t, "the records are erased", func() error {
			if rng.IntN(2) == 0 {
				keep()
			}
			return l.Erase(below)
		})
		after := mem.Crash(rng)
		if left := slices.Concat(filesWith(t, mem, "secret"), filesWith(t, after, "secret")); len(left) > 0 {
			t.Fatalf("round %d: dropped records are in %v", round, left)
		}
		l.Close()
		l = open(t, after, Options{})
		got, rep := replay(t, l)
		l.Close()
		if want := slices.Sorted(maps.Keys(needed)); !slices.Equal(slices.Sorted(slices.Values(got)), want) || len(rep.Damaged) > 0 {
			t.Fatalf("round %d: replayed %q, want %q; damage: %v", round, got, want, rep.Damaged)
		}
	}
}

func TestEraseNamesDamagedSegment(t *testing.T) {
	mem := vfs.NewMemory()
	l := open(t, mem, Options{})
	for range 3 {
		if _, err := appendWait(l, "secret"); err != nil {
			t.Fatal(err)
		}
	}
	l.Close()
	name := path.Join("log", segmentName(1))
	mem.Corrupt(name, func(b []byte) { b[bytes.Index(b, []byte("secret"))] ^= 1 })
	l = open(t, mem, Options{})
	defer l.Close()
	replay(t, l)
	if err := l.Erase(l.Next()); err == nil || errors.Is(err, ErrErasing) || !strings.Contains(err.Error(), name) {
		t.Errorf("got %v, want an error that names %s", err, name)
	}
}

// TestNoSpareOfEarlierProcess is about an ingester that was down while its spans were deleted.
func TestNoSpareOfEarlierProcess(t *testing.T) {
	mem := vfs.NewMemory()
	l := open(t, mem, Options{SegmentBytes: 200})
	for range 10 {
		if _, err := appendWait(l, "secret"+strings.Repeat(".", 200)); err != nil {
			t.Fatal(err)
		}
	}
	l.Close()
	l = open(t, mem, Options{SegmentBytes: 200})
	defer l.Close()
	if _, err := l.Replay(t.Context(), func(r Record) error { l.Drop(r.Position); return nil }); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "no file has the dropped records", func() bool { return len(filesWith(t, mem, "secret")) == 0 })
}
