package releasecheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/rollups"
)

// An incident makes a baseline look worse than it is, so that a bad version would pass.

// fewestCalm is the number of stored calls that a baseline needs for a pass.
const fewestCalm = 200

// worsening has the kinds of incidents that change a figure which the check compares.
var worsening = []findings.Kind{findings.Errors, findings.Status, findings.Slow, findings.Creep, findings.Calls}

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
	return slices.Contains(worsening, f.Kind) && !isNamesake &&
		(c.place.environments == nil || f.Environment == "" || isHere(f.Environment) || slices.ContainsFunc(f.OtherEnvironments, isHere))
}

// leaveOutIncidents narrows the sides to their calm minutes.
func (c *check) leaveOutIncidents(ctx context.Context) {
	if c.Incidents == nil {
		return
	}
	start := max(c.from, hourBefore(c.before.whole.from))
	if c.out.SameTime {
		start = c.now.whole.from
	}
	found, err := c.Incidents(ctx, findings.Request{Start: start.Time(), End: c.End, Service: c.Service.Name, Rules: c.Rules})
	if err != nil || len(found.Failed) > 0 {
		c.add(lacking("The incidents could not be read, so the baseline may include one."))
		return
	}
	c.addCompleteness(&found.Completeness)
	incidents := slices.DeleteFunc(slices.Clone(found.Findings), func(f *findings.Finding) bool { return !c.concerns(f) })
	if c.out.SameTime {
		c.leaveOutBeside(incidents)
	} else {
		c.leaveOutEarlier(incidents)
	}
}

// leaveOutBeside drops the minutes of incidents in which the baseline has clearly failed more than the version. In the others,
// an incident has hit both alike, or is the version's own.
func (c *check) leaveOutBeside(incidents []*findings.Finding) {
	now := where(c.now.own(c.series), isRequest)
	before := where(c.before.own(c.series), isRequest)
	skipped := minutes{}
	for _, f := range incidents {
		p := c.periodOf(f).since(c.now.whole.from)
		for m := p.from; m < p.to; m++ {
			if isWorseIn(period{m, m + 1}, before, now) {
				skipped[m] = true
			}
		}
	}
	if c.isEnough(c.before, skipped) {
		c.now.skipped = skipped
		c.before.skipped = skipped
	}
}

// isWorseIn reports whether more calls of some series than of others fail in a period, beyond doubt.
func isWorseIn(p period, some, other []rollups.Series) bool {
	s := &stratum{now: sample{Sample: p.sampleOf(some)}, before: sample{Sample: p.sampleOf(other)}}
	return s.hasBoth() && failureTest.run([]part{{stratum: s, weight: 1}}).evidence >= convincing-doubt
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
		if isOlder && p.to >= c.now.whole.to && (f.Dependency != "" || f.Service != c.Service.Name) {
			c.inherited = f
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

// isEnough reports whether a baseline keeps enough calls without some minutes. If not, the check remembers that.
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

// tellOfIncidents says what was left out, and changes the verdicts that an incident may have caused.
func (c *check) tellOfIncidents(all *calls) {
	for i := range c.out.Reasons {
		if r := &c.out.Reasons[i]; c.inherited != nil && r.Verdict == Fail && r.Of != "calls" {
			r.Verdict = Unknown
			r.Text += " The cause may be an incident that began before the version: " + quoted(c.inherited.Title) + "."
		}
	}
	for i, s := range []*Side{c.before, c.now} {
		skipped := s.skipped.within(s.measured)
		s.IncidentMinutes = len(skipped)
		if len(skipped) > 0 {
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
