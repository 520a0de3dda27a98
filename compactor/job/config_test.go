package job

import (
	"testing"
	"time"
)

// TestLongestRetention checks the longest retention across tenants.
func TestLongestRetention(t *testing.T) {
	for _, c := range []struct {
		all     time.Duration
		tenants map[string]time.Duration
		want    time.Duration
	}{
		{3, nil, 3},
		{0, nil, 0},
		{3, map[string]time.Duration{"a": 2, "b": 5}, 5},
		{3, map[string]time.Duration{"a": 0, "b": 5}, 0},
		{0, map[string]time.Duration{"a": 2}, 0},
	} {
		cfg := Config{Retention: c.all, TenantRetention: c.tenants}
		if got := cfg.LongestRetention(); got != c.want {
			t.Errorf("%d, %v: %d, want %d", c.all, c.tenants, got, c.want)
		}
	}
}
