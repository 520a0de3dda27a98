package errorgroups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/query/traceql"
)

// counter counts errors with TraceQL searches, for queriers of earlier releases.
type counter struct {
	*finder
	req   *errorcount.Request
	table *errorcount.Table
	// skipped counts the spans beyond bounds.spansOfTrace, and guessed those left unpaired because of
	// bounds.wholeTraces.
	skipped, guessed int
}

// countBySearching reads the errors of a request, newest first. It leaves half of the time for the rest of the
// request.
func (f *finder) countBySearching(ctx context.Context, req *errorcount.Request) (_ *errorcount.Answer, cut []string, err error) {
	c := &counter{finder: f, req: req, table: errorcount.NewTable(req)}
	began := time.Now()
	deadline, hasDeadline := ctx.Deadline()
	selection := spans.Selection{
		Query: fmt.Sprintf("{ %s } | select(%s)", req.Where, f.selected()), Within: req.Within(), BySpan: true,
		SpansOfTrace: f.spansOfTrace, Page: f.firstPage, MaxPage: f.largestPage,
	}
	read, err := f.reader().Each(ctx, &selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		err := c.add(ctx, page.Traces)
		if err == nil && hasDeadline && time.Since(began) > deadline.Sub(began)/2 {
			return spans.ErrStop
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	answer := c.table.Answer
	if len(req.Except) > 0 {
		answer = c.table.Part
	}
	a := answer()
	if read.Truncated != "" || read.Stopped {
		a.Stopped = cmp.Or(read.Truncated, "more would take too long (frontend.query_timeout)")
		a.CountedFrom = int64(read.From / 1e6)
	}
	cut = appendLimit(cut, c.skipped, "%d spans with errors were not counted: of one trace the first %d are.", f.spansOfTrace)
	return a, appendLimit(cut, c.guessed, "%d spans have several exceptions, of which some lack type, message or stack trace. These may be in the wrong groups."), nil
}

// add counts the errors of one page.
func (c *counter) add(ctx context.Context, page []traceql.TraceMatch) error {
	list, skipped := c.spansOfPage(page)
	c.skipped += skipped
	if err := c.pair(ctx, list); err != nil {
		return err
	}
	var counted []*span
	for i := range list {
		s := &list[i]
		if !s.hasError() || c.req.Except.Has(s.key()) {
			continue
		}
		counted = append(counted, s)
		if s.unpaired {
			c.guessed++
		}
	}
	c.table.Add(listOf(counted, c.req.End))
	return nil
}
