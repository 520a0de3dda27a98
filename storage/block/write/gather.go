package write

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/columns"
)

// gatherer splits the sorted rows of a Set into row groups.
type gatherer struct {
	l     *setLayout
	order *columns.Order
	opts  *Options
	trace int // next trace of the order
	at    int // next position
	group indexer.RowGroup

	attrs     []indexer.AttrValues
	restBytes []byte // backing memory of group.Rest

	// group.Rows[n:] are prefetched rows, and slots holds their slots. Without prefetching, the CPU would
	// stall on each random memory access in turn.
	n          int
	slots      [][]uint32
	left       []columns.Row // prefetched rows that did not fit in the previous row group
	touched    byte          // keeps the compiler from removing the prefetching reads
	prefetched [][]byte      // scratch of fetch
}

// prefetchRows is how many rows are read at once.
const prefetchRows = 256

// fetch copies the next rows and prefetches the data that they refer to into the CPU cache. It uses
// several small loops, because the CPU can only overlap many cache misses in a loop that does little else.
func (c *gatherer) fetch() {
	set, g := c.l.set, &c.group
	next := c.order.Rows[c.at:min(c.at+prefetchRows, len(c.order.Rows))]
	set.Prefetch(next)
	from := len(g.Rows)
	g.Rows = slices.Grow(g.Rows, len(next))[:from+len(next)]
	rows := g.Rows[from:]
	for i, r := range next {
		rows[i] = *set.Row(r)
	}
	c.slots, c.prefetched = resized(c.slots, len(rows)), c.prefetched[:0]
	for i := range rows {
		c.slots[i] = set.SlotsOf(&rows[i])
		if rows[i].Extra.Len() > 0 {
			c.prefetched = append(c.prefetched, set.ExtraOf(&rows[i]))
		}
	}
	sum := uint32(0)
	for _, s := range c.slots {
		if len(s) > 0 {
			sum += s[0] + s[len(s)-1]
		}
	}
	for i := range rows {
		rest := c.l.shapes[rows[i].Shape].rest
		for k := range rest {
			if p := &rest[k]; p.typ.HasDict() {
				c.prefetched = append(c.prefetched, p.attr.Dict.Value(c.slots[i][p.slot]))
			}
		}
	}
	c.touched += byte(sum) + touch(c.prefetched)
	for i := range c.attrs {
		c.growAttr(i, prefetchRows)
	}
}

// touch prefetches both ends of each byte string into the CPU cache. The caller must store the result, or
// the compiler may remove the reads.
func touch(vals [][]byte) (sum byte) {
	for _, v := range vals {
		if len(v) > 0 {
			sum += v[0] + v[len(v)-1]
		}
	}
	return sum
}

// growAttr reserves capacity for n more values of promoted attribute i.
func (c *gatherer) growAttr(i, n int) {
	a, typ := &c.attrs[i], c.l.Columns[c.l.FirstAttribute+i].Type
	if typ == columns.Int || typ == columns.Double {
		a.Nums = slices.Grow(a.Nums, n)
	} else {
		a.Codes = slices.Grow(a.Codes, n)
	}
}

// next gathers the next row group. It returns false if no rows are left.
//
// A row group ends after the first trace that fills it, by rows or by bytes. A trace is split if the row
// group would otherwise exceed twice its target size.
func (c *gatherer) next() bool {
	o, g := c.order, &c.group
	if c.at == len(o.Rows) {
		return false
	}
	c.reset(min(2*c.opts.RowGroupRows, len(o.Rows)))
	g.First, g.OutOfWindow = c.at, c.trace >= o.Normal
	g.Rows, c.n = append(g.Rows, c.left...), 0
	bytes, page, pageStart := 0, 0, 0
	for c.trace < len(o.Traces) && (c.trace >= o.Normal) == g.OutOfWindow {
		t := &o.Traces[c.trace]
		begin, end := c.at, int(t.First+t.Rows)
		for c.at < end && c.n < 2*c.opts.RowGroupRows && bytes < 2*c.opts.RowGroupBytes {
			n := c.add()
			bytes, page = bytes+n, page+n
			if c.n-pageStart >= c.opts.PageRows || page >= c.opts.PageBytes {
				g.Pages = append(g.Pages, c.n)
				pageStart, page = c.n, 0
			}
		}
		if c.at > begin {
			g.Traces = append(g.Traces, indexer.TracePart{ID: c.l.set.TraceAt(t.Trace).ID, Rows: c.at - begin, Cut: c.at < end})
		}
		if c.at < end {
			break
		}
		c.trace++
		if c.n >= c.opts.RowGroupRows || bytes >= c.opts.RowGroupBytes {
			break
		}
	}
	if pageStart < c.n {
		g.Pages = append(g.Pages, c.n)
	}
	c.left = append(c.left[:0], g.Rows[c.n:]...)
	g.Rows = g.Rows[:c.n]
	g.Parents, g.Subtree = o.Parent[g.First:c.at], o.Subtree[g.First:c.at]
	return true
}

