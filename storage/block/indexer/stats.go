package indexer

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups/numbering"
	"github.com/clewtrace/clew/storage/trace"
)

// collector visits the rows of each row group once and collects the index sections that describe spans and
// traces, as opposed to columns. It needs only the layout's operations, services and tables, not the Set.
type collector struct {
	l *Layout

	traces      index.TraceEncoder
	halfEdges   index.HalfEdgeEncoder
	edges       rollupTable
	edgeNumber  numbering.Memo[edgeKey, uint32]
	edgeKeys    []edgeKey // by number
	linked      []index.LinkedEntry
	names       nameTable
	Normal      meta.Part
	OutOfWindow meta.Part

	firsts       []uint32 // positions of the traces' first rows
	rows         uint32   // of all traces so far
	services     []serviceCount
	serviceTexts []uint32 // by service: 1 + its text number in the trace table, or 0

	open       index.TraceEntry // the current trace
	begun      bool
	touched    []uint32         // services of the current trace
	spanIDs    []trace.SpanID   // of all rows of the current trace
	parentless []parentlessSpan // its spans whose parent was not found
	root       columns.Row
}

// traceRows is one trace, or a part of one, in the order of a block.
type traceRows struct {
	id          trace.ID
	outOfWindow bool
	first       uint32        // position of the first row in the block
	rows        []columns.Row // Trace, Prev, Extra and Slots are not used
	// parents has, by row, 1 + the position of its parent in the block, or 0.
	parents []uint32
	// before is RowGroup.Before.
	before func(at uint32) Ancestor
}

// parentlessSpan is a span with a parent ID that does not match its parent in the tree, if it has one.
type parentlessSpan struct {
	parent, id trace.SpanID
	op         uint32
	start, end uint64
	failed     bool
}

type serviceCount struct{ spans, errors uint32 }

func newCollector(l *Layout) *collector {
	return &collector{l: l, services: make([]serviceCount, len(l.Services)), serviceTexts: make([]uint32, len(l.Services))}
}

// serviceText returns the text number of a service in the trace table, and adds the text on first use. The
// layout of a merge also has services that the block lacks, which a rebuild of the index could not know.
func (c *collector) serviceText(service uint32) uint32 {
	n := &c.serviceTexts[service]
	if *n == 0 {
		*n = 1 + c.traces.Text(c.l.Services[service])
	}
	return *n - 1
}

// addRows adds rows to the current trace, or starts the next trace with them.
func (c *collector) addRows(t *traceRows) {
	l, e := c.l, &c.open
	part := &c.Normal
	if t.outOfWindow {
		part = &c.OutOfWindow
	}
	if !c.begun {
		c.begun = true
		*e = index.TraceEntry{ID: t.id, Root: index.NoRow, Start: ^uint64(0), OutOfWindow: t.outOfWindow, Services: e.Services[:0]}
		c.firsts = append(c.firsts, t.first)
		if part.Traces == 0 {
			part.MinStart = ^uint64(0)
			part.IDs.Min = e.ID
		}
	}
	for i := range t.rows {
		r := &t.rows[i]
		service := l.OpService[r.Op]
		failed := r.Status == storage.StatusError
		e.Start, e.End = min(e.Start, r.Start), max(e.End, r.End)
		part.MaxStart = max(part.MaxStart, r.Start)
		n := &c.services[service]
		if n.spans == 0 {
			c.touched = append(c.touched, service)
		}
		n.spans++
		if failed {
			n.errors++
		}
		c.spanIDs = append(c.spanIDs, r.SpanID)
		if p := t.parents[i]; p != 0 {
			var parent Ancestor
			if p > t.first {
				parent = AncestorOf(&t.rows[p-1-t.first])
			} else {
				parent = t.before(p - 1)
			}
			c.edge(&parent, r, failed)
			if parent.ID == r.Parent {
				continue
			}
		}
		if !r.Parent.IsZero() {
			c.parentless = append(c.parentless, parentlessSpan{r.Parent, r.SpanID, r.Op, r.Start, r.End, failed})
		} else if e.Root == index.NoRow || c.earlier(r, &c.root) {
			c.root, e.Root = *r, e.Rows+uint32(i)
		}
	}
	e.Rows += uint32(len(t.rows))
}

// earlier reports whether a takes precedence over b as the root of a trace. See storage.Summary. Service
// numbers are in name order.
func (c *collector) earlier(a, b *columns.Row) bool {
	l := c.l
	return cmp.Or(cmp.Compare(a.Start, b.Start), bytes.Compare(a.SpanID[:], b.SpanID[:]), cmp.Compare(l.OpService[a.Op], l.OpService[b.Op]),
		bytes.Compare(l.Names[l.OpName[a.Op]], l.Names[l.OpName[b.Op]])) < 0
}

