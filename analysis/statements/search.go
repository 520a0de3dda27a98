package statements

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// pageBytes is the target size of one answer. The previous page tells how many traces fit.
	pageBytes              = 32 << 20
	firstPage, largestPage = 4000, 30_000
	// spansOfTrace limits the spans that are read of one trace.
	spansOfTrace = 20_000
	// The estimated sizes of a trace and of a field in an answer, without texts.
	traceBytes, attributeBytes = 400, 100
)

const tooSlow = "reading more would take too long (frontend.query_timeout)"

// search reads the traces that match a query, newest first.
type search struct {
	// query is called for each page, because the sample can become smaller.
	query  func() string
	within Period
	only   *traceql.TraceFilter
	// visit gets each page, which is valid only during the call. It returns false to end the search.
	visit func([]traceql.TraceMatch) bool
}

// run uses at most half of the time that ctx has left. If a limit ends the search early, stopped names it.
func (f *finder) run(ctx context.Context, s search) (stopped string, err error) {
	limited, isLate := ctx, func() bool { return false }
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		began, allowed := time.Now(), time.Until(deadline)/2
		limited, cancel = context.WithTimeout(ctx, allowed)
		defer cancel()
		isLate = func() bool { return time.Since(began) > allowed/2 }
	}
	var refused *traceql.RequestError
	// A querier treats a start of 0 as unbounded.
	req := traceql.SearchRequest{Start: uint64(max(s.within.From.UnixNano(), 1)), End: uint64(s.within.To.UnixNano()), Limit: firstPage, SpansPerSpanset: spansOfTrace, Only: s.only}
	seen := map[trace.ID]bool{}
	for more := true; more && stopped == ""; {
		if req.Query, err = traceql.Parse(s.query()); err != nil {
			return "", &traceql.RequestError{Field: "name", Reason: fmt.Sprintf("%.40q cannot be searched for: %v", f.Node.Name, err)}
		}
		if f.MaxTraces > 0 {
			req.Limit = min(req.Limit, f.MaxTraces)
		}
		step, release := memory.Step(limited)
		found, err := f.q.SearchTraceQL(step, f.tenant, new(req))
		switch {
		case err == nil:
			f.out.Completeness = storage.MergeCompleteness(&f.out.Completeness, &found.Completeness.Completeness)
			if found.Sampled {
				f.rowGroups.applied = true
				f.report("The statements are estimated from a part of the stored spans, so rare ones may be missing, even if they are slow or fail. Choose a shorter time range to find them.")
			}
			req.After, req.Limit, stopped = found.Next, nextPage(found.Traces), found.Truncated
			if len(found.Failed) > 0 && isLate() { // a querier gives up on its sources shortly before the deadline
				stopped = tooSlow
			}
			more = s.visit(f.unseen(found.Traces, seen)) && found.Next != nil
		case limited.Err() != nil && ctx.Err() == nil:
			stopped, err = tooSlow, nil
		case errors.As(err, &refused) && refused.Field == "q": // a limit was reached before the first match
			stopped, err = refused.Reason, nil
		case req.Limit > 1 && errors.As(err, new(*traceql.MemoryError)):
			req.Limit, err = max(req.Limit/4, 1), nil
		}
		if release(); err != nil {
			return "", fmt.Errorf("read the spans of %.100q: %w", f.Node.Name, err)
		}
	}
	return stopped, nil
}

// unseen drops the traces of earlier pages. A span that arrives late can move its trace to a later page.
func (f *finder) unseen(page []traceql.TraceMatch, seen map[trace.ID]bool) []traceql.TraceMatch {
	out := make([]traceql.TraceMatch, 0, len(page))
	if len(seen) > 4*f.MaxSpans {
		clear(seen)
	}
	for _, t := range page {
		if seen[t.ID] {
			continue
		}
		seen[t.ID], out = true, append(out, t)
		for _, set := range t.Spansets {
			if set.Matched > len(set.Spans) {
				f.report("Some numbers are too low: only the first %d spans of one trace are counted.", spansOfTrace)
			}
		}
	}
	return out
}

// nextPage returns how many traces like these fit into a page.
func nextPage(traces []traceql.TraceMatch) int {
	bytes := int64(1)
	for i := range traces {
		bytes += traceBytes
		for _, set := range traces[i].Spansets {
			for k := range set.Spans {
				for a := range set.Spans[k].Attributes {
					bytes += int64(attributeBytes + len(set.Spans[k].Attributes[a].Value.S))
				}
			}
		}
	}
	return int(min(max(int64(len(traces))*pageBytes/bytes, 1), largestPage))
}

// fields are the fields of a span in a search result, which names attributes without their scope.
type fields []traceql.Attribute

func (f fields) value(name string) traceql.Value {
	for i := range f {
		if f[i].Name == name {
			return f[i].Value
		}
	}
	return traceql.Value{}
}

// text returns the first of some fields that is a string and not empty.
func (f fields) text(names ...string) string {
	for _, name := range names {
		if v := f.value(name); v.Type == traceql.String && v.S != "" {
			return v.S
		}
	}
	return ""
}

func (f fields) weight() float64 { return max(f.value("span:weight").F, 1) }

// serviceFields selects what serviceOf reads.
const serviceFields = "resource.service.name, resource.service.namespace"

func (f *finder) serviceOf(span fields) traffic.Service {
	name := span.text("service.name")
	if name == "" {
		name = trace.UnknownService
	}
	return f.Namespaces.Service(name, span.text("service.namespace"))
}
