package view

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
)

func TestListsCompareOnlySourcesThatOverlap(t *testing.T) {
	for _, c := range []struct {
		starts [][2]uint64
		want   []int32
	}{
		{[][2]uint64{{0, 9}}, nil},
		{[][2]uint64{{0, 9}, {20, 29}, {10, 19}}, nil},
		{[][2]uint64{{0, 9}, {20, 29}, {9, 19}}, []int32{2, 0}},
		{[][2]uint64{{0, 9}, {10, 50}, {30, 31}, {20, 21}, {60, 61}}, []int32{1, 2, 3}},
	} {
		s := &Set{Snapshot: &snapshot.Snapshot{Env: new(snapshot.Env)}}
		for _, starts := range c.starts {
			s.Sources = append(s.Sources, snapshot.Source{Bounds: storage.Bounds{MinStart: starts[0], MaxStart: starts[1]}})
		}
		if s.compareForLists(s.All()); !slices.Equal(s.compared, c.want) {
			t.Errorf("of %v, a list compares %v, want %v", c.starts, s.compared, c.want)
		}
	}
}
