package bloom

import (
	"math/rand/v2"
	"testing"

	"github.com/bits-and-blooms/bloom/v3"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/trace"
)

// TestBloomHashes compares our bit positions with those of the library that builds the filters.
func TestBloomHashes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var id trace.ID
		for i := range id {
			id[i] = byte(r.Uint32())
		}
		h := bloomHashes(&id)
		for i, want := range bloom.Locations(id[:], 12) {
			n := uint64(i)
			if got := h[n%2] + n*h[2+(n+n%2)%4/2]; got != want {
				t.Fatalf("%s: place %d is %x, want %x", id, i, got, want)
			}
		}
	}
}

func BenchmarkMayHold(b *testing.B) {
	id := trace.ID{1, 2, 3}
	k, words := BuildFilter(func(func(*trace.ID) bool) {}, 30_000)
	front := Append(nil, meta.BloomVersion, k, words, 30_000, index.Packed{})
	h, err := ParseHeader(front)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		id[0]++
		if h.MayHold(front, &id, false) {
			b.Fatal("found in an empty filter")
		}
	}
}
