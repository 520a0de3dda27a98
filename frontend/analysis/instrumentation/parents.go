package instrumentation

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// exportDelay is how long an ended span may take to arrive. The Collector retries an export for that long.
	exportDelay = 5 * time.Minute
	// Every process that is killed loses some parents. They matter only if they are missing from at least
	// minOrphanTraces traces, and from minOrphanShare of the service's calls.
	minOrphanTraces, minOrphanShare = 3, 0.001
)

// settled returns the time before which a trace must have ended for its missing spans to be overdue. A span is sent
// when it ends, so a parent may still be running for as long as the service's spans ever do.
func (c *checker) settled(ctx context.Context) (time.Time, error) {
	length := min(c.mostMinutes(), c.to)
	got, err := c.ownRollups(ctx, rollups.Request{From: c.to - length, To: c.to, Step: uint32(length), Durations: true})
	if err != nil {
		return time.Time{}, err
	}
	longest := 0.0
	for i := range got.Series {
		all := got.Series[i].Total()
		if seconds := all.Durations.Quantile(1); seconds > longest {
			longest = seconds
		}
	}
	// The buckets are powers of two. The upper bound keeps a span with a wrong end from overflowing the duration.
	running := min(2*longest, longestPeriod.Seconds())
	return c.Window.Now.Add(-exportDelay - time.Duration(running*float64(time.Second))), nil
}

// orphans counts spans whose parent is missing.
type orphans struct {
	spans, traces int
	last          trace.ID
	example       []Example
}

// faultOf says why the parent of a span is missing. A root does not prove that the trace began in a traced service:
// an exporter further down may have dropped a parent ID.
func faultOf(t *traceql.TraceMatch, s *spans.Span) Kind {
	beginsTrace := !t.HasRoot || s.Start <= t.Start+uint64(skew)
	if beginsTrace && traffic.IsIncoming(int32(s.Kind)) {
		return UntracedCaller
	}
	return MissingParent
}

// checkParents finds the spans whose parent is not stored. A search judges whole traces, also beyond its time range,
// and deletions and retention rules remove whole traces.
func (c *checker) checkParents(ctx context.Context) error {
	settled, err := c.settled(ctx)
	if err != nil {
		return err
	}
	in, ok, err := c.searchable(ctx, rollups.Of(settled))
	if !ok {
		return err
	}
	found := map[Kind]*orphans{MissingParent: {}, UntracedCaller: {}}
	query := fmt.Sprintf("{ %s && nestedSetParent = 0 } | select(kind)", c.noProbes)
	err = c.eachOwn(ctx, query, &in, func(t *traceql.TraceMatch, s spans.Span) {
		if t.End >= nanos(settled) {
			return
		}
		o := found[faultOf(t, &s)]
		if o.spans == 0 {
			o.example = []Example{exampleOf(t.ID, s.ID, c.Service.Name, s.Name)}
		}
		o.spans++
		if o.last != t.ID {
			o.last = t.ID
			o.traces++
		}
	})
	if err != nil || max(found[MissingParent].traces, found[UntracedCaller].traces) < minOrphanTraces {
		return err
	}
	err = c.readSummed(ctx, rollups.OfNanos(in.Start))
	if err != nil || c.mayLackSpans() {
		return err
	}
	least := max(minOrphanTraces, minOrphanShare*c.callsIn(in))
	for _, kind := range []Kind{MissingParent, UntracedCaller} {
		if o := found[kind]; float64(o.traces) >= least {
			c.report(Notice{Kind: kind, Count: o.spans, Examples: o.example}, in)
		}
	}
	return nil
}
