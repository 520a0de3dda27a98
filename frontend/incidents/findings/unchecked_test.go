package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/storage/tenant"
)

// slowServices returns a finder, and an ongoing condition for each of n services that share no trace.
func slowServices(t *testing.T, n int) (*finder, *fleet, []*condition) {
	t.Helper()
	w := newWorld(t)
	for service := range n {
		w.run(14, 12, func(m, _ int) *step { return server(fmt.Sprint("s", service), pick(m >= -4, 900.0, 20)) })
	}
	f := &finder{source: w.querier, tenant: tenant.Single, Answer: &Answer{}, judged: &Judgement{}}
	line := timelineOf(minutesOf(Period{now.Add(-time.Hour), now}).from, now, 1, changes.MaxBaselineSteps)
	fl, conditions, err := f.readAndDetect(t.Context(), line, false)
	if err != nil || len(conditions) != n {
		t.Fatalf("%d conditions, want %d: %v", len(conditions), n, err)
	}
	return f, fl, conditions
}

func TestUncheckedBeyondMaxReads(t *testing.T) {
	for _, others := range []int{maxReads - 1, maxReads} {
		for _, suspect := range []bool{false, true} {
			f, fl, conditions := slowServices(t, others+1)
			conditions[0].suspect = suspect
			conditions[0].ongoing = false // so that it is read last
			f.trace(t.Context(), fl, conditions, true)
			if len(f.Lacks) > 0 || f.Unchecked != (suspect && others == maxReads) {
				t.Errorf("after %d others, suspect: %t, unchecked: %t, %v", others, suspect, f.Unchecked, f.Lacks)
			}
		}
	}
}

func TestUncheckedBeyondMaxChecks(t *testing.T) {
	for _, places := range []int{maxChecks, maxChecks + 1} {
		f, fl, conditions := slowServices(t, places)
		for _, e := range conditions {
			e.suspect = true
		}
		f.trace(t.Context(), fl, conditions, true)
		if len(f.Lacks) > 0 || f.Unchecked != (places > maxChecks) {
			t.Errorf("%d places, unchecked: %t, %v", places, f.Unchecked, f.Lacks)
		}
	}
}

func TestUncheckedBeyondMaxConditions(t *testing.T) {
	for _, n := range []int{maxConditions, maxConditions + 1} {
		f, fl, conditions := slowServices(t, 1)
		for len(conditions) < n {
			conditions = append(conditions, new(*conditions[0]))
		}
		f.runStages(t.Context(), fl, conditions, true)
		if f.Unchecked != (n > maxConditions) {
			t.Errorf("%d conditions, unchecked: %t", n, f.Unchecked)
		}
	}
}
