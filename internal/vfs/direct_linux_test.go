package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestUncached appends and truncates as the WAL does, over the bytes of an earlier file. Written data must
// be preserved, and no byte after Padded may change.
func TestUncached(t *testing.T) {
	rng, name := rand.New(rand.NewPCG(testseed.New(t), 0)), filepath.Join(t.TempDir(), "log")
	random := func(n int) []byte {
		b := make([]byte, n)
		_, _ = rand.NewChaCha8([32]byte{byte(rng.Uint32()), byte(rng.Uint32())}).Read(b)
		return b
	}
	want, end := random(50_000), int64(77)
	if err := os.WriteFile(name, want, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := OS{}.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	f := Uncached(file)
	defer f.Close()
	if _, is := f.(*directFile); !is { // the file system has no O_DIRECT; blocks are made all the same
		f = &directFile{file: file.(*osFile), end: -1}
	}
	for step := range 200 {
		n := []int{1, directBlock - int(end%directBlock), directBlock, 1 + rng.IntN(3*directBlock)}[rng.IntN(4)]
		if step == 195 {
			n = 2*maxDirectWrite + 5
		}
		if step > 30 && rng.IntN(10) == 0 {
			end -= rng.Int64N(min(end, 2*directBlock))
			want, err = want[:end], f.Truncate(end)
		} else {
			b := random(n)
			_, err = f.WriteAt(b, end)
			padded := Padded(f, end+int64(n))
			want = append(want, make([]byte, max(0, padded-int64(len(want))))...)
			clear(want[end:padded])
			end += int64(copy(want[end:], b))
		}
		if err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("step %d: %v; the file has %d bytes, want %d, or other ones", step, err, len(got), len(want))
		}
	}
	if err := f.Sync(); err != nil {
		t.Error(err)
	}
}
