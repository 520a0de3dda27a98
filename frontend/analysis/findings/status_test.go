package findings

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestSuccessesAreNotCounted(t *testing.T) {
	if slices.ContainsFunc(successes, traffic.IsNotableStatus) {
		t.Errorf("one of %q is notable", successes)
	}
	w := newWorld(t).run(2, 5, func(_, i int) *step {
		key := traffic.StatusKeys[i%2]
		return []*step{server("a", 5), server("a", 5).with(key, 200), server("a", 5).with(key, "200"), server("a", 5).with(key, 403), server("a", 5).with(key, "404")}[i]
	})
	r := timelineOf(rollups.Of(now.Add(-time.Hour)), now, 1, 0).statusRequest(rollups.ByService, 0)
	for _, want := range []string{"map[403:2 404:2]", "map[:2 200:4 403:2 404:2]"} { // the second must not come from the cache of the first
		a, err := w.querier.Rollups(t.Context(), tenant.Single, r)
		if err != nil {
			t.Fatal(err)
		}
		calls := map[string]float64{}
		for _, s := range a.Series {
			calls[slices.Max(s.AttributeValues())] += s.Total().Calls
		}
		if fmt.Sprint(calls) != want {
			t.Errorf("without %q: got %v, want %s", r.Ordinary, calls, want)
		}
		r.Ordinary = nil
	}
}

func TestLaterCallsDoNotDependOnTheClock(t *testing.T) {
	line := timelineOf(1000, rollups.Minute(1060).Time().Add(-30*time.Second), 1, changes.MaxBaselineSteps)
	e := &episode{from: line.steps - 3, to: line.steps, baselineSteps: []int{0}}
	c := changes.Counts{Calls: slices.Repeat([]float64{60}, line.steps), Weight: 1}
	fl := &fleet{line: line, now: line.end.Add(10 * time.Second)}
	if got := fmt.Sprintf("%.0f", fl.balanceOf(e, c).later); got != "10" {
		t.Errorf("%s calls are expected in 10 seconds, at one a second", got)
	}
}
