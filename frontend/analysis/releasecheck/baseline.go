package releasecheck

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/rollups"
)

// An incident makes a baseline look worse than it is, so that a bad version would pass.

const (
	// fewestCalm is the number of stored calls that a baseline needs for a pass.
	fewestCalm = 200
	// maxTroubles limits the troubles that are looked for in one course.
	maxTroubles = 6
)

// A sign returns the share of some calls that are bad in one way.
type sign func(*rollups.Series, *rollups.Point) float64

func fails(_ *rollups.Series, p *rollups.Point) float64 { return p.Errors / p.Calls }

func isUnserved(s *rollups.Series, _ *rollups.Point) float64 {
	if _, ok := statusOf(s); ok {
		return 1
	}
	return 0
}

// slowerThanUsual returns the sign of the calls that take twice as long as the quicker ones of some series. Those are
// calm calls even if most are not.
func slowerThanUsual(series []rollups.Series) sign {
	var all sample
	for _, s := range series {
		if isUnserved(&s, nil) == 0 {
			all.addPoint(new(s.Total()))
		}
	}
	if all.Calls == 0 {
		return func(*rollups.Series, *rollups.Point) float64 { return 0 }
	}
	limit := enlarged(all.quantile(.25), maxFactor, operationSlack) / 1e9
	return func(_ *rollups.Series, p *rollups.Point) float64 { return p.Durations.RoughlyAbove(limit) / p.Calls }
}

// courseOf counts the stored calls of some series in each minute of a period.
func (p period) courseOf(series []rollups.Series, isBad sign) course.Course {
	counts := make(course.Course, p.to-p.from)
	for i := range series {
		for _, point := range series[i].Points {
			if calls, _ := point.Stored(); calls > 0 && p.from <= point.Minute && point.Minute < p.to {
				at := point.Minute - p.from
				counts[at] = counts[at].Plus(course.Count{Calls: calls, Bad: calls * isBad(&series[i], &point)})
			}
		}
	}
	return counts
}

// lately returns the minutes that show what is usual for the baseline.
func (c *check) lately() period {
	return period{hourBefore(c.before.whole.from), c.before.whole.to}.since(c.from)
}

// leaveOutIncidents drops the minutes in which an operation of the baseline was much worse than otherwise.
func (c *check) leaveOutIncidents(ctx context.Context) error {
	p := c.lately()
	series, err := c.read(ctx, c.rollupRequest(rollups.Request{From: p.from, To: p.to, Step: 1, By: traffic.ByOperation, Durations: true}))
	if err != nil {
		return err
	}
	// The baseline may have been bad from its own start, so the versions before it count too.
	before, now := map[string][]rollups.Series{}, map[string][]rollups.Series{}
	for _, s := range where(series, isRequest) {
		side := before
		if versionOf(&s) == c.now.Name {
			side = now
		}
		side[s.Operation] = append(side[s.Operation], s)
	}
	all := func(side map[string][]rollups.Series) []rollups.Series {
		return slices.Concat(slices.Collect(maps.Values(side))...)
	}
	troubled := c.findIncidents(all(before), all(now), fails, maxUncomparedRise)
	for name, calls := range before {
		maps.Copy(troubled, c.findIncidents(calls, now[name], fails, maxUncomparedRise))
		maps.Copy(troubled, c.findIncidents(calls, now[name], isUnserved, alwaysUnserved))
		// A burst of quick calls, such as a scanner's, makes all other minutes seem slow.
		slow := c.findIncidents(calls, now[name], slowerThanUsual(calls), alwaysUnserved)
		if len(slow) <= len(timelineBy(calls, func(*rollups.Series) string { return "" })[""])*3/4 {
			maps.Copy(troubled, slow)
		}
	}
	longer := *c.before
	for missing := len(troubled.within(longer.measured)); missing > 0 && longer.measured.from > max(longer.warm, p.from) && !c.out.SameTime; {
		longer.measured.from--
		if !troubled[longer.measured.from] {
			missing--
		}
	}
	longer.whole.from = min(longer.whole.from, longer.measured.from)
	if c.isEnough(&longer, troubled) {
		c.before.setPeriods(longer.measured, longer.whole)
		c.skip(c.before, troubled)
	}
	return nil
}

// findIncidents returns the minutes in which the share of bad calls among before has risen by alwaysUnserved, or has doubled
// and risen by least. Beside a canary those stay that have hit it too, because they may be its fault.
func (c *check) findIncidents(before, now []rollups.Series, isBad sign, least float64) minutes {
	p, found := c.lately(), minutes{}
	hasRisen := func(in, out course.Count) bool {
		return in.Share()-out.Share() >= max(least, min(out.Share(), alwaysUnserved))
	}
	counts, beside := p.courseOf(before, isBad), p.courseOf(now, isBad)
	for range maxTroubles {
		t := counts.Worst(course.Count{})
		clear(counts[t.From:t.To])
		if rest := counts.Sum(); t.Bad < minBad || !hasRisen(t.Count, rest) || t.Over(rest) < convincingAmong(len(counts)*len(counts)) {
			break
		}
		during := period{p.from + rollups.Minute(t.From), p.from + rollups.Minute(t.To)}
		own := beside[t.From:t.To].Sum()
		switch {
		case !c.out.SameTime: // it may have begun or ended in one more minute
			found.add(period{during.from - 1, during.to + 1})
		case t.Over(own) >= convincing-doubt, !hasRisen(own, beside.Sum().Minus(own)):
			found.add(during)
		}
	}
	return found
}

// skip leaves some minutes out of a side. Versions that run at the same time leave out the same.
func (c *check) skip(s *Side, more minutes) {
	all := minutes{}
	maps.Copy(all, s.skipped)
	maps.Copy(all, more)
	s.skipped = all
	if c.out.SameTime {
		c.now.skipped, c.before.skipped = all, all
	}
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
	isEnough := calm >= min(fewestCalm, s.measured.callsOf(calls)/2)
	c.isUnsettled = c.isUnsettled || !isEnough
	return isEnough
}

// tellOfIncidents says what was left out.
func (c *check) tellOfIncidents(all *calls) {
	for i, s := range []*Side{c.before, c.now} {
		skipped := s.skipped.within(s.measured)
		s.IncidentMinutes = len(skipped)
		if len(skipped) > 0 {
			calm := s.longestCalm(s.measured)
			s.Calm = &CalmTime{Start: calm.from.Time().UnixMilli(), End: calm.to.Time().UnixMilli()}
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
