package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/trace"
)

// call is a span that calls the node, or that consumes its messages.
type call struct {
	trace           trace.ID
	span            trace.SpanID
	start, duration uint64
	weight          float64
	statement       *text
	endpoint        *endpoint // nil in the previous period
	failed, waits   bool
	layer           spans.Layer
	summarized      bool // it is from the sample of a querier, and has its final weight
}

// endpoint is the operation during which a service makes a call. Only the service is set if there is none.
type endpoint struct {
	service   traffic.Service
	operation string
	kind      int32
	known     bool
}

// calls holds the sample of both periods.
type calls struct {
	sample
	list      []call
	texts     *texts
	endpoints map[endpoint]*endpoint
	// summarized has the calls that no search has found, and summarizedOneIn is Answer.OneIn for them.
	summarized      []call
	summarizedOneIn float64
}

// endpoint returns the same pointer for equal endpoints.
func (c *calls) endpoint(e endpoint) *endpoint {
	if c.endpoints[e] == nil {
		c.endpoints[e] = new(e)
	}
	return c.endpoints[e]
}

const (
	// entrySpans are the spans with which a service begins to work on a request. They exclude the kinds of
	// calls, so the kind tells the two apart in a search result.
	entrySpans = traffic.AnyIncoming + ` || (kind != client && kind != producer && (nestedSetParent <= 0 || resource.service.name != parent.resource.service.name))`
	// endpointLookback limits how long before the period an endpoint may have started.
	endpointLookback = 10 * time.Minute
	// heldBytes estimates the memory for each of Request.MaxSpans, without texts.
	heldBytes = 300
)

// callQuery returns the query for the calls in a sample, and optionally for the entry spans above them.
func (f *finder) callQuery(where string, s sample, withEntries bool) string {
	selected := "{ " + s.narrow(where, f.hasFailed()) + " }"
	if f.Node.Kind == rollups.External {
		selected = traffic.Unanswered("{ " + traffic.And(s.narrow(where, f.hasFailed()), traffic.ExceptProbes) + " }")
	}
	list := "kind, status, span:weight, span:operation, " + textFields(f.Node.Kind) + ", " + spanfilter.CallOutcome
	if !f.Overrules.IsEmpty() {
		list += ", " + spans.OutcomeFields
	}
	if f.waits.needClass() {
		list += ", span:class"
	}
	if f.Node.Kind == rollups.Queue {
		list += ", " + spans.JobFields()
	}
	if withEntries {
		entries := entrySpans
		if f.Node.Kind == rollups.Queue { // addCalls takes a sender of any kind for a call
			entries = fmt.Sprintf("(%s) && !(%s)", entries, traffic.Or(derived.SenderTerms(false)...))
		}
		selected = fmt.Sprintf("%[1]s || (%[1]s << { %[2]s })", selected, entries)
		list += ", nestedSetLeft, nestedSetRight"
	}
	return fmt.Sprintf("%s | select(%s, %s)", selected, list, serviceFields)
}

// hasFailed returns the condition for the calls that count as failed on their edges.
func (f *finder) hasFailed() string { return f.Overrules.CallOutcome(derived.OutcomeFailed) }

// failed is hasFailed for a span of callQuery.
func (f *finder) failed(s *spans.Span) bool {
	outcome := derived.Outcome(s.AsText(spanfilter.CallOutcome))
	if !f.Overrules.IsEmpty() {
		outcome = f.Overrules.OfCall(outcome, cmp.Or(s.Service, trace.UnknownService), s.Operation, s.Outcome(), s.Code())
	}
	return outcome == derived.OutcomeFailed || outcome == "" && s.Status == ptrace.StatusCodeError
}

// readCalls reads the current period, and then the previous one.
func (f *finder) readCalls(ctx context.Context) (*calls, error) {
	c := &calls{texts: newTexts(f.Node.Kind, f.Rules), endpoints: map[endpoint]*endpoint{}}
	rest, err := f.readSummaries(ctx, c)
	if err != nil {
		return nil, err
	}
	c.sample = f.planSample(rest)
	conditions := []string{spanfilter.Calls(f.Node)}
	if f.Node.Kind == rollups.Queue {
		conditions = append(conditions, spanfilter.Consumers(f.Node))
	}
	for n, period := range []Period{f.Current, f.Before} {
		if period.isEmpty() {
			return c, nil
		}
		for i := 0; i < len(conditions) && !rest[n].isEmpty(); i++ {
			stopped, err := f.readPeriod(ctx, c, conditions[i], rest[n], i > 0)
			switch {
			case err != nil:
				return nil, err
			case stopped == "":
				continue
			case period == f.Current:
				f.report("Only the newest calls were counted: %s. Choose a shorter time range.", stopped)
			default:
				f.report("The statements are not compared with the previous period: %s. Choose a shorter time range.", stopped)
			}
			return c, nil
		}
	}
	f.out.Compared = true
	return c, nil
}

