package releasecheck

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

// A request that hangs sends no span, so the calls that finish look healthy. It leaves orphans: finished steps whose parent
// is in the same process, and has not arrived. So does a stream or a long request for as long as it runs. In the baseline
// those may have ended since, so there the steps of the spans that were still running count too.

const (
	isOrphan = "nestedSetParent = 0"
	// orphanAge is the time after which the parent of a step is missed. SDKs send their spans every 5 seconds.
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

// unfinished is a uniform sample of a side's stored requests, whose errors are the traces with some steps.
type unfinished struct {
	sample
	share    float64 // of all traces
	query    string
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
	now, err := c.sampleSteps(ctx, c.now, own, comparedTraces, isOrphan, 0)
	if err != nil || now.Errors < minBad {
		return err
	}
	before, err := c.sampleSteps(ctx, c.before, earlier, baselineTraces, isOrphan, 0)
	if err != nil {
		return err
	}
	then := earlier.since(earlier.to - 1).within().Start // a rollout may close streams in the baseline's last minute
	running, err := c.sampleSteps(ctx, c.before, earlier, baselineTraces, fmt.Sprintf("parent.span:duration > %v", orphanAge), then)
	before.Errors = min(before.Errors+running.Errors, before.Calls)
	both := stratum{now.sample, before.sample}
	if err != nil || !both.hasBoth() {
		return err
	}
	o := unfinishedTest.run([]part{{stratum: &both, weight: 1}})
	// Streams and background work leave as many orphans in a canary, however small its part of the requests is.
	areMore := now.Errors/now.share > 2*before.Errors/before.share
	if areMore && verdictAt(o.evidence, convincing) != Pass {
		text := fmt.Sprintf("%s of the requests finished a step over %v ago and have not ended, against %s. They may hang, or their spans are lost.",
			percent(o.now), orphanAge, percent(o.before))
		c.add(Reason{Verdict: Unknown, Of: "errors", Text: text, Query: now.query, Examples: now.examples})
	}
	return nil
}

// sampleSteps looks among about so many traces of a period for those that have a step with a condition, and end after a time.
func (c *check) sampleSteps(ctx context.Context, s *Side, p period, traces float64, condition string, after uint64) (u unfinished, err error) {
	var finished float64
	for _, one := range s.calm(p, s.own(where(c.series, isRequest))) {
		total := one.Total()
		calls, _ := total.Stored()
		finished += calls
	}
	u.share = min(traces/max(finished, 1), 1)
	u.query = c.place.inEnvironment("{ " + traffic.And(c.spansOf(s), "kind != server", "kind != consumer", condition) + " }")
	steps := &spans.Selection{Query: u.query, Within: p.within(), Sample: spans.ByHash(u.share, 0), Page: comparedTraces, SpansOfTrace: 1}
	steps.Within.End = min(steps.Within.End, uint64(c.End.Add(-orphanAge).UnixNano()))
	if steps.Within.End <= steps.Within.Start {
		return u, nil
	}
	var read, found float64
	_, err = c.spanReader().Each(ctx, steps, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			if page.Traces[i].End <= after {
				continue
			}
			if found++; found <= maxExamples {
				u.examples = append(u.examples, page.Traces[i].ID.String())
			}
		}
		if read += float64(len(page.Traces)); read >= traces {
			return spans.ErrStop
		}
		return nil
	})
	u.addPoint(&rollups.Point{Calls: u.share*finished + found, Errors: found})
	return u, err
}
