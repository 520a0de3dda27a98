package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	firstPage, largestPage = 4000, 30_000
	// spansOfTrace limits the spans that are read of one trace.
	spansOfTrace = 20_000
)

const tooSlow = "reading more would take too long (frontend.query_timeout)"

// search reads the traces that match a query, newest first.
type search struct {
	// query is called for each page, because the sample can become smaller.
	query  func() string
	within Period
	only   *traceql.TraceFilter
	page   int // the number of traces in the first page, if not firstPage
	// visit gets each page, which is valid only during the call. It returns false to end the search.
	visit func([]traceql.TraceMatch) bool
}

// run uses at most half of the time that ctx has left. If a limit ends the search early, stopped names it.
func (f *finder) run(ctx context.Context, s search) (stopped string, err error) {
	limited, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	began := time.Now()
	deadline, hasDeadline := limited.Deadline()
	// A querier treats a start of 0 as unbounded.
	within := storage.TimeRange{Start: uint64(max(s.within.From.UnixNano(), 1)), End: uint64(s.within.To.UnixNano())}
	selection := spans.Selection{Query: s.query(), Within: within, Sample: s.only, SpansOfTrace: spansOfTrace, Page: cmp.Or(s.page, firstPage), MaxPage: largestPage}
	read, err := f.reader.Each(limited, &selection, func(_ context.Context, page *traceql.SearchAnswer) error {
		f.reportGaps(page)
		// A querier gives up on its sources shortly before the deadline.
		if len(page.Failed) > 0 && hasDeadline && time.Since(began) > deadline.Sub(began)/2 {
			stopped = tooSlow
		}
		if !s.visit(page.Traces) || stopped != "" {
			return spans.ErrStop
		}
		selection.Query = s.query()
		return nil
	})
	var refused *traceql.RequestError
	switch {
	case err == nil:
		return cmp.Or(stopped, read.Truncated), nil
	case errors.As(err, new(*spans.QueryError)):
		return "", &traceql.RequestError{Field: "name", Reason: fmt.Sprintf("%.40q cannot be searched for: %v", f.Node.Name, err)}
	case limited.Err() != nil && ctx.Err() == nil:
		return tooSlow, nil
	case errors.As(err, &refused) && refused.Field == "q": // a limit was reached before the first match
		return refused.Reason, nil
	}
	return "", fmt.Errorf("read the spans of %.100q: %w", f.Node.Name, err)
}

// reportGaps says which spans a page leaves out.
func (f *finder) reportGaps(page *traceql.SearchAnswer) {
	if page.Sampled {
		f.rowGroups.applied = true
		f.report("The statements are estimated from a part of the stored spans, so rare ones may be missing, even if they are slow or fail. Choose a shorter time range to find them.")
	}
	for i := range page.Traces {
		for _, set := range page.Traces[i].Spansets {
			if set.Matched > len(set.Spans) {
				f.report("Some numbers are too low: only the first %d spans of one trace are counted.", spansOfTrace)
			}
		}
	}
}

// serviceFields selects what serviceOf reads.
const serviceFields = "resource.service.name, resource.service.namespace"

func (f *finder) serviceOf(s *spans.Span) traffic.Service {
	n := rollups.Node{Name: cmp.Or(s.Service, trace.UnknownService), Namespace: s.Namespace}
	if f.Owner != nil {
		n = f.Owner(n)
	}
	return f.Namespaces.Service(n.Name, n.Namespace)
}
