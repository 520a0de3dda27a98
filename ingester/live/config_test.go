package live

import (
	"testing"
	"time"
)

// TestMaxIdle checks which heads are cut early as the budget fills.
func TestMaxIdle(t *testing.T) {
	const late = 5 * time.Minute
	o := &Options{MaxBytes: 1 << 30, Block: BlockConfig{MaxBytes: 200 << 20, MaxIdle: late}}
	for _, c := range []struct {
		head, live int64
		want       time.Duration
	}{
		{20 << 20, 20 << 20, largeIdle},
		{2 << 20, 500 << 20, late},
		{2 << 20, 600 << 20, largeIdle},
		{130 << 10, 5000 * 130 << 10, late},
		{130 << 10, 800 << 20, largeIdle},
	} {
		if got := o.maxIdle(c.head, c.live); got != c.want {
			t.Errorf("a head of %d bytes among %d is cut after %v, want %v", c.head, c.live, got, c.want)
		}
	}
}
