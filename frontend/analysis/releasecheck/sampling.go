package releasecheck

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// A sampler that keeps the failed and slow traces, and writes no weights, raises their share in whatever version runs
// after it was switched on. Versions that run at the same time have the same sampler.

// doubtSampling names sampling if it may explain the worsenings among the reasons. If other services show it too, they
// cannot fail the version.
func (c *check) doubtSampling(ctx context.Context, all *calls) error {
	isShare := func(r Reason) bool { return r.clearest != nil && r.Of != "exceptions" }
	if c.out.SameTime || !slices.ContainsFunc(c.out.Reasons, isShare) {
		return nil
	}
	own := significance.Change{Before: c.countsOf(c.before), Now: c.countsOf(c.now)}
	for _, o := range all.shared {
		tail := o.tail(operationSlack)
		own.Before.Slow += o.total.before.above(tail)
		own.Now.Slow += o.total.now.above(tail)
		own.Before.Unserved += o.total.before.ended(refused, unanswered, redirected)
		own.Now.Unserved += o.total.now.ended(refused, unanswered, redirected)
	}
	if !significance.SamplingLooksBiased(own) {
		return nil
	}
	others, err := c.readOtherServices(ctx)
	if err != nil {
		return err
	}
	notice := "The service has fewer successful calls a minute than before, but no more failed or slow ones. " +
		"The reason may be sampling that keeps those and writes no weights"
	if !significance.SamplingLooksBiased(own, others...) {
		c.add(lacking("%s, although most other services have lost no calls.", notice))
		return nil
	}
	c.add(lacking("%s. Run both versions at the same time, or have the sampler write weights.", notice))
	for i := range c.out.Reasons {
		if r := &c.out.Reasons[i]; r.Verdict == Fail && isShare(*r) {
			r.Verdict = Unknown
			r.Text += " The cause may be sampling."
		}
	}
	return nil
}

// countsOf returns the requests of all versions in the minutes of a side, because a version can lose calls to another.
func (c *check) countsOf(s *Side) (counts significance.Counts) {
	for _, calm := range s.skipped.partsOutside(s.measured) {
		counts.Minutes += float64(calm.to - calm.from)
	}
	for _, one := range s.calm(s.measured, where(c.series, isRequest)) {
		addTo(&counts, &one)
	}
	return counts
}

func addTo(counts *significance.Counts, s *rollups.Series) {
	total := s.Total()
	counts.Requests += total.Calls
	counts.Failed += total.Errors
}

// readOtherServices returns the requests of each other service of the environment, in the periods of both sides.
func (c *check) readOtherServices(ctx context.Context) (changes []significance.Change, err error) {
	before, err := c.countServices(ctx, c.before.measured)
	if err != nil {
		return nil, err
	}
	now, err := c.countServices(ctx, c.now.measured)
	if err != nil {
		return nil, err
	}
	for service, counts := range before {
		if service.Name == c.Service.Name {
			continue
		}
		change := significance.Change{Before: counts, Now: now[service]}
		change.Before.Minutes = float64(c.before.measured.to - c.before.measured.from)
		change.Now.Minutes = float64(c.now.measured.to - c.now.measured.from)
		changes = append(changes, change)
	}
	return changes, nil
}

// countServices leaves the minutes of its counts unset.
func (c *check) countServices(ctx context.Context, p period) (map[rollups.Node]significance.Counts, error) {
	rules := c.Rules
	rules.Exact = false // the spans of all services are too many to be scanned
	req := traffic.Request(rollups.Request{From: p.from, To: p.to, Step: uint32(p.to - p.from), By: traffic.ByService | rollups.ByEnvironment})
	a, err := traffic.NewReader(c.q, rules, p.from, p.to).Rollups(ctx, c.tenant, req)
	if err != nil {
		return nil, err
	}
	byService := map[rollups.Node]significance.Counts{}
	for _, s := range where(a.Series, isRequest) {
		if c.place.environments != nil && !slices.Contains(c.place.environments, s.Environment) {
			continue
		}
		counts := byService[traffic.CallerOf(&s.Key)]
		addTo(&counts, &s)
		byService[traffic.CallerOf(&s.Key)] = counts
	}
	return byService, nil
}
