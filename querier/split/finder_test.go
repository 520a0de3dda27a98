package split

import (
	"testing"

	"github.com/clewtrace/clew/querier/snapshot"
)

func TestSourcesWithSplitTraces(t *testing.T) {
	const shared = 1 << 62
	const live = 1 << 63
	indexed := new(overlap)
	indexed.setTraces([]occurrence{{shared, 0}, {shared, 2}})
	f := &Finder{s: new(snapshot.Snapshot), index: indexed, sourceOf: []int32{3, 1, 0}, mask: allBits}
	f.unindexed = new(newOccurrences([]occurrence{{live, 2}, {live, 5}}))
	for source, want := range []bool{true, false, true, true, false, true} {
		if got := f.HasAnyIn(int32(source)); got != want {
			t.Errorf("source %d: %t, want %t", source, got, want)
		}
	}
	if f.digests != nil {
		t.Error("the answer has hashed every split trace")
	}
}
