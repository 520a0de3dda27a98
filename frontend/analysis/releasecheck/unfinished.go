package releasecheck

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// A request that hangs sends no span, so the calls that finish look healthy. It leaves orphans: child spans whose
// parent span, in the same process, has not arrived. A stream or a long request leaves orphans too, while it runs. Those of
// the baseline may have ended since, so its long spans count as orphans if they were still running at the time.

const (
	// orphanAge is how old a child span must be before its parent span counts as missing. It is four export intervals of an SDK.
	orphanAge = 20 * time.Second
	// Unfinished requests matter if their number and their share have doubled, and the share has risen by this much.
	leastUnfinishedRise = 0.01
	// baselineTraces is the size of the baseline's sample. It must show a number that is small beside a canary's traffic.
	baselineTraces = 5 * comparedTraces
)

var unfinishedTest = shareTest{
	bad:   failureTest.bad,
	scale: failureTest.scale,
	least: func(before float64) float64 { return max(before, leastUnfinishedRise) },
}

// unfinished is a uniform sample of a side's stored requests, whose errors are the traces with orphans.
type unfinished struct {
	sample
	share    float64 // of all traces
	examples []string
}

// doubtUnfinished withholds a pass if far more requests of the version leave orphans. They cannot fail it, because their
// spans may be lost.
func (c *check) doubtUnfinished(ctx context.Context) error {
	own := c.now.longestCalm(c.now.whole) // the first pass may come before the calls after the warm-up are old enough
	earlier := c.before.longestCalm(c.before.whole)
	earlier = earlier.since(earlier.to - (own.to - own.from))
	if own.to == c.now.whole.to { // after a deadlock, no call finishes
		own.to = min(own.to+longest, c.end())
	}
	now, err := c.sampleOrphans(ctx, c.now, own, comparedTraces)
	if err != nil || now.Errors < minBad {
		return err
	}
	before, err := c.sampleOrphans(ctx, c.before, earlier, baselineTraces)
	if _, is := now.exceeds(&before); err != nil || !is {
		return err
	}
	running, err := c.countRunning(ctx, earlier.to, before.share)
	before.Errors = min(before.Errors+running, before.Calls)
	if o, is := now.exceeds(&before); err == nil && is {
		text := fmt.Sprintf("%s of the requests began over %v ago and have sent only child spans, against %s. They may hang, or their own spans are lost.",
			percent(o.now), orphanAge, percent(o.before))
		c.add(Reason{Verdict: Unknown, Of: "errors", Text: text, Query: c.orphansOf(c.now), Examples: now.examples})
	}
	return err
}

// exceeds also compares numbers. Streams and background work leave as many orphans in a canary, however few its requests are.
func (u *unfinished) exceeds(before *unfinished) (o outcome, is bool) {
	both := stratum{u.sample, before.sample}
	if !both.hasBoth() {
		return o, false
	}
	o = unfinishedTest.run([]part{{stratum: &both, weight: 1}})
	return o, u.Errors/u.share > 2*before.Errors/before.share && verdictAt(o.evidence, convincing) != Pass
}

func (c *check) orphansOf(s *Side) string {
	return c.place.inEnvironment("{ " + traffic.And(c.spansOf(s), traffic.AnyOrphan) + " }")
}

// sampleOrphans looks among about so many traces of a period.
func (c *check) sampleOrphans(ctx context.Context, s *Side, p period, traces float64) (u unfinished, err error) {
	var finished, found float64
	for _, one := range s.calm(p, s.own(where(c.series, isRequest))) {
		total := one.Total()
		calls, _ := total.Stored()
		finished += calls
	}
	u.share = min(traces/max(finished, 1), 1)
	within := p.within()
	within.End = min(within.End, uint64(c.End.Add(-orphanAge).UnixNano()))
	err = c.eachSampled(ctx, c.orphansOf(s), within, u.share, func(t *traceql.TraceMatch) {
		if found++; found <= maxExamples {
			u.examples = append(u.examples, t.ID.String())
		}
	})
	u.addPoint(&rollups.Point{Calls: u.share*finished + found, Errors: found})
	return u, err
}

// countRunning counts in a share of the traces those that have a long span of the baseline, and were still running at the
// end of its time, or before the rollout that has closed them. A stream may have begun long before.
func (c *check) countRunning(ctx context.Context, end rollups.Minute, share float64) (n float64, err error) {
	within := period{rollups.Of(c.Earliest), end}.within()
	if !c.out.SameTime {
		end = min(end, c.now.began)
	}
	then := uint64((end - 1).Time().UnixNano())
	long := c.place.inEnvironment(fmt.Sprintf("{ %s && duration > %v }", c.spansOf(c.before), orphanAge))
	err = c.eachSampled(ctx, long, within, share, func(t *traceql.TraceMatch) {
		if t.End > then {
			n++
		}
	})
	return n, err
}

// eachSampled visits the newest matches in a share of the traces, up to about baselineTraces.
func (c *check) eachSampled(ctx context.Context, query string, within storage.TimeRange, share float64, visit func(*traceql.TraceMatch)) error {
	if within.End <= within.Start {
		return nil
	}
	s := &spans.Selection{Query: query, Within: within, Sample: spans.ByHash(share, 0), Page: comparedTraces, SpansOfTrace: 1}
	visited := 0
	_, err := c.spanReader().Each(ctx, s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			visit(&page.Traces[i])
		}
		if visited += len(page.Traces); visited >= baselineTraces {
			return spans.ErrStop
		}
		return nil
	})
	return err
}
