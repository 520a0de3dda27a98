package servicemap

import (
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
)

func TestLatestMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, want rollups.Minute
		calls          float64
	}{
		"a quiet day":        {0, 1440, 60, 1e6},
		"a busy day":         {0, 1440, fewMinutes, 1e8},
		"a day in mid-hour":  {1, 1441, fewMinutes, 1e6},
		"a short quiet time": {0, 60, fewMinutes, 10},
	} {
		if got := latestMinutes(c.from, c.to, c.calls); got != c.want {
			t.Errorf("%s: %d minutes, want %d", name, got, c.want)
		}
	}
}
