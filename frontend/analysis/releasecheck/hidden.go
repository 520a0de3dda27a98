package releasecheck

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/instrumentation"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// comparedTraces is about how many traces of each side are searched for unexplained failures.
	comparedTraces = 1000
	// screenedSpans is how many spans are searched for them first, which is all that a healthy version costs.
	screenedSpans = 1_000_000
)

// doubtHidden withholds a pass if more requests of the version count as successful although their spans show a failure. They
// cannot fail it, because the application may handle those failures.
func (c *check) doubtHidden(ctx context.Context) error {
	if c.profile.Doubt() != "" {
		return nil
	}
	found, err := c.findHidden(ctx, c.now, spans.ByHash(1, screenedSpans))
	if err != nil || len(found) < minBad {
		return err
	}
	strata := timedStrata{}
	if err := c.sampleHidden(ctx, c.now, strata); err != nil {
		return err
	}
	if err := c.sampleHidden(ctx, c.before, strata); err != nil {
		return err
	}
	all := strata.comparison()
	for _, o := range all.shared {
		o.keepMinutesApart(strata[o.subject])
	}
	reasons := measure{
		of:   "errors",
		test: func(parts []part, _ bool) outcome { return failureTest.run(parts) },
		say: func(o outcome) string {
			return percent(o.now) + " of the requests count as successful although their spans show a failure, against " + percent(o.before)
		},
	}.judge(all.shared, all.addedAgainst(sample{Sample: all.total.before}))
	for _, r := range reasons {
		r.Verdict = Unknown
		r.Text += " Clew cannot tell whether they have failed. Give their spans the error status, or dismiss the notice hidden-failures."
		for _, h := range found {
			if h.Operation == r.clearest.name && len(r.Examples) < maxExamples {
				r.Query, r.Examples = h.Query, append(r.Examples, h.Trace.String())
			}
		}
		c.add(r)
	}
	return nil
}

// keepMinutesApart makes a stratum of each minute that both sides have. A sample has so few calls that the usual strata would mix
// the minutes of an outage with those before it.
func (o *operation) keepMinutesApart(byTime map[rollups.Minute]*stratum) {
	var apart []*stratum
	for _, m := range slices.Sorted(maps.Keys(byTime)) {
		if byTime[m].hasBoth() {
			apart = append(apart, byTime[m])
		}
	}
	if len(apart) > 0 {
		o.strata = apart
	}
}

func (c *check) spanReader() spans.Reader {
	return spans.Reader{Source: c.q, Tenant: c.tenant, MaxTraces: c.MaxResults, OnRead: c.addCompleteness}
}

// findHidden returns the requests of a side with an unexplained failure. The version's own failures decide for both sides which
// signs count. Otherwise one failure that a side has by chance would set identical versions apart.
func (c *check) findHidden(ctx context.Context, s *Side, only *traceql.TraceFilter) ([]instrumentation.Hidden, error) {
	search := instrumentation.FailureSearch{
		Reader: c.spanReader(), Querier: c.q, Rules: c.Rules, Profile: c.profile, Totals: c.series, Within: s.longestCalm(s.measured).within(), Only: only,
		Spans:    traffic.And(c.profile.Spans(), c.place.ofNamespace(), c.place.ofEnvironment()),
		Requests: traffic.And(c.isUsualRequest(s), c.place.ofEnvironment()),
	}
	found, _, err := search.Find(ctx)
	ofVersion := c.now.calm(c.now.measured, c.now.own(c.series))
	return slices.DeleteFunc(found, func(h instrumentation.Hidden) bool { return !h.Counts(ofVersion) }), err
}

// sampleHidden adds a uniform sample of a side's traces, in which those with an unexplained failure are the errors. A trace counts
// once, because its requests are not independent.
func (c *check) sampleHidden(ctx context.Context, s *Side, to timedStrata) error {
	listed, err := c.spanReader().First(ctx, spans.Selection{
		Query:  c.place.inEnvironment(c.usualRequests(s, "")) + " | select(span:operation)",
		Within: s.longestCalm(s.measured).within(), Sample: spans.ByHash(comparedTraces/float64(max(s.Calls, 1)), 0), Page: comparedTraces, SpansOfTrace: 1,
	})
	if err != nil || len(listed.Traces) == 0 {
		return err
	}
	var ids []trace.ID
	for i := range listed.Traces {
		ids = append(ids, listed.Traces[i].ID)
	}
	found, err := c.findHidden(ctx, s, spans.ByID(ids))
	isHidden := map[trace.ID]bool{}
	for _, h := range found {
		isHidden[h.Trace] = true
	}
	for i := range listed.Traces {
		t := &listed.Traces[i]
		request := spans.In(t)[0]
		p, at := rollups.Point{Calls: 1}, rollups.Minute(0)
		if isHidden[t.ID] {
			p.Errors = 1
		}
		if c.out.SameTime {
			at = rollups.OfNanos(request.Start)
		}
		both := to.at(subject{name: strings.Clone(request.Operation)}, at)
		if s == c.now {
			both.now.addPoint(&p)
		} else {
			both.before.addPoint(&p)
		}
	}
	return err
}
