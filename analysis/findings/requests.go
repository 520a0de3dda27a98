package findings

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/changes"
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// countedSpans limits the spans that are read for the Counts of a finding, and countedPage the traces that are
	// listed at a time.
	countedSpans, countedPage = 300_000, 5000
	// keptEntries is how many of the newest spans of a count are kept, and how many of the slowest.
	keptEntries = 2000
)

var errUncountable = errors.New("the spans do not allow an exact count")

// Counts are counted in all traces of an incident's failed or slow calls. Unlike the impact they include such calls that
// would have happened anyway, and no delays below the bound for a slow call. A figure that could not be counted is absent.
type Counts struct {
	// Lost counts the requests that such a call made fail, and Delayed those that waited for one.
	Lost    *int `json:"lost,omitempty"`
	Delayed *int `json:"delayed,omitempty"`
	// Background has the same for messages and runs of jobs.
	Background *Counts `json:"background,omitempty"`

	lost, delayed []spans.Counted
}

// Spans returns Lost or Delayed, and the spans in which those requests begin: all, or else the newest and the slowest.
// No query selects them, because it cannot tell whether a failure or a delay has reached an ancestor.
func (c *Counts) Spans(delayed bool) (count *int, some []spans.Counted) {
	switch {
	case c == nil:
		return nil, nil
	case delayed:
		return c.Delayed, c.delayed
	}
	return c.Lost, c.lost
}

// counter collects the entry points that the calls of a group have harmed.
type counter struct {
	*finder
	group *ranked
	// budget is the number of spans that may still be read.
	budget int
}

// entries has the entry points of some calls.
type entries map[entryKey]outcome

type outcome struct {
	// reached is set if a call has harmed the entry point, and failed if that is an error, which a 404 is not.
	reached, failed bool
	// background is set for a message or the run of a job.
	background bool
	span       spans.Counted
}

type entryKey struct {
	trace trace.ID
	span  trace.SpanID
}

// count returns the Counts of a group, or nil if it has none.
func (f *finder) count(ctx context.Context, g *ranked) *Counts {
	c := &counter{finder: f, group: g, budget: countedSpans}
	all := &Counts{Background: &Counts{}}
	if g.harm.Lost > 0 { // otherwise the requests that fail with these calls do so for other reasons
		ofUsers, inBackground := c.requests(ctx, Errors, (*span).failsEntry)
		all.Lost, all.lost = countAndKeep(ofUsers)
		all.Background.Lost, all.Background.lost = countAndKeep(inBackground)
	}
	if g.lead().what() == Slow || g.harm.delay() >= noticeable {
		ofUsers, inBackground := c.requests(ctx, Slow, (*span).holdsUpEntry)
		all.Delayed, all.delayed = countAndKeep(ofUsers)
		all.Background.Delayed, all.Background.delayed = countAndKeep(inBackground)
	}
	if all.Lost == nil && all.Delayed == nil || !f.Completeness.Complete() {
		return nil
	}
	return all
}

// countAndKeep counts some spans, unless they are nil, and keeps the newest and the slowest. It reorders them.
func countAndKeep(all []spans.Counted) (count *int, kept []spans.Counted) {
	if all == nil {
		return nil, nil
	}
	listsort.Sort(all, func(a, b spans.Counted) int { return cmp.Compare(b.Start, a.Start) })
	listsort.Sort(all[min(len(all), keptEntries):], func(a, b spans.Counted) int { return cmp.Compare(b.End-b.Start, a.End-a.Start) })
	return new(len(all)), slices.Clone(all[:min(len(all), 2*keptEntries)])
}

// requests returns the entry points that the bad calls of one kind reach. It returns nil unless it has seen them all.
func (c *counter) requests(ctx context.Context, what Kind, reaches func(*span) bool) (ofUsers, inBackground []spans.Counted) {
	// The symptoms without a cause are other kinds of change in the same place.
	members := slices.DeleteFunc(c.group.episodes(), func(e *linked) bool { return e.cause != nil || e.isCount() || e.what() != what })
	if what == Errors && c.group.timeout() != nil { // the slow calls themselves may succeed
		members = slices.DeleteFunc(c.group.episodes(), func(e *linked) bool {
			return e.what() != Errors || e.cause != nil && (!e.verdict.timesOut() || e.service != e.verdict.timeout.service)
		})
	}
	if len(members) == 0 {
		return nil, nil
	}
	found := entries{}
	for _, e := range members {
		if c.collect(ctx, e, reaches, found) != nil {
			return nil, nil
		}
	}
	all := slices.Collect(maps.Values(found))
	refused := tally.Count(all, func(o outcome) bool { return o.reached && !o.failed })
	// As in the estimate, a few answers such as 404 are normal.
	onlyErrors := what == Errors && float64(refused) < changes.LargeErrorShare*float64(len(all))
	ofUsers, inBackground = []spans.Counted{}, []spans.Counted{}
	for _, o := range all {
		switch {
		case !o.reached || onlyErrors && !o.failed:
		case o.background:
			inBackground = append(inBackground, o.span)
		default:
			ofUsers = append(ofUsers, o.span)
		}
	}
	return ofUsers, inBackground
}

// collect adds the entry points of the bad calls of an episode in the time of the group.
func (c *counter) collect(ctx context.Context, e *linked, reaches func(*span) bool, into entries) error {
	fl := c.group.fleet
	from, to := c.group.stepsOf(e)
	during := tally.Sum(fl.line.tallies(nil, e.points)[from:to])
	expected := during.Bad[e.test]
	seen := 0
	if during.Estimated() || expected > float64(c.budget) {
		return errUncountable
	}
	p := periodOf(fl.line.time(from), fl.line.time(to))
	selection := &spans.Selection{Query: fl.badSpans(e.episode), Within: storage.TimeRange{Start: p.from, End: p.to}, Page: countedPage}
	reader := spans.Reader{Source: c.source, Tenant: c.tenant, OnRead: c.addCompleteness}
	read, err := reader.Each(ctx, selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			c.budget -= page.Traces[i].Spans
		}
		return c.eachCall(ctx, page.Traces, p, func(calls []*span) {
			seen += len(calls)
			for _, call := range calls {
				entry := call.entry()
				key := entryKey{entry.trace, entry.id}
				if entry.isRequest() && e.cuts.Enclose(call.start) {
					into[key] = outcome{
						reached: into[key].reached || reaches(call), failed: entry.failed, background: fl.backgroundShare([]*span{entry}) > 0,
						span: spans.Counted{Trace: entry.trace, ID: entry.id, Start: uint64(entry.start), End: uint64(entry.end()), Weight: 1},
					}
				}
			}
		})
	})
	// A query has the bound of a histogram only to three digits, so it may miss a few.
	lacksSpans := float64(seen) < (1-maxOmittedShare)*expected
	if err == nil && (read.Truncated != "" || lacksSpans) {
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
		err := c.readWhole(step, sm, &traceql.SearchAnswer{Traces: listed[:n]}, p)
		visit(sm.matchesOf(listed[:n]))
		done()
		if err != nil || len(sm.traces) < n {
			return errors.Join(err, errUncountable)
		}
		listed = listed[n:]
	}
	return nil
}
