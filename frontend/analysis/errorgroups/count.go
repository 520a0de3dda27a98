package errorgroups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
)

// counter counts the errors of unanswered requests with TraceQL searches, because those spans do not show how they ended.
type counter struct {
	*finder
	req   *errorcount.Request
	table *errorcount.Table
	read  spans.Coverage
	// last has the span that was counted last, if any.
	last errorcount.SpanSet
	// skipped counts the spans beyond bounds.spansOfTrace, and guessed those left unpaired because of
	// bounds.wholeTraces.
	skipped, guessed int
}

func newCounter(f *finder, req *errorcount.Request) *counter {
	return &counter{finder: f, req: req, table: errorcount.NewTable(req)}
}

// search reads the errors that meet a condition, newest first. It leaves half of the time for the rest of the request.
func (c *counter) search(ctx context.Context, where string) (err error) {
	began := time.Now()
	deadline, hasDeadline := ctx.Deadline()
	selection := spans.Selection{
		Query: fmt.Sprintf("{ %s } | select(%s)", where, c.selected()), Within: c.req.Within(), BySpan: true,
		SpansOfTrace: c.spansOfTrace, Page: c.firstPage, MaxPage: c.largestPage,
	}
	c.read, err = c.reader().Each(ctx, &selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		err := c.add(ctx, page.Traces)
		if err == nil && hasDeadline && time.Since(began) > deadline.Sub(began)/2 {
			return spans.ErrStop
		}
		return err
	})
	return err
}

// noteStop says in an answer whether the search has ended early.
func (c *counter) noteStop(a *errorcount.Answer) *errorcount.Answer {
	if c.read.Truncated != "" || c.read.Stopped {
		a.Stopped = cmp.Or(c.read.Truncated, "more would take too long (frontend.query_timeout)")
		a.CountedFrom = int64(c.read.From / 1e6)
	}
	return a
}

// cut returns a sentence for each other limit that the search has reached.
func (c *counter) cut() []string {
	cut := appendLimit(nil, c.skipped, "%d spans with errors were not counted: of one trace the first %d are.", c.spansOfTrace)
	return appendLimit(cut, c.guessed, "%d spans have several exceptions, of which some lack type, message or stack trace. These may be in the wrong groups.")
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
		c.last = append(c.last[:0], s.key())
		if s.unpaired {
			c.guessed++
		}
	}
	c.table.Add(listOf(counted, c.req.End))
	return nil
}
