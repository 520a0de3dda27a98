package page

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestSmallCodes decodes one-byte codes of every bit width. A code outside the dictionary must be rejected
// at any position.
func TestSmallCodes(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for limit := 1; limit <= 256; limit++ {
		for width := CodeWidth(limit); width <= 8; width++ {
			codes := make([]uint32, 1+rng.IntN(200))
			for i := range codes {
				codes[i] = uint32(rng.IntN(limit))
			}
			got := make([]uint8, len(codes))
			if !DecodeCodes(got, AppendCodes(nil, codes, width), limit) || !slices.EqualFunc(got, codes, func(a uint8, b uint32) bool { return uint32(a) == b }) {
				t.Fatalf("%d values in %d bits: %v, want %v", limit, width, got, codes)
			}
			if limit == 1<<width {
				continue
			}
			for _, bad := range []int{limit, limit + rng.IntN(1<<width-limit)} {
				damaged := slices.Clone(codes)
				damaged[rng.IntN(len(codes))] = uint32(bad)
				if DecodeCodes(got, AppendCodes(nil, damaged, width), limit) {
					t.Fatalf("%d values in %d bits: code %d is taken", limit, width, bad)
				}
			}
		}
	}
}

// TestLevelsBehindOthers appends levels at every bit offset of a word.
func TestLevelsBehindOthers(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for before := range 130 {
		n := 1 + rng.IntN(500)
		present, want := make([]byte, (n+7)/8), storage.NewBitmap(before+n)
		for i := range n {
			if rng.IntN(2) == 0 {
				present[i/8] |= 1 << (i % 8)
				want.Set(before + i)
			}
		}
		got := storage.NewBitmap(before + n)
		if set, _, ok := DecodeLevels(got, before, n, AppendLevels(nil, present, n)); !ok || set != want.Count() || !slices.Equal(got, want) {
			t.Fatalf("%d rows behind %d: %x, want %x", n, before, got, want)
		}
	}
}
