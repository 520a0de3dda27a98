package findings

import (
	"slices"
	"testing"
)

// fallOf returns a short fall from a steady number of calls a minute, and another environment that begins with it.
func fallOf(usual, left, gained float64, minutes int) (comparison, map[string][]float64) {
	const began = 20
	calls := func(before, after float64) []float64 {
		return slices.Concat(slices.Repeat([]float64{before}, began), slices.Repeat([]float64{after}, minutes))
	}
	fall := comparison{own: counts{calls: calls(usual, left), weight: 1}, from: began, to: began + minutes, mayBeLull: true}
	for step := range began {
		fall.baseline = append(fall.baseline, step)
	}
	return fall, map[string][]float64{"other": calls(0, gained)}
}

func TestSmallMoveHidesNoRealFall(t *testing.T) {
	for name, c := range map[string]struct {
		left, gained float64
		minutes      int
		want         bool
	}{
		"a lull and a canary":      {left: 11, gained: 6, minutes: 2, want: true},
		"the fall lasts":           {left: 11, gained: 6, minutes: 4},
		"the fall is deep":         {left: 3, gained: 7, minutes: 2},
		"nothing has moved":        {left: 15, minutes: 2},
		"one call in a preview":    {left: 15, gained: 0.5, minutes: 2},
		"a large load test begins": {left: 11, gained: 300, minutes: 2},
	} {
		fall, others := fallOf(30, c.left, c.gained, c.minutes)
		if got := len(fall.counterparts(others)) > 0; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestLargerPartOfAFallExplainsItToo(t *testing.T) {
	for gained := 15.0; gained <= 50; gained++ {
		fall, others := fallOf(200, 150, gained, 2)
		if len(fall.counterparts(others)) == 0 {
			t.Errorf("%g of 50 calls a minute do not explain the fall", gained)
		}
	}
}
