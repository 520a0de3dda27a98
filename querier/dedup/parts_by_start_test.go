package dedup

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestNearHasAllThatOverlap(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	parts := make([]*snapshot.Part, 200)
	for k := range parts {
		from := rng.Uint64N(1000)
		parts[k] = &snapshot.Part{Starts: snapshot.Extent{From: from, To: from + rng.Uint64N(20)}}
	}
	x := newPartsByStart(slices.Clone(parts))
	for _, p := range parts {
		near := x.near(p.Starts)
		for _, o := range parts {
			far := o.Starts.From > p.Starts.To || o.Starts.From+20 < p.Starts.From
			if has := slices.Contains(near, o); has && far || !has && o.Starts.Overlaps(p.Starts) {
				t.Fatalf("%v is near %v: %t", o.Starts, p.Starts, has)
			}
		}
	}
}
