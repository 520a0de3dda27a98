package vector

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// TestScanByte compares the scan of eight codes at a time with the plain one.
func TestScanByte(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		codes := make([]uint8, r.IntN(300))
		for i := range codes {
			codes[i] = []uint8{0, 1, 2, 127, 128, 255}[r.IntN(6)]
		}
		in := storage.NewBitmap(len(codes))
		for w := range in {
			in[w] = r.Uint64() | r.Uint64()
		}
		for c := range 256 {
			got, want := storage.NewBitmap(len(codes)), storage.NewBitmap(len(codes))
			scanByte(codes, uint8(c), in, got)
			for i, x := range codes {
				if int(x) == c && in[i>>6]>>(i&63)&1 != 0 {
					want.Set(i)
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("code %d of %v: %x, want %x", c, codes, got, want)
			}
		}
	}
}
