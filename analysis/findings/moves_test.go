package findings

import (
	"slices"
	"testing"
)

// An environment has had 30 calls a minute, and another begins as they fall.
func TestSmallMoveHidesNoRealFall(t *testing.T) {
	const began = 20
	for name, c := range map[string]struct {
		left, gained float64
		minutes      int
		want         bool
	}{
		"a lull and a canary":      {left: 11, gained: 6, minutes: 2, want: true},
		"the fall lasts":           {left: 11, gained: 6, minutes: 4},
		"a shallow fall lasts":     {left: 15, gained: 6, minutes: 5},
		"the fall is deep":         {left: 3, gained: 6, minutes: 2},
		"nothing has moved":        {left: 15, minutes: 2},
		"a large load test begins": {left: 11, gained: 300, minutes: 2},
	} {
		calls := func(before, after float64) []float64 {
			return slices.Concat(slices.Repeat([]float64{before}, began), slices.Repeat([]float64{after}, c.minutes))
		}
		fall := comparison{own: counts{calls: calls(30, c.left), weight: 1}, from: began, to: began + c.minutes}
		for step := range began {
			fall.baseline = append(fall.baseline, step)
		}
		if got := fall.isSmallMove(map[string][]float64{"other": calls(0, c.gained)}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
