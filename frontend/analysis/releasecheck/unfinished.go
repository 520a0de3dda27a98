package releasecheck

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// A request that hangs sends no span, so the calls that finish look healthy. It leaves orphans: finished steps whose parent
// is in the same process, and has not arrived.

const (
	// arrivalTime is how long the span of a request that has ended may take to arrive.
	arrivalTime = time.Minute
	// The share of unfinished requests matters if it has risen by unfinishedFactor, and by leastUnfinishedRise.
	unfinishedFactor, leastUnfinishedRise = 4, 0.01
)

// unfinishedTest asks for a large rise, because some services always have orphans, and not in proportion to their requests.
var unfinishedTest = shareTest{
	bad:   failureTest.bad,
	scale: failureTest.scale,
	least: func(before float64) float64 { return max((unfinishedFactor-1)*before, leastUnfinishedRise) },
}

// doubtUnfinished withholds a pass if more requests of the version leave only orphans. They cannot fail it, because their
// spans may be lost.
func (c *check) doubtUnfinished(ctx context.Context) error {
	now, examples, err := c.sampleUnfinished(ctx, c.now, arrivalTime)
	if err != nil || len(examples) < minBad {
		return err
	}
	usual, err := c.longestUsual(ctx)
	if err != nil {
		return err
	}
	patience := max(arrivalTime, 2*usual)
	if patience > arrivalTime {
		if now, examples, err = c.sampleUnfinished(ctx, c.now, patience); err != nil {
			return err
		}
	}
	before, _, err := c.sampleUnfinished(ctx, c.before, patience)
	both := stratum{now, before}
	if err != nil || !both.hasBoth() {
		return err
	}
	o := unfinishedTest.run([]part{{stratum: &both, weight: 1}})
	if verdictAt(o.evidence, convincing) == Pass {
		return nil
	}
	r := Reason{Verdict: Unknown, Of: "errors", Query: c.orphansOf(c.now)}
	r.Text = percent(o.now) + " of the requests have finished some steps and never end, against " + percent(o.before) +
		". They hang, or their spans are lost."
	for _, id := range examples[:min(len(examples), maxExamples)] {
		r.Examples = append(r.Examples, id.String())
	}
	c.add(r)
	return nil
}

// longestUsual returns the p99 of the baseline's slowest sort of spans. A stream leaves orphans for as long as it is open.
func (c *check) longestUsual(ctx context.Context) (longest time.Duration, err error) {
	series, err := c.readPeriod(ctx, c.before.whole, c.before.skipped)
	for _, s := range c.before.own(series) {
		total := s.Total()
		longest = max(longest, time.Duration(total.Durations.Quantile(.99)*float64(time.Second)))
	}
	return longest, err
}

func (c *check) orphansOf(s *Side) string {
	return c.place.inEnvironment("{ " + traffic.And(c.spansOf(s), "kind != server", "kind != consumer", "nestedSetParent = 0") + " }")
}

// sampleUnfinished returns a uniform sample of a side's stored requests, in which the unfinished ones are the errors, and
// the traces of those. It leaves out the requests that are younger than patience.
func (c *check) sampleUnfinished(ctx context.Context, s *Side, patience time.Duration) (all sample, unfinished []trace.ID, err error) {
	p := s.longestCalm(s.measured)
	p.to = min(p.to, rollups.Of(c.End.Add(-patience)))
	if p.from >= p.to {
		return all, nil, nil
	}
	var finished float64
	for _, one := range s.calm(p, s.own(where(c.series, isRequest))) {
		total := one.Total()
		calls, _ := total.Stored()
		finished += calls
	}
	share := min(comparedTraces/max(finished, 1), 1)
	unfinished, err = c.tracesOf(ctx, spans.Selection{Query: c.orphansOf(s), Within: p.within(), Sample: spans.ByHash(share, 0)})
	if err != nil || len(unfinished) == 0 {
		all.addPoint(&rollups.Point{Calls: share * finished})
		return all, nil, err
	}
	// If a request has ended, only a span between it and its step is lost, or is work that it has left behind.
	served := c.place.inEnvironment("{ " + traffic.And(c.spansOf(s), traffic.Or("kind = server", "kind = consumer", c.isUsualRequest(s))) + " }")
	ended, err := c.tracesOf(ctx, spans.Selection{Query: served, Within: period{c.from, c.end()}.within(), Sample: spans.ByID(unfinished)})
	unfinished = slices.DeleteFunc(unfinished, func(id trace.ID) bool { return slices.Contains(ended, id) })
	hung := float64(len(unfinished))
	all.addPoint(&rollups.Point{Calls: share*finished + hung, Errors: hung})
	return all, unfinished, err
}

// tracesOf returns the newest comparedTraces of a selection.
func (c *check) tracesOf(ctx context.Context, s spans.Selection) (ids []trace.ID, err error) {
	s.Page, s.SpansOfTrace = comparedTraces, 1
	found, err := c.spanReader().First(ctx, s)
	if err != nil {
		return nil, err
	}
	for i := range found.Traces {
		ids = append(ids, found.Traces[i].ID)
	}
	return ids, nil
}
