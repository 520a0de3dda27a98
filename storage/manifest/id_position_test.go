package manifest

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// TestPlaces compares random IDs, many of them 8 bytes long or close together. Positions must preserve
// their order, and a range of positions must contain the IDs that it was built from.
func TestPlaces(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	random := func() (id trace.ID) {
		for i := rng.IntN(17); i < len(id); i++ {
			id[i] = [...]byte{0, 1, 0x80, 0xff, byte(rng.Uint32())}[rng.IntN(5)]
		}
		return id
	}
	apart := 0
	for range 200_000 {
		a, b := random(), random()
		if bytes.Compare(a[:], b[:]) > 0 {
			a, b = b, a
		}
		first, last := idPosition(&a), idPosition(&b)
		if first > last {
			t.Fatalf("%s at %x, %s at %x", a, first, b, last)
		}
		r := idsBetween(first, last)
		if bytes.Compare(r.Min[:], a[:]) > 0 || bytes.Compare(r.Max[:], b[:]) < 0 {
			t.Fatalf("%s to %s became %s to %s", a, b, r.Min, r.Max)
		}
		if idPosition(&r.Min) != first || idPosition(&r.Max) != last {
			t.Fatalf("%s to %s: places %x to %x became %x to %x", a, b, first, last, idPosition(&r.Min), idPosition(&r.Max))
		}
		if first < last {
			apart++
		}
	}
	if apart < 100_000 {
		t.Errorf("only %d pairs of IDs have places of their own", apart)
	}
}
