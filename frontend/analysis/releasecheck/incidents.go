package releasecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/findings"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/rollups"
)

// An incident makes a baseline look worse than it is, so that a bad version would pass.

// fewestCalm is the number of stored calls that a baseline needs for a pass.
const fewestCalm = 200

// provenAfter is for how long after its warm-up a version is the likely cause of any incident that begins.
const provenAfter rollups.Minute = 5

// isHarmless reports whether an incident is only a change of the load. Its minutes stay, because the version may have
// the same load. Any other kind may come with bad calls, as a silence does if the callers fail to connect.
func isHarmless(f *findings.Finding) bool {
	return f.Kind == findings.Traffic && f.Severity == findings.Minor && !f.Down
}

func isSlowdown(f *findings.Finding) bool { return f.Kind == findings.Slow || f.Kind == findings.Creep }

// minutes is a set.
type minutes map[rollups.Minute]bool

// periodOf returns the minutes of an incident. It may have begun or ended in one more.
func (c *check) periodOf(f *findings.Finding) period {
	p := period{rollups.Of(time.UnixMilli(f.Since)) - 1, c.end()}
	if f.Until != 0 {
		p.to = min(p.to, rollups.Of(time.UnixMilli(f.Until))+1)
	}
	return p.since(c.from)
}

func (c *check) concerns(f *findings.Finding) bool {
	isHere := func(environment string) bool { return slices.Contains(c.place.environments, environment) }
	isNamesake := f.Service == c.Service.Name && c.Service.Ambiguous && f.ServiceNamespace != nil && *f.ServiceNamespace != c.Service.Namespace
	isNamed := f.Dependency == c.Service.Name || slices.Contains(f.Services(), c.Service.Name)
	return isNamed && !isHarmless(f) && !isNamesake &&
		(c.place.environments == nil || f.Environment == "" || isHere(f.Environment) || slices.ContainsFunc(f.OtherEnvironments, isHere))
}

// findIncidents returns those that concern the service, from an hour before the baseline.
func (c *check) findIncidents(ctx context.Context) []*findings.Finding {
	ctx, cancel := memory.WithHalfTheTime(ctx) // a version can fail without them
	defer cancel()
	start := max(c.from, hourBefore(c.before.whole.from))
	// Only traces show whom a call was meant for if it has never arrived. A request for one service reads none for the
	// failures of its callers, so it is only the remedy for a list that is cut. Causes and examples get no time.
	req := findings.Request{Start: start.Time(), End: c.End, Causes: true, CausesBy: time.Now(), Rules: c.Rules}
	found, err := c.Incidents(ctx, req)
	if err != nil {
		c.out.TimedOut = ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)
		c.add(lacking("The incidents could not be read, so the baseline may include one."))
		return nil
	}
	if found.Lacks.Has(findings.LackMoreFindings) {
		req.Service = c.Service.Name
		if own, err := c.Incidents(ctx, req); err == nil {
			found = own
		}
	}
	c.out.TimedOut = ctx.Err() != nil
	if c.mayLackIncident(found, c.out.TimedOut) {
		c.add(lacking("The search for incidents is incomplete, so the baseline may include one."))
	}
	c.addCompleteness(&found.Completeness)
	return slices.DeleteFunc(slices.Clone(found.Findings), func(f *findings.Finding) bool { return !c.concerns(f) })
}

// mayLackIncident reports whether a detection may have missed one in the baseline. isLate says that its time ran out.
func (c *check) mayLackIncident(found *findings.Answer, isLate bool) bool {
	from := c.before.whole.from.Time().UnixMilli()
	to := c.before.whole.to.Time().UnixMilli()
	return slices.ContainsFunc(found.Lacks, func(l findings.Lack) bool {
		if l.Until != 0 && (l.Until <= from || l.From >= to) {
			return false
		}
		if l.Kind == findings.LackCheckFailed { // a fixed limit may cause this lack, or Unchecked alone, at every poll
			return found.Unchecked || isLate
		}
		return l.Kind == findings.LackNotExamined || l.Kind == findings.LackMoreFindings || l.Kind == findings.LackEnvironmentFailed
	})
}

