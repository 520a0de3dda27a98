package findings

import (
	"cmp"
	"slices"
	"testing"
)

// fallOf returns a fall from a steady number of calls a minute, and another environment that begins with it.
func fallOf(usual, left, gained float64, minutes int) (comparison, map[string][]float64) {
	const began = 20
	calls := func(before, after float64) []float64 {
		return slices.Concat(slices.Repeat([]float64{before}, began), slices.Repeat([]float64{after}, minutes))
	}
	fall := comparison{own: counts{calls: calls(usual, left), weight: 1}, from: began, to: began + minutes}
	for step := range began {
		fall.baseline = append(fall.baseline, step)
	}
	return fall, map[string][]float64{"other": calls(0, gained)}
}

func TestSmallMoveHidesNoRealFall(t *testing.T) {
	for name, c := range map[string]struct {
		left, gained float64
		minutes      int
		what         Kind
		want         bool
	}{
		"a lull and a canary":      {left: 11, gained: 6, minutes: 2, want: true},
		"the fall lasts":           {left: 11, gained: 6, minutes: 4},
		"a shallow fall lasts":     {left: 15, gained: 6, minutes: 5},
		"a silence":                {left: 11, gained: 6, minutes: 2, what: Silent},
		"the fall is deep":         {left: 3, gained: 7, minutes: 2},
		"nothing has moved":        {left: 15, minutes: 2},
		"one call in a preview":    {left: 15, gained: 0.5, minutes: 2},
		"a large load test begins": {left: 11, gained: 300, minutes: 2},
	} {
		fall, others := fallOf(30, c.left, c.gained, c.minutes)
		if got := len(fall.allowingLull(cmp.Or(c.what, Traffic)).counterparts(others)) > 0; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestLargerPartOfAFallExplainsItToo(t *testing.T) {
	for gained := 15.0; gained <= 50; gained++ {
		fall, others := fallOf(200, 150, gained, 2)
		if len(fall.allowingLull(Traffic).counterparts(others)) == 0 {
			t.Errorf("%g of 50 calls a minute do not explain the fall", gained)
		}
	}
}

func TestChanceDecidesNoTakeover(t *testing.T) {
	calm := []float64{13, 14, 17, 18, 19, 12, 16, 16, 23, 20, 11, 14, 19, 21, 19, 18, 24, 12, 13, 16, 17, 15}
	for name, c := range map[string]struct {
		old, heir []float64
		want      Takeover
	}{
		"a busy minute in a small preview": {
			old:  make([]float64, 12),
			heir: []float64{2, 3, 6, 4, 5, 4, 2, 4, 6, 5, 5, 13},
			want: NotTaken,
		},
		"a quiet minute in a slow move": {
			old:  []float64{16, 15, 12, 15, 13, 8, 10, 9, 4, 5, 6, 3, 5, 1, 0},
			heir: []float64{1, 3, 4, 6, 9, 3, 6, 4, 10, 9, 6, 10, 12, 6, 11},
			want: Taken,
		},
		"the first minutes after a rename": {old: []float64{0, 0}, heir: []float64{9, 15}, want: Taken},
	} {
		heir := slices.Concat(make([]float64, len(calm)), c.heir)
		if got := TakeoverOf(heir, slices.Concat(calm, c.old), 1, productionMinutes); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