func (f *finder) readPeriod(ctx context.Context, c *calls, where string, period Period, consumers bool) (stopped string, err error) {
	withEntries := f.isCurrent(period) && !consumers
	s := search{within: period, only: f.rowGroups.filter, query: func() string { return f.callQuery(where, c.sample, withEntries) }}
	if withEntries {
		s.within = f.earlier(period, min(max(period.To.Sub(period.From)/4, time.Minute), endpointLookback))
	}
	var full error
	held := c.bytes()
	s.visit = func(page []traceql.TraceMatch) bool {
		for i := range page {
			for _, set := range page[i].Spansets {
				f.addCalls(c, &page[i], set.Spans, period, consumers)
			}
			for len(c.list) > f.MaxSpans && c.Level < spans.MaxLevel {
				c.sample = c.shrink(c.list)
				c.list = slices.DeleteFunc(c.list, func(o call) bool { return !c.has(&o) })
			}
		}
		c.texts.endPage()
		if more := c.bytes() - held; more > 0 {
			full, held = memory.Of(ctx).Keep(more), held+more
		}
		return full == nil && len(c.list) <= f.MaxSpans
	}
	if stopped, err = f.run(ctx, s); len(c.list) > f.MaxSpans {
		stopped = "the span IDs are not random, so they cannot be sampled (frontend.max_statement_spans)"
	}
	return stopped, cmp.Or(err, full)
}

// isCurrent reports whether a period is the current one, or its last part.
func (f *finder) isCurrent(p Period) bool { return p.To.Equal(f.Current.To) }

func (c *calls) bytes() int64 {
	return int64((len(c.list)+len(c.summarized)+len(c.endpoints))*heldBytes + c.texts.bytes)
}

// addCalls adds the calls among the spans of one trace.
func (f *finder) addCalls(c *calls, t *traceql.TraceMatch, matches []traceql.SpanMatch, period Period, consumers bool) {
	ordered := make([]spans.Span, len(matches))
	for i := range matches {
		ordered[i] = spans.Of(&matches[i])
	}
	slices.SortStableFunc(ordered, func(a, b spans.Span) int { return cmp.Compare(a.Left, b.Left) })
	var above []*spans.Span // the entry spans that enclose the current span
	for i := range ordered {
		s := &ordered[i]
		for len(above) > 0 && above[len(above)-1].Right < s.Left {
			above = above[:len(above)-1]
		}
		var job spans.Job
		if f.Node.Kind == rollups.Queue {
			job = s.Job()
		}
		if !consumers && s.Kind != ptrace.SpanKindClient && s.Kind != ptrace.SpanKindProducer && !job.Produces {
			above = append(above, s)
			continue
		}
		o := call{trace: t.ID, span: s.ID, start: s.Start, duration: max(s.End, s.Start) - s.Start, weight: s.Weight * max(t.OneIn, 1), failed: f.failed(s)}
		if !period.has(o.start) || !c.has(&o) {
			continue
		}
		o.statement, o.layer = c.texts.of(s), job.Layer
		o.waits = len(f.waits) > 0 && f.waits.has(f.serviceOf(s).Name, s.Operation, derived.Class(s.AsText("span:class")))
		if f.isCurrent(period) {
			e := endpoint{service: f.serviceOf(s)}
			var entry *spans.Span
			if consumers {
				entry = s
			} else if len(above) > 0 && f.serviceOf(above[len(above)-1]) == e.service {
				entry = above[len(above)-1]
			}
			if entry != nil {
				e.operation, e.kind, e.known = entry.Operation, int32(entry.Kind), true
			}
			o.endpoint = c.endpoint(e)
		}
		c.list = append(c.list, o)
	}
}

// dropFrameworks leaves each job of a queue to the backend, if that has recorded any.
func (f *finder) dropFrameworks(c *calls) {
	if !slices.ContainsFunc(c.list, func(o call) bool { return o.layer.OfBackend }) {
		return
	}
	failures := map[spans.Layer]int{}
	for i := range c.list {
		if c.list[i].failed {
			failures[c.list[i].layer]++
		}
	}
	if failures[spans.Layer{OfFramework: true}] > failures[spans.Layer{OfBackend: true}] {
		f.report("The list lacks the failures that a framework has handled without its queue's library. The map and the worker's page count them.")
	}
	c.list = slices.DeleteFunc(c.list, func(o call) bool { return o.layer.OfFramework })
}
