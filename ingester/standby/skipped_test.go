package standby

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestSkipped checks how long queries must skip an ingester before it counts as skipped.
func TestSkipped(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		var s skipped
		id := portion.Identity{Name: "i"}
		step := func(wait time.Duration, asked, want bool) {
			t.Helper()
			time.Sleep(wait)
			if !asked {
				s.add(id)
			}
			if got := s.isLong(id); got != want {
				t.Errorf("skipped for long: %t, want %t", got, want)
			}
		}
		step(0, true, false)
		step(0, false, false)
		step(skippedFor-1, false, false)
		step(1, false, true)
		step(skippedWithin, true, true)
		step(1, true, false)
		step(0, false, false) // it counts anew
		step(skippedWithin+1, false, false)
	})
}
