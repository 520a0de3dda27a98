package errorgroups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// pageBytes is the target memory size of a page. The previous page's bytes per trace determine how many
// traces the next page requests.
const pageBytes = 32 << 20

// counter counts the errors in the requested time range.
type counter struct {
	*finder
	table *table
	// until is the deadline for counting, which leaves time for the rest of the request. Zero means no
	// deadline.
	until time.Time
	// pageOf records the page in which each trace was counted since the range was last narrowed. A span
	// that arrives meanwhile can move a trace to a later page, where it must not count again.
	pageOf map[trace.ID]int
	pages  int

	skipped, guessed, ungrouped int
	// extra is what weights add to Answer.Spans.
	extra float64
}

// count reads the errors in the requested range into t, newest first.
//
// A search that continues from a key scans all earlier results again, so count narrows the time range
// instead. When a page ends at a trace that starts at time T, count finishes the spans from T onwards,
// which are the few late spans of older traces. The next search then ends at T.
func (f *finder) count(ctx context.Context, t *table) error {
	c := &counter{finder: f, table: t, pageOf: map[trace.ID]int{}}
	if deadline, ok := ctx.Deadline(); ok {
		c.until = time.Now().Add(time.Until(deadline) / 2)
	}
	start := uint64(f.Start.UnixNano())
	within, traces := storage.TimeRange{Start: start, End: uint64(f.End.UnixNano())}, f.firstPage
	var after *traceql.Key
	for {
		p, err := f.read(ctx, anyError, within, after, traces)
		if err != nil {
			return err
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
		if why := cmp.Or(p.truncated, c.exhausted()); why != "" {
			f.out.CountedFrom = int64(within.Start / 1e6)
			f.out.Cut = append(f.out.Cut, fmt.Sprintf("Only the newest %d spans with errors were counted: %s. Ask for less time, or for one service.", f.out.Spans, why))
			break
		}
		if after == nil {
			within = storage.TimeRange{Start: start, End: within.Start}
			clear(c.pageOf)
		}
	}
	if c.extra > 0 {
		f.out.EstimatedSpans = weighted(f.out.Spans, c.extra)
	}
	f.reportLimit(c.skipped, "%d spans with errors were not counted: of one trace the first %d are.", f.spansOfTrace)
	f.reportLimit(c.guessed, "%d spans have several exceptions, of which some lack type, message or stack trace. These may be in the wrong groups.")
	f.reportLimit(c.ungrouped, "%d errors are in no group: one answer tells %d kinds apart. Ask for less time, or for one service.", f.groups)
	return nil
}

// exhausted returns why counting must stop, or "" if it can continue.
func (c *counter) exhausted() string {
	switch {
	case c.out.Spans >= c.spans:
		return fmt.Sprintf("one answer reads about %d", c.spans)
	case !c.until.IsZero() && time.Now().After(c.until):
		return "more would take too long (frontend.query_timeout)"
	}
	return ""
}

func (c *counter) add(p *page) {
	c.pages, c.skipped, c.guessed = c.pages+1, c.skipped+p.skipped, c.guessed+p.guessed
	start, step := uint64(c.Start.UnixNano()), c.step()
	points := int((c.End.Sub(c.Start)-1)/step) + 1
	var last *span
	for i := range p.errors {
		o := &p.errors[i]
		if cmp.Or(c.pageOf[o.trace], c.pages) != c.pages {
			continue
		}
		if c.pageOf[o.trace] = c.pages; o.span != last {
			c.out.Spans, c.extra, last = c.out.Spans+1, c.extra+o.extra, o.span
		}
		if g := c.table.groupOf(o.kind, &c.bounds, points); g != nil {
			g.add(o, int((o.start-start)/uint64(step)), c.Stacks)
		} else {
			c.ungrouped++
		}
	}
}