// minutesOf returns the minutes of some incidents.
func (c *check) minutesOf(incidents []*findings.Finding) minutes {
	set := minutes{}
	for _, f := range incidents {
		p := c.periodOf(f)
		for m := p.from; m < p.to; m++ {
			set[m] = true
		}
	}
	return set
}

// leaveOutBeside drops the minutes of incidents that have hit the baseline rather than the version. In the others,
// an incident has hit both alike, or is the version's own.
func (c *check) leaveOutBeside(ctx context.Context, incidents []*findings.Finding, u *unreached) error {
	troubled := c.minutesOf(incidents)
	skipped, err := c.findSlowBaseline(ctx, incidents, troubled)
	if err != nil {
		return err
	}
	now := append(where(c.now.own(c.series), isRequest), u.now...)
	before := append(where(c.before.own(c.series), isRequest), u.before...)
	for _, m := range troubled.within(c.now.whole) {
		if isWorseIn(period{m, m + 1}, before, now) {
			skipped[m] = true
		}
	}
	if !c.isEnough(c.before, skipped) {
		clear(skipped)
	}
	for _, m := range troubled.within(period{to: c.now.whole.from}) { // that time shows how many calls usually get lost
		skipped[m] = true
	}
	c.now.skipped = skipped
	c.before.skipped = skipped
	return nil
}

// isWorseIn reports whether more calls of some series than of others fail in a period, beyond doubt.
func isWorseIn(p period, some, other []rollups.Series) bool {
	s := &stratum{now: sample{Sample: p.sampleOf(some)}, before: sample{Sample: p.sampleOf(other)}}
	return s.hasBoth() && failureTest.run([]part{{stratum: s, weight: 1}}).evidence >= convincing-doubt
}

// findSlowBaseline returns the minutes of slowdowns in which the baseline is slower than in its calm ones, unless the
// version has slowed down too. The sides are not compared with each other, because a bad version may always be as slow.
func (c *check) findSlowBaseline(ctx context.Context, incidents []*findings.Finding, troubled minutes) (minutes, error) {
	found := minutes{}
	slowdowns := slices.DeleteFunc(slices.Clone(incidents), func(f *findings.Finding) bool { return !isSlowdown(f) })
	suspected := c.minutesOf(slowdowns).within(c.now.measured)
	if len(suspected) == 0 {
		return found, nil
	}
	lately := period{max(c.from, hourBefore(c.now.whole.from)), c.now.whole.to}
	calm, err := c.readPeriod(ctx, lately, troubled)
	if err != nil {
		return nil, err
	}
	ofVersion := map[rollups.Minute][]rollups.Series{}
	for _, m := range suspected {
		series, err := c.readPeriod(ctx, period{m, m + 1}, nil)
		if err != nil {
			return nil, err
		}
		if isSlower(c.before.own(series), c.before.own(calm)) {
			found[m] = true
			ofVersion[m] = c.now.own(series)
		}
	}
	if len(found) == 0 {
		return found, nil
	}
	otherwise, err := c.readPeriod(ctx, c.now.measured, found)
	if err != nil {
		return nil, err
	}
	usual := c.now.own(otherwise)
	maps.DeleteFunc(found, func(m rollups.Minute, _ bool) bool { return len(usual) == 0 || isSlower(ofVersion[m], usual) })
	return found, nil
}

// isSlower reports whether the requests of some series take longer than those of others, beyond doubt.
func isSlower(some, other []rollups.Series) bool {
	reasons := newComparison(where(some, isRequest), where(other, isRequest), false).judgeLatency()
	return slices.ContainsFunc(reasons, func(r Reason) bool { return r.clearest != nil })
}

// leaveOutEarlier drops the incidents that began before the version did. The baseline gets as many earlier minutes instead.
func (c *check) leaveOutEarlier(incidents []*findings.Finding) {
	skipped := minutes{}
	ended := minutes{}
	for _, f := range incidents {
		p := c.periodOf(f)
		if p.from+1 >= c.now.began {
			continue
		}
		isOlder := p.from+shortGap < c.now.began // than the version, even if its start is a minute off
		for m := p.from; m < p.to; m++ {
			skipped[m] = true
			ended[m] = ended[m] || isOlder && p.to < c.now.whole.to
		}
		if isOlder && p.to >= c.now.whole.to && !c.isOwn(f) {
			c.inherited = append(c.inherited, f)
		}
	}
	longer := *c.before
	for missing := len(skipped.within(longer.measured)); missing > 0 && longer.measured.from > longer.warm; {
		longer.measured.from--
		if !skipped[longer.measured.from] {
			missing--
		}
	}
	longer.whole.from = min(longer.whole.from, longer.measured.from)
	if c.isEnough(&longer, skipped) {
		c.before.setPeriods(longer.measured, longer.whole)
		c.before.skipped = skipped
	}
	if len(ended.partsOutside(c.now.measured)) > 0 {
		c.now.skipped = ended
	}
}

