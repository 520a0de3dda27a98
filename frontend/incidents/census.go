package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
)

// deployment is a service in one environment.
type deployment struct{ environment, service string }

func (d deployment) compare(o deployment) int {
	return cmp.Or(cmp.Compare(d.environment, o.environment), cmp.Compare(d.service, o.service))
}

// census counts the calls of each deployment in the steps of a period.
type census struct {
	first rollups.Minute
	step  uint32 // minutes
	steps int
	calls map[deployment]bySteps
}

// bySteps has a number for each step.
type bySteps []float64

func (s bySteps) total() float64 { return tally.Total(s) }

// first and last return the first and the last step with calls, or -1.
func (s bySteps) first() int { return slices.IndexFunc(s, func(n float64) bool { return n > 0 }) }

func (s bySteps) last() int { return tally.LastPositive(s) }

// wholePeriod is the step for a census with only one.
const wholePeriod = 0

// newCensus returns an empty census from the hour in which a period begins. It sets the time of a request for it, and
// groups that by environment.
func newCensus(p findings.Period, r *rollups.Request) *census {
	r.From = hourOf(rollups.Of(p.Start))
	last := rollups.Of(p.End.Add(-1))
	if r.Step == wholePeriod {
		r.Step = uint32(hourOf(last) + 60 - r.From)
	}
	c := &census{first: r.From, step: r.Step, calls: map[deployment]bySteps{}}
	c.steps = c.stepOf(last) + 1
	r.To = r.From + rollups.Minute(uint32(c.steps)*r.Step)
	r.By |= rollups.ByEnvironment
	return c
}

// readCensus counts spans of any role, under the names that they have.
func (d *detector) readCensus(ctx context.Context, p findings.Period, r rollups.Request) (*census, error) {
	c := newCensus(p, &r)
	a, err := d.q.Rollups(frontend.AllEnvironments(ctx), d.id, &r)
	if err != nil {
		return nil, err
	}
	c.add(a.Series)
	return c, nil
}

func (c *census) add(series []rollups.Series) {
	for i := range series {
		s := &series[i]
		of := deployment{s.Environment, s.Service}
		if s.Service == findings.OwnService || !rollups.IsOneEnvironment(s.Environment) {
			continue
		}
		if c.calls[of] == nil {
			c.calls[of] = make(bySteps, c.steps)
		}
		for _, point := range s.Points {
			c.calls[of][c.stepOf(point.Minute)] += point.Calls
		}
	}
}

func (c *census) stepOf(m rollups.Minute) int { return int(uint32(max(m, c.first)-c.first) / c.step) }

func (c *census) time(step int) time.Time {
	return c.first.Time().Add(time.Duration(step) * time.Duration(c.step) * time.Minute)
}

// within returns the calls of a deployment in the steps that overlap a period.
func (c *census) within(of deployment, p findings.Period) float64 {
	calls := c.calls[of]
	to := min(c.stepOf(rollups.Of(p.End.Add(-1)))+1, len(calls))
	return calls[min(c.stepOf(rollups.Of(p.Start)), to):to].total()
}

// together returns for how long two deployments have both had calls. One step does not count: it may hold a move.
func (c *census) together(a, b deployment) time.Duration {
	steps := -1
	for step, n := range c.calls[a] {
		if n > 0 && c.calls[b][step] > 0 {
			steps++
		}
	}
	return c.time(steps).Sub(c.first.Time())
}

// move compares the steps [onset, to) of a deployment and another with some steps before them.
func (c *census) move(old, heir deployment, onset, to, before int) paging.Move {
	return paging.MoveAt(c.calls[old][:max(to, 0)], map[string][]float64{heir.environment: c.calls[heir]}, onset, before)
}

// byService returns the deployments of each service, the busiest first.
func (c *census) byService() map[string][]deployment {
	all := map[string][]deployment{}
	totals := map[deployment]float64{}
	for _, of := range slices.SortedFunc(maps.Keys(c.calls), deployment.compare) {
		all[of.service] = append(all[of.service], of)
		totals[of] = c.calls[of].total()
	}
	for _, list := range all {
		slices.SortStableFunc(list, func(a, b deployment) int { return cmp.Compare(totals[b], totals[a]) })
	}
	return all
}

// environments returns those that have spans, the busiest first.
func (c *census) environments() []string {
	calls := map[string]float64{}
	for of, steps := range c.calls {
		calls[of.environment] += steps.total()
	}
	names := slices.Sorted(maps.Keys(calls))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(calls[b], calls[a]) })
	return names
}

// hasNewcomer reports whether a service has begun in one environment later than in another. Calls in the first hour
// are no beginning, because they may only be rare.
func (c *census) hasNewcomer() bool {
	began := map[string]int{}
	for of, calls := range c.calls {
		first := max(calls.first(), c.stepOf(c.first+59))
		if step, known := began[of.service]; known && step != first {
			return true
		}
		began[of.service] = first
	}
	return false
}
