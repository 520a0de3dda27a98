package findings

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/storage/rollups"
)

func TestLaterCallsDoNotDependOnTheClock(t *testing.T) {
	line := timelineOf(1000, rollups.Minute(1060).Time().Add(-30*time.Second), 1, changes.MaxBaselineSteps)
	e := &condition{from: line.steps - 3, to: line.steps, baselineSteps: []int{0}}
	c := changes.Counts{Calls: slices.Repeat([]float64{60}, line.steps), Weight: 1}
	fl := &fleet{line: line, now: line.end.Add(10 * time.Second)}
	if got := fmt.Sprintf("%.0f", fl.balanceOf(e, c).later); got != "10" {
		t.Errorf("%s calls are expected in 10 seconds, at one a second", got)
	}
}
