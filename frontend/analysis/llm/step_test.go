package llm

import (
	"testing"
	"time"
)

func TestPointsHaveRoundLengths(t *testing.T) {
	// A range that is rounded outwards is a minute longer than the user chose.
	for minutes, want := range map[time.Duration]time.Duration{6: 5 * time.Second, 61: time.Minute, 181: 5 * time.Minute, 7*24*60 + 1: 2 * time.Hour} {
		if got := stepOf(minutes * time.Minute); got != want {
			t.Errorf("%d minutes have points of %v, want %v", minutes, got, want)
		}
	}
}
