package errorgroups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// pageBytes is the target memory size of a page. The previous page's bytes per trace determine how many
// traces the next page requests.
const pageBytes = 32 << 20

// counter counts errors with TraceQL searches, for queriers of earlier releases.
type counter struct {
	req   *errorcount.Request
	table *errorcount.Table
	// until is the deadline for counting, which leaves time for the rest of the request. Zero means no
	// deadline.
	until time.Time
	// pageOf records the page in which each trace was counted since the range was last narrowed. A span
	// that arrives meanwhile can move a trace to a later page, where it must not count again.
	pageOf map[trace.ID]int
	pages  int

	// skipped is as in page. guessed counts the spans left unpaired because of bounds.wholeTraces.
	skipped, guessed int
}

// countBySearching reads the errors of a request page by page, newest first.
//
// A search that continues from a key scans all earlier results again, so it narrows the time range
// instead. When a page ends at a trace that starts at time T, it finishes the spans from T onwards,
// which are the few late spans of older traces. The next search then ends at T.
func (f *finder) countBySearching(ctx context.Context, req *errorcount.Request) (_ *errorcount.Answer, cut []string, err error) {
	c := &counter{req: req, table: errorcount.NewTable(req), pageOf: map[trace.ID]int{}}
	if deadline, ok := ctx.Deadline(); ok {
		c.until = time.Now().Add(time.Until(deadline) / 2)
	}
	start, within, traces, stopped := req.Start, req.Within(), f.firstPage, ""
	var after *traceql.Key
	for {
		p, err := f.read(ctx, req.Where, within, after, traces)
		if err != nil {
			return nil, nil, err
		}
		c.add(p)
		if p.traces > 0 && p.next != nil {
			traces = min(max(int(int64(p.traces)*pageBytes/int64(p.bytes+1)), 1), f.largestPage)
		}
		if after == nil && p.next != nil && p.next.Start < within.End {
			within.Start = max(start, p.next.Start)
		}
		if after = p.next; after == nil && within.Start == start {
			break
		}
		if stopped = cmp.Or(p.truncated, c.exhausted()); stopped != "" {
			break
		}
		if after == nil {
			within = storage.TimeRange{Start: start, End: within.Start}
			clear(c.pageOf)
		}
	}
	a := c.table.Answer()
	if a.Stopped = stopped; stopped != "" {
		a.CountedFrom = int64(within.Start / 1e6)
	}
	cut = appendLimit(cut, c.skipped, "%d spans with errors were not counted: of one trace the first %d are.", f.spansOfTrace)
	return a, appendLimit(cut, c.guessed, "%d spans have several exceptions, of which some lack type, message or stack trace. These may be in the wrong groups."), nil
}

// exhausted returns why counting must stop, or "" if it can continue.
func (c *counter) exhausted() string {
	if !c.until.IsZero() && time.Now().After(c.until) {
		return "more would take too long (frontend.query_timeout)"
	}
	return ""
}

func (c *counter) add(p *page) {
	c.pages, c.skipped = c.pages+1, c.skipped+p.skipped
	spans := slices.DeleteFunc(p.spans, func(s span) bool { return cmp.Or(c.pageOf[s.trace], c.pages) != c.pages })
	for i := range spans {
		if c.pageOf[spans[i].trace] = c.pages; spans[i].unpaired {
			c.guessed++
		}
	}
	b := errorcount.NewBuilder(c.req.End)
	b.Add(len(spans), func(i int) *errorcount.Span { return &spans[i].Span }, func(i int) (trace.ID, trace.SpanID) { return spans[i].trace, spans[i].id })
	c.table.Add(b.List())
}
