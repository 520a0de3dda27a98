package rollup

import (
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
)

func TestOnlyOneLongStepIsClipped(t *testing.T) {
	for _, c := range []struct {
		step, steps uint32
		clipped     bool
	}{{1, 1, false}, {60, 1, false}, {61, 1, true}, {61, 2, false}} {
		req := &rollups.Request{From: 1000, To: rollups.Minute(1000 + c.step*c.steps), Step: c.step}
		var want [2]rollups.Minute
		if c.clipped {
			want = [2]rollups.Minute{req.From, req.To}
		}
		if v := steppedView(req); [2]rollups.Minute{v.From, v.To} != want {
			t.Errorf("%d steps of %d minutes: the view is from %d to %d, want %v", c.steps, c.step, v.From, v.To, want)
		}
	}
}
