package engine

import (
	"math"
	"testing"
)

// TestExponentOf: a span that is passed over by its exponent must be in no bucket that lacks an exemplar.
func TestExponentOf(t *testing.T) {
	durations := []int64{math.MaxInt64}
	for e := range 63 {
		durations = append(durations, 1<<e-1, 1<<e, 1<<e+1)
	}
	for _, d := range durations {
		if got, want := exponentOf(d), max(bucketOf(amountOfInteger(d).float())-bucketOf(1), 0); got != uint64(want) {
			t.Errorf("%d ns: exponent %d, want %d", d, got, want)
		}
	}
}
