package findings

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// countedSpans limits the spans that are read for the Counts of a finding, and countedPage the traces that are
	// listed at a time.
	countedSpans, countedPage = 300_000, 5000
	// minStored is the share of the bad calls in the rollups whose spans must be found. It is not 1, because a query has
	// the bound of a histogram only to three digits.
	minStored = 0.98
	// All bad calls are counted, so only the share maxUsual of them may be normal, and maxElsewhere go wrong in
	// another place.
	maxUsual, maxElsewhere = 0.1, 0.2
	// maxDisagreement is how far a count may be from the estimate. Beyond that it is about something else, such as
	// requests that fail anyway, or it misses delayed calls that stay below the bound for a slow one.
	maxDisagreement = 0.2
)

var errUncountable = errors.New("the spans do not allow an exact count")

// Counts are the figures of the harm, counted in all traces of a finding's failed or slow calls. Unlike the harm they
// include the few such calls that would have happened anyway. A figure that could not be counted is absent.
type Counts struct {
	// Lost counts the requests that such a call made fail, and Delayed those that waited for one.
	Lost    *int `json:"lost,omitempty"`
	Delayed *int `json:"delayed,omitempty"`
	// Background has the same for messages and runs of jobs.
	Background *Counts `json:"background,omitempty"`
}

// counter collects the entry points that the calls of a group have harmed.
type counter struct {
	*finder
	group *group
	// budget is the number of spans that may still be read.
	budget int
}

// entries has entry points, and says of each whether it is a message or the run of a job.
type entries map[entryKey]bool

type entryKey struct {
	trace trace.ID
	span  trace.SpanID
}

// count returns the Counts of a group, or nil if it has none.
func (f *finder) count(ctx context.Context, g *group) *Counts {
	c := &counter{finder: f, group: g, budget: countedSpans}
	all := &Counts{Background: &Counts{}}
	all.Lost, all.Background.Lost = c.requests(ctx, Errors, (*span).failsEntry, g.harm.Lost)
	all.Delayed, all.Background.Delayed = c.requests(ctx, Slow, (*span).holdsUpEntry, g.harm.Delayed)
	if all.Lost == nil && all.Delayed == nil || !f.Completeness.Complete() {
		return nil
	}
	return all
}

// requests counts the entry points that the bad calls of one kind reach. It returns nil unless it has seen them all.
func (c *counter) requests(ctx context.Context, what Kind, reaches func(*span) bool, estimate float64) (ofUsers, inBackground *int) {
	members := slices.DeleteFunc(slices.Clone(c.group.members), func(e *episode) bool { return e.isCount() || e.what() != what })
	if len(members) == 0 {
		return nil, nil
	}
	found := entries{}
	for _, e := range members {
		if c.collect(ctx, e, reaches, found) != nil {
			return nil, nil
		}
	}
	if math.Abs(float64(len(found))-estimate) > maxDisagreement*estimate+1 {
		return nil, nil
	}
	ofUsers, inBackground = new(0), new(0)
	for _, isBackground := range found {
		if isBackground {
			*inBackground++
		} else {
			*ofUsers++
		}
	}
	return ofUsers, inBackground
}

// collect adds the entry points that the bad calls of an episode reach in the time of the group.
func (c *counter) collect(ctx context.Context, e *episode, reaches func(*span) bool, into entries) error {
	fl := c.group.fleet
	from, to := c.group.stepsOf(e)
	during := sum(fl.line.tallies(nil, e.points)[from:to])
	expected, seen := during.bad[e.test], 0
	hasOtherCauses := during.Calls*e.usual.share(e.test) > maxUsual*expected || e.verdict != nil && e.elsewhere > maxElsewhere
	if during.Estimated() || hasOtherCauses || expected > float64(c.budget) {
		return errUncountable
	}
	p := periodOf(fl.line.time(from), fl.line.time(to))
	selection := &spans.Selection{Query: fl.badSpans(e), Within: storage.TimeRange{Start: p.from, End: p.to}, Page: countedPage}
	reader := spans.Reader{Source: c.source, Tenant: c.tenant, OnRead: c.addCompleteness}
	read, err := reader.Each(ctx, selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			c.budget -= page.Traces[i].Spans
		}
		return c.eachCall(ctx, page.Traces, p, func(calls []*span) {
			seen += len(calls)
			reached, _ := entriesOf(calls, reaches)
			for _, entry := range reached {
				into[entryKey{entry.trace, entry.id}] = fl.backgroundShare([]*span{entry}) > 0
			}
		})
	})
	if err == nil && (read.Truncated != "" || float64(seen) < minStored*expected) {
		return errUncountable
	}
	return err
}

// eachCall reads some listed traces whole, a few at a time, and visits their matching spans.
func (c *counter) eachCall(ctx context.Context, listed []traceql.TraceMatch, p period, visit func([]*span)) error {
	if c.budget < 0 || slices.ContainsFunc(listed, func(t traceql.TraceMatch) bool { return t.Spans > maxTraceSpans }) {
		return errUncountable
	}
	for len(listed) > 0 {
		n := 0
		for size := 0; n < len(listed) && size+listed[n].Spans <= sampledSpans; n++ {
			size += listed[n].Spans
		}
		step, done := memory.Step(ctx)
		sm := newSample(c.group.fleet)
		err := c.readWhole(step, sm, listed[:n], p)
		visit(sm.matchesOf(listed[:n]))
		done()
		if err != nil || len(sm.traces) < n {
			return errors.Join(err, errUncountable)
		}
		listed = listed[n:]
	}
	return nil
}
