package releasecheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
)

// A call that fails before it reaches the service has a span only in its caller. It counts against a version if its
// target led to no other at that time.

// unreached has such calls.
type unreached struct {
	// now and before have those of each side, and shared the ones that may be the version's.
	now, before, shared []rollups.Series
	// targets counts the stored calls of now.
	targets map[target]float64
	// failed selects the failed calls of the callers.
	failed string
}

// isAttempt selects the spans below another of the same call, such as those for a proxy's retries.
var isAttempt = fmt.Sprintf("parent.resource.service.name = resource.service.name && (parent.%[1]s = %[1]s || (parent.span:kind = client && parent.%[2]s = %[2]s))",
	clusterField, hostField)

func (c *check) readUnreached(ctx context.Context) (*unreached, error) {
	u := &unreached{targets: map[target]float64{}}
	from := max(min(c.before.whole.from, hourBefore(c.now.whole.from)), c.from)
	all, err := c.findCallers(ctx, period{from, min(c.end(), c.now.whole.to+longest)})
	if err != nil || all == nil {
		return u, err
	}
	overrules, err := c.reader.Overrules(ctx, c.tenant, all.names...)
	if err != nil {
		return nil, err
	}
	u.failed = traffic.And(all.outgoing, overrules.Outcome(derived.OutcomeFailed), not(isAttempt))
	stored, err := all.countUnanswered(ctx, u.failed)
	if err != nil || len(stored) == 0 {
		return u, err
	}
	query := all.unanswered(u.failed)
	if len(stored) <= maxGroups { // the other targets do not matter
		all.targeted = anyTarget(slices.Sorted(maps.Keys(stored)))
	}
	routes, err := all.findRoutes(ctx)
	if err != nil {
		return nil, err
	}
	weighted, err := all.count(ctx, query, true)
	if err != nil {
		return nil, err
	}
	u.attribute(stored, weighted, routes, max(c.now.warm, c.now.began+1)) // calls of its first minute may have come before it
	return u, nil
}

// attribute divides the calls by whom they were meant for. weighted has the same calls as stored.
func (u *unreached) attribute(stored, weighted map[target]servicemap.Activity, routes map[target]servicemap.Timeline, warm rollups.Minute) {
	for to, byMinute := range stored {
		for m, calls := range byMinute {
			failed := failedCalls(m, calls, max(weighted[to][m]-calls, 0))
			switch holders := holdersOf(routes[to], m); {
			case slices.Equal(holders, []string{theBaseline}):
				u.before = append(u.before, failed)
			case slices.Equal(holders, []string{theVersion}) && m >= warm:
				u.now = append(u.now, failed)
				u.targets[to] += calls
			case len(holders) > 1 && (m < warm || slices.Contains(holders, theVersion)):
				u.shared = append(u.shared, failed)
			}
		}
	}
}

// failedCalls returns a series with some stored calls, to which weights add extra ones.
func failedCalls(m rollups.Minute, stored, extra float64) rollups.Series {
	p := rollups.Point{Minute: m, Calls: stored + extra, Errors: stored + extra, Extrapolated: extra, ExtrapolatedErrors: extra}
	if extra > 0 {
		p.Sampled = stored
	}
	return rollups.Series{Points: []rollups.Point{p}}
}

// underWay is how much later than its caller's the span of a call may be stored.
const underWay = 30 * time.Second

// compareUnreached compares the shares of the calls that have not arrived. The version's time goes on while calls to it
// fail, because one that has crashed has no spans.
func (c *check) compareUnreached(ctx context.Context, all *calls, u *unreached) error {
	c.leaveOutOutages(u)
	during := period{c.now.measured.from, c.now.whole.to}
	for _, s := range slices.Concat(u.now, u.shared) {
		during.to = max(during.to, s.Points[0].Minute+1)
	}
	during = during.since(c.now.warm)
	settled := period{during.from, min(during.to, rollups.Of(c.End.Add(-underWay)))}
	for _, r := range judgeUnreached(c.comparisonOf(u, during)) {
		if r.Verdict == Fail && !hasFailure(judgeUnreached(c.comparisonOf(u, settled))) {
			r.Verdict = Unknown
			r.Text += " The spans of the newest calls may still be on their way."
		}
		if err := c.explainUnreached(ctx, &r, u, during); err != nil {
			return err
		}
		c.add(r)
		if r.Verdict == Fail && during.to+shortGap >= c.end() { // they are failing now
			c.out.Tentative = false
		}
	}
	shared := append(arrivals(c.series), u.shared...)
	usual := c.before.calm(period{to: c.now.whole.from}, slices.Concat(shared, u.before))
	c.doubtSurplus(all, during, append(usual, c.now.calm(during, shared)...), nil,
		"%.0f calls have failed without reaching the service. Their address may lead to this version among others, so they may be its calls.")
	return nil
}