// reset empties the group and prepares it for at most the given number of rows.
func (c *gatherer) reset(rows int) {
	g := &c.group
	g.Reset()
	c.restBytes = c.restBytes[:0]
	if c.attrs == nil {
		g.Rows = make([]columns.Row, 0, min(rows, c.opts.RowGroupRows+c.opts.RowGroupRows/8)+prefetchRows)
		c.attrs = make([]indexer.AttrValues, len(c.l.attrs))
		for i := range c.attrs {
			c.attrs[i].Present = make(indexer.Presence, (rows+7)/8)
			c.attrs[i].Dict = &c.l.set.Attr(c.l.attrs[i]).Dict
			c.growAttr(i, int(c.l.set.AttrCount(c.l.attrs[i])*uint64(cap(g.Rows))/uint64(c.l.set.Len()))+prefetchRows)
		}
		g.Attribute = func(i int) (*indexer.AttrValues, error) { return &c.attrs[i], nil }
		g.Before = func(at uint32) indexer.Ancestor {
			return indexer.AncestorOf(c.l.set.Row(c.order.Rows[at]))
		}
	}
	for i := range c.attrs {
		a := &c.attrs[i]
		clear(a.Present)
		a.Codes, a.Nums = a.Codes[:0], a.Nums[:0] // keep the capacity for the leftover rows
	}
}

// add gathers one row and returns the approximate size of its variable-length values.
func (c *gatherer) add() (bytes int) {
	g := &c.group
	if c.n == len(g.Rows) {
		c.fetch()
	}
	i := c.n
	row := &g.Rows[i]
	slots := c.slots[len(c.slots)-len(g.Rows)+i] // slots covers only the last prefetched rows
	c.n, c.at = i+1, c.at+1
	shape := &c.l.shapes[row.Shape]
	shape.distribute(c.attrs, i, slots)
	for k := range shape.large {
		p := &shape.large[k]
		bytes += len(p.attr.Dict.Value(slots[p.slot]))
	}
	if len(shape.rest) > 0 {
		bytes += c.rest(uint32(i), shape.rest, slots)
	}
	if row.Extra.Len() > 0 {
		bytes += row.Extra.Len()
		c.extra(uint32(i), row)
	}
	return bytes
}

// distribute appends the values of a row to the promoted columns, which must have the capacity.
func (s *shapeLayout) distribute(attrs []indexer.AttrValues, row int, slots []uint32) {
	at, bit := row>>3, byte(1)<<(row&7)
	for _, p := range s.narrow {
		a := &attrs[p.col]
		n := len(a.Codes)
		a.Codes = a.Codes[:n+1]
		a.Codes[n] = slots[p.slot]
		a.Present[at] |= bit
	}
	for _, p := range s.wide {
		a := &attrs[p.col]
		n := len(a.Nums)
		a.Nums = a.Nums[:n+1]
		a.Nums[n] = uint64(slots[p.slot]) | uint64(slots[p.slot+1])<<32
		a.Present[at] |= bit
	}
}

// rest gathers the value of attrs_rest of a row, and returns its size.
func (c *gatherer) rest(row uint32, places []attrPlace, slots []uint32) int {
	g := &c.group
	from := len(c.restBytes)
	for k := range places {
		p := &places[k]
		var bits uint64
		var val []byte
		switch p.typ {
		case columns.String, columns.Bytes, columns.Any:
			val = p.attr.Dict.Value(slots[p.slot])
		case columns.Int, columns.Double:
			bits = uint64(slots[p.slot]) | uint64(slots[p.slot+1])<<32
		case columns.Bool:
			bits = uint64(slots[p.slot])
		}
		c.restBytes = index.AppendRestValue(c.restBytes, p.typ, bits, val)
	}
	n := len(c.restBytes) - from
	if n > 0 { // the slice stays valid if restBytes is reallocated
		g.Rest.Add(row, c.restBytes[from:len(c.restBytes):len(c.restBytes)])
	}
	return n
}

// extra gathers events, links and whatever else a row carries.
func (c *gatherer) extra(i uint32, row *columns.Row) {
	g := &c.group
	events, links, rest, message := columns.SplitExtra(c.l.set.ExtraOf(row))
	if len(events) > 0 {
		g.Events.Add(i, events)
	}
	if len(links) > 0 {
		g.Links.Add(i, links)
	}
	if len(rest) > 0 {
		g.SpanRest.Add(i, rest)
	}
	if len(message) > 0 {
		g.Messages.Add(i, message)
	}
}
