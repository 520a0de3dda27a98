package merge

import (
	"context"
	"encoding/binary"
	"sort"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// rowRun is a range of consecutive rows in a page.
type rowRun struct {
	page    *inputPage
	from, n int
}

// traceKey is a trace ID as two integers that sort in the same order as the ID.
type traceKey struct{ hi, lo uint64 }

func keyOf(id []byte) traceKey {
	return traceKey{binary.BigEndian.Uint64(id), binary.BigEndian.Uint64(id[8:])}
}

func (k traceKey) id() (id trace.ID) {
	binary.BigEndian.PutUint64(id[:], k.hi)
	binary.BigEndian.PutUint64(id[8:], k.lo)
	return id
}

func (k traceKey) less(o traceKey) bool { return k.hi < o.hi || k.hi == o.hi && k.lo < o.lo }

// cursor iterates over one set of rows of an input: its normal traces, its out-of-window traces, or its
// deferred rows.
type cursor struct {
	m        *merger
	input    int
	groups   []*inputGroup // remaining row groups, including that of page
	next     int           // next page of groups[0]
	deferred []rowRun      // used instead of groups

	page  *inputPage // nil at the end
	trace int        // index of the current trace in page
	row   int        // first unread row of that trace
	end   int        // end of the cursor's rows in page
	key   traceKey   // of the current trace
}

// open moves to the next page, if there is one.
func (c *cursor) open(ctx context.Context) error {
	if c.page != nil {
		c.m.unpin(c.page)
		c.page = nil
	}
	if len(c.deferred) > 0 {
		r := c.deferred[0]
		c.deferred = c.deferred[1:]
		c.page, c.row, c.end = r.page, r.from, r.from+r.n
		c.m.pin(c.page)
		if err := c.m.pages.load(ctx, c.page); err != nil {
			return err
		}
		c.trace = sort.Search(len(c.page.traces), func(i int) bool { return c.page.traces[i].end > c.row })
		c.key = c.page.traces[c.trace].key
		return nil
	}
	for len(c.groups) > 0 && c.next == len(c.groups[0].rg.Pages) {
		c.groups, c.next = c.groups[1:], 0
	}
	if len(c.groups) == 0 {
		return nil
	}
	g := c.groups[0]
	n := int(g.rg.Pages[c.next].Rows)
	c.page = &inputPage{g: g, number: c.next, n: n, left: n}
	c.trace, c.row, c.end = 0, 0, n
	if c.next++; c.next == len(g.rg.Pages) && len(c.groups) > 1 {
		c.m.fetcher.fetch(c.groups[1]) // prefetch the next row group
	}
	c.m.pin(c.page)
	if err := c.m.pages.load(ctx, c.page); err != nil {
		return err
	}
	c.key = c.page.traces[0].key
	c.m.read(c.page)
	return nil
}

// run returns the rows of the current trace in the current page and advances past them. more reports
// whether the trace continues.
func (c *cursor) run(ctx context.Context) (r rowRun, more bool, err error) {
	key := c.key
	end := min(c.page.traces[c.trace].end, c.end)
	r = rowRun{c.page, c.row, end - c.row}
	c.row = end
	c.trace++
	if end < c.end {
		c.key = c.page.traces[c.trace].key
		return r, false, nil
	}
	if err := c.open(ctx); err != nil || c.page == nil {
		return r, false, err
	}
	if c.key.less(key) {
		return r, false, c.page.unsortedError(0, key)
	}
	return r, c.key == key, nil
}

// unsortedError returns the error for trace i of a page having a smaller ID than its predecessor.
func (p *inputPage) unsortedError(i int, before traceKey) error {
	return p.g.columnError(p.g.in.fixed.TraceID, object.Corruptf("page %d: trace %s is out of order: it follows %s", p.number, p.traces[i].key.id(), before.id()))
}

// cursors is a min-heap ordered by trace ID.
type cursors []*cursor

// down restores the heap order after the ID of cursor i has increased.
func (h cursors) down(i int) {
	for {
		least := i
		for _, k := range [2]int{2*i + 1, 2*i + 2} {
			if k < len(h) && h[k].key.less(h[least].key) {
				least = k
			}
		}
		if least == i {
			return
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}

// up restores the heap order after a cursor was appended.
func (h cursors) up() {
	for i := len(h) - 1; i > 0; {
		above := (i - 1) / 2
		if !h[i].key.less(h[above].key) {
			return
		}
		h[i], h[above] = h[above], h[i]
		i = above
	}
}