// leaveOutOutages drops the minutes in which many calls have not reached the baseline. It has no spans that show them.
func (c *check) leaveOutOutages(u *unreached) {
	beside := c.before.calm(c.now.whole, append(arrivals(c.before.own(c.series)), u.before...))
	earlier := c.before.calm(period{to: c.now.began}, slices.Concat(arrivals(c.series), u.before, u.shared))
	troubled := c.findIncidents(beside, append(arrivals(c.now.own(c.series)), u.now...), fails, maxUncomparedRise)
	maps.Copy(troubled, c.findIncidents(earlier, nil, fails, maxUncomparedRise))
	if len(troubled) > 0 && c.isEnough(c.before, troubled) {
		c.skip(c.before, troubled)
	}
}

// comparisonOf returns the calls to the version in a period, and those to the baseline. Only the unreached ones have failed.
func (c *check) comparisonOf(u *unreached, during period) *comparison {
	earlier := c.before.measured
	if c.out.SameTime {
		earlier = during
	}
	now := c.now.calm(during, append(arrivals(c.now.own(c.series)), u.now...))
	before := c.before.calm(earlier, append(arrivals(c.before.own(c.series)), u.before...))
	return newComparison(now, before, c.out.SameTime)
}

// arrivals returns the requests among some series, as one operation that never fails.
func arrivals(series []rollups.Series) []rollups.Series {
	series = where(series, isRequest)
	for i := range series {
		series[i] = withoutFailures(series[i])
	}
	return series
}

// judgeUnreached takes calls of which only those have failed that have not arrived. It returns no reason that passes.
func judgeUnreached(all *comparison) []Reason {
	if len(all.shared) == 0 || all.total.now.Errors == 0 {
		return nil
	}
	// This is one more test of the whole service, and must add few false alarms to the others.
	o := failureTest.run(partsOf(versionsMix, all.shared...))
	r := Reason{Verdict: verdictAt(o.evidence, convincingAmong(2)), Of: "errors"}
	r.Text = fmt.Sprintf("%s of the calls to the version fail without reaching it, against %s.", percent(o.now), percent(o.before))
	switch {
	case r.Verdict == Unknown:
		r.Text += " That may still be chance."
	case r.Verdict == Pass && o.ruledOut:
		return nil
	case r.Verdict == Pass:
		r.Verdict = Unknown
		r.Text += " More calls are needed to show that it is within the limit."
	}
	return []Reason{r}
}

// explainUnreached adds the version's calls in a period to a reason, and what a proxy says about most of them.
func (c *check) explainUnreached(ctx context.Context, r *Reason, u *unreached, p period) error {
	r.Query = traffic.Unanswered("{ " + traffic.And(u.failed, anyTarget(mostFirst(u.targets))) + " }")
	r.symptom = c.besideRequests(r.Query)
	series, err := c.countBy(ctx, r.Query, p, false, "span."+dialect.ProxyFlags)
	if err != nil {
		return err
	}
	flags := map[string]float64{"": 0}
	for _, s := range series {
		for _, label := range s.Labels {
			for _, point := range s.Points {
				flags[label.Value.S] += point.Value
			}
		}
	}
	if why := dialect.ProxyReason(mostFirst(flags)[0]); why != "" {
		r.Text += " Most often, " + why + "."
	}
	_, err = c.findExamples(ctx, r, p)
	return err
}
