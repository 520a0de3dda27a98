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

func TestWhichHeadsMayWait(t *testing.T) {
	o := &Options{MaxBytes: 1 << 30, Block: BlockConfig{MaxSmallAge: 15 * time.Minute}}
	for name, c := range map[string]struct {
		head *Head
		live int64
		want bool
	}{
		"small":            {&Head{size: 200 << 10}, 100 << 20, true},
		"large":            {&Head{size: 2 << 20}, 100 << 20, false},
		"without replicas": {&Head{size: 200 << 10, unreplicated: true}, 100 << 20, false},
		"in little memory": {&Head{size: 200 << 10}, 600 << 20, false},
	} {
		if got := o.mayWait(c.head, 6*time.Minute, c.live); got != c.want {
			t.Errorf("%s: may wait is %v", name, got)
		}
	}
}
