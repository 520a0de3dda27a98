package setting

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for in, want := range map[string]time.Duration{
		"0": 0, "30s": 30 * time.Second, "1h30m": 90 * time.Minute, "-5m": -5 * time.Minute, "1.5h": 90 * time.Minute,
		"7d": 7 * day, "2w": 14 * day, "1w2d3h": 9*day + 3*time.Hour, "0.5d": 12 * time.Hour, "1d0s": day, "15000w": 15000 * 7 * day,
	} {
		if got, err := ParseDuration(in); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", in, got, err, want)
		}
	}
	for _, in := range []string{"", "d", "7", "7D", "1d-5m", "1d+5m", "-1d", "1..5d", "1d2", "20000w", "106751d24h", "7 days", "1dd"} {
		if got, err := ParseDuration(in); err == nil {
			t.Errorf("%q: accepted as %s", in, got)
		}
	}
}