// end ends the current trace.
func (c *collector) end() {
	l, e := c.l, &c.open
	if len(c.parentless) > 0 {
		c.orphans()
	}
	if e.Root != index.NoRow {
		e.RootService, e.RootName = c.serviceText(l.OpService[c.root.Op]), c.traces.Text(index.UnsafeString(l.Names[l.OpName[c.root.Op]]))
	}
	slices.Sort(c.touched)
	for _, s := range c.touched {
		n := &c.services[s]
		e.Services = append(e.Services, index.TraceService{Service: c.serviceText(s), Spans: n.spans, Errors: n.errors})
		*n = serviceCount{}
	}
	c.touched, c.spanIDs, c.begun = c.touched[:0], c.spanIDs[:0], false
	c.traces.Add(e)
	c.rows += e.Rows
	part := &c.Normal
	if e.OutOfWindow {
		part = &c.OutOfWindow
	}
	part.Traces++
	part.Rows += uint64(e.Rows)
	part.MinStart, part.MaxEnd = min(part.MinStart, e.Start), max(part.MaxEnd, e.End)
	part.MaxTraceStart = max(part.MaxTraceStart, e.Start)
	part.IDs.Max = e.ID
}

// orphans records the spans in c.parentless whose parent is not in the trace. The other spans are there
// because a cycle was broken or a span ID is shared.
func (c *collector) orphans() {
	ids := make(map[trace.SpanID]struct{}, len(c.spanIDs))
	for _, id := range c.spanIDs {
		ids[id] = struct{}{}
	}
	for i := range c.parentless {
		s := &c.parentless[i]
		if _, ok := ids[s.parent]; !ok {
			c.open.Orphans++
			c.halfEdges.Add(uint32(c.traces.N), s.parent, s.id, c.l.Services[c.l.OpService[s.op]], c.l.OpKind[s.op], s.failed, s.start, s.end)
		}
	}
	c.parentless = c.parentless[:0]
}

// durationBucket is the Exp of the bucket of a duration.
func durationBucket(d int64) uint8 {
	if d <= 1 {
		return 0
	}
	return uint8(bits.Len64(uint64(d - 1)))
}

// addEventsAndLinks collects links, and attribute names of events and links. All traces that
// end in the row group have been collected.
func (c *collector) addEventsAndLinks(g *RowGroup) {
	for _, b := range g.Events.Vals {
		c.names.messages(index.ScopeEvent, b, 11, 3)
	}
	for k, b := range g.Links.Vals {
		c.names.messages(index.ScopeLink, b, 13, 4)
		at := uint32(g.First) + g.Links.Rows[k]
		eachLink(b, func(target trace.ID) {
			c.linked = append(c.linked, index.LinkedEntry{Target: target, Trace: c.traceOf(at)})
		})
	}
	f := &g.Fields
	for i := range f.Shapes {
		c.l.ResourceRows[f.Resources[i]]++
		c.l.ScopeRows[f.Scopes[i]]++
		c.l.Tables.Shapes[f.Shapes[i]].Rows++
	}
}

// traceOf returns the number of the trace at a position. Positions after the ended traces belong to the
// current trace.
func (c *collector) traceOf(at uint32) uint32 {
	if at >= c.rows {
		return uint32(c.traces.N)
	}
	i, found := slices.BinarySearch(c.firsts, at)
	if !found {
		i--
	}
	return uint32(i)
}

// eachLink calls yield with the trace ID of each link in the wire bytes of links
// fields.
func eachLink(b []byte, yield func(trace.ID)) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return
		}
		if f.Num == 13 && f.Wire == 2 {
			for j := 0; j < len(f.Data); {
				k, m := trace.NextField(f.Data, j)
				if m < 0 {
					break
				}
				if k.Num == 1 && k.Wire == 2 {
					if id, ok := trace.IDFromBytes(k.Data); ok {
						yield(id)
					}
				}
				j = m
			}
		}
		i = n
	}
}

// sortedLinks returns the links sorted by (target, trace ID), each once.
func (c *collector) sortedLinks() []index.LinkedEntry {
	id := func(t uint32) []byte { return c.traces.IDs[16*t : 16*t+16] }
	slices.SortFunc(c.linked, func(a, b index.LinkedEntry) int {
		return cmp.Or(meta.CompareIDs(&a.Target, &b.Target), bytes.Compare(id(a.Trace), id(b.Trace)))
	})
	return slices.Compact(c.linked)
}
