package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/storage/tenant"
)

// slowServices returns a finder, and an ongoing episode for each of n services that share no trace.
func slowServices(t *testing.T, n int) (*finder, *fleet, []*episode) {
	t.Helper()
	w := newWorld(t)
	for service := range n {
		w.run(14, 12, func(m, _ int) *step { return server(fmt.Sprint("s", service), pick(m >= -4, 900.0, 20)) })
	}
	f := &finder{source: w.querier, tenant: tenant.Single, Answer: &Answer{}, judged: &Judgement{}}
	line := timelineOf(minutesOf(Period{now.Add(-time.Hour), now}).from, now, 1, changes.MaxBaselineSteps)
	fl, episodes, err := f.readAndDetect(t.Context(), line, false)
	if err != nil || len(episodes) != n {
		t.Fatalf("%d episodes, want %d: %v", len(episodes), n, err)
	}
	return f, fl, episodes
}

func TestUncheckedBeyondMaxReads(t *testing.T) {
	for _, others := range []int{maxReads - 1, maxReads} {
		for _, suspect := range []bool{false, true} {
			f, fl, episodes := slowServices(t, others+1)
			episodes[0].suspect = suspect
			episodes[0].ongoing = false // so that it is read last
			f.trace(t.Context(), fl, episodes, true)
			if len(f.Lacks) > 0 || f.Unchecked != (suspect && others == maxReads) {
				t.Errorf("after %d others, suspect: %t, unchecked: %t, %v", others, suspect, f.Unchecked, f.Lacks)
			}
		}
	}
}

func TestUncheckedBeyondMaxChecks(t *testing.T) {
	for _, places := range []int{maxChecks, maxChecks + 1} {
		f, fl, episodes := slowServices(t, places)
		for _, e := range episodes {
			e.suspect = true
		}
		f.trace(t.Context(), fl, episodes, true)
		if len(f.Lacks) > 0 || f.Unchecked != (places > maxChecks) {
			t.Errorf("%d places, unchecked: %t, %v", places, f.Unchecked, f.Lacks)
		}
	}
}

func TestUncheckedBeyondMaxEpisodes(t *testing.T) {
	for _, n := range []int{maxEpisodes, maxEpisodes + 1} {
		f, fl, episodes := slowServices(t, 1)
		for len(episodes) < n {
			episodes = append(episodes, new(*episodes[0]))
		}
		f.groupsOf(t.Context(), fl, episodes, true)
		if f.Unchecked != (n > maxEpisodes) {
			t.Errorf("%d episodes, unchecked: %t", n, f.Unchecked)
		}
	}
}