// leaveOutLater drops the incidents elsewhere that have come and gone while the version ran. It notes those that go on.
// One that has ended together with the version stays, because the rollback may have ended it.
func (c *check) leaveOutLater(incidents []*findings.Finding) {
	skipped := minutes{}
	maps.Copy(skipped, c.now.skipped)
	for _, f := range incidents {
		p := c.periodOf(f)
		outlasts := f.Until == 0 || p.to > c.now.whole.to+shortGap
		switch {
		case c.isOwn(f), p.from <= c.now.warm, p.from >= c.now.whole.to:
		case f.Until != 0 && p.to+shortGap <= c.now.whole.to:
			maps.Copy(skipped, c.minutesOf([]*findings.Finding{f}))
		case outlasts && p.from >= c.now.warm+provenAfter:
			c.later = append(c.later, f)
		}
	}
	if len(skipped.partsOutside(c.now.measured)) > 0 {
		c.now.skipped = skipped
	}
}

// isOwn reports whether an incident blames the service.
func (c *check) isOwn(f *findings.Finding) bool {
	return cmp.Or(f.Dependency, f.Service) == c.Service.Name
}

// isEnough reports whether a baseline has enough calls outside the skipped minutes. It records a shortfall in c.
func (c *check) isEnough(s *Side, skipped minutes) bool {
	calls := servicemap.Activity{}
	for _, one := range where(s.own(c.series), isRequest) {
		calls.Add(one.Points)
	}
	calm := 0.0
	for _, p := range skipped.partsOutside(s.measured) {
		calm += p.callsOf(calls)
	}
	c.isUnsettled = calm < min(fewestCalm, s.measured.callsOf(calls)/2)
	return !c.isUnsettled
}

// within returns those of a period, in order.
func (set minutes) within(p period) []rollups.Minute {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(m rollups.Minute) bool { return !set[m] || m < p.from || m >= p.to })
}

// partsOutside returns the parts of a period that have none of the minutes.
func (set minutes) partsOutside(p period) (parts []period) {
	for _, m := range append(set.within(p), p.to) {
		if p.from < m {
			parts = append(parts, period{p.from, m})
		}
		p.from = m + 1
	}
	return parts
}

// tellOfIncidents says what was left out.
func (c *check) tellOfIncidents(all *calls) {
	for i, s := range []*Side{c.before, c.now} {
		skipped := s.skipped.within(s.measured)
		s.IncidentMinutes = len(skipped)
		if len(skipped) > 0 {
			calm := s.longestCalm(s.measured)
			s.Calm = &findings.Interval{Start: calm.from.Time().UnixMilli(), End: calm.to.Time().UnixMilli()}
			c.add(Reason{Verdict: Pass, Of: "data", Text: fmt.Sprintf("The %s leaves out %s of incidents between %s and %s.",
				[]string{"baseline", "version"}[i], plural.Of(len(skipped), "minute"), clockOf(skipped[0]), clockOf(skipped[len(skipped)-1]+1))})
		}
	}
	if !c.isUnsettled {
		return
	}
	r := lacking("The baseline has too few calls outside incidents, so it includes them.")
	var failed estimate
	if now := &all.pooled.total.now; now.Calls > 0 {
		failed.add(1, now.Errors/now.Calls, now.Calls/now.Weight())
	}
	if failed.bound(ruledOutAt) < maxRise { // no baseline could be so much better
		r.Verdict = Pass
	} else {
		r.Text += " The version may be as bad. Set baseline to an earlier version."
	}
	c.add(r)
}

func clockOf(m rollups.Minute) string { return m.Time().UTC().Format("2006-01-02 15:04 UTC") }
