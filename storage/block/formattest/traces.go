package formattest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// FixtureTraces fills the trace table, the operations and the half-edges of x from a Set.
func FixtureTraces(s *columns.Set, o *columns.Order, x *index.Index) {
	tt := &x.Traces
	tt.Normal = o.Normal
	number := map[string]uint32{}
	text := func(v string) uint32 {
		if _, ok := number[v]; !ok {
			number[v] = uint32(len(tt.Strings))
			tt.Strings = append(tt.Strings, v)
		}
		return number[v]
	}
	ops := map[string]bool{}
	for _, tr := range o.Traces {
		row := func(k uint32) *columns.Row { return s.Row(o.Rows[k]) }
		first := row(tr.First)
		start, end, root, orphans := first.Start, first.End, index.NoRow, uint32(0)
		ids := map[trace.SpanID]bool{}
		for k := tr.First; k < tr.First+tr.Rows; k++ {
			ids[row(k).SpanID] = true
		}
		type count struct{ spans, errors uint32 }
		services := map[string]*count{}
		for k := tr.First; k < tr.First+tr.Rows; k++ {
			r := row(k)
			start, end = min(start, r.Start), max(end, r.End)
			if r.Parent.IsZero() {
				if root == index.NoRow || earlier(s, r, row(root)) {
					root = k
				}
			}
			op := s.Op(r.Op)
			if !r.Parent.IsZero() && !ids[r.Parent] {
				orphans++
				x.HalfEdges = append(x.HalfEdges, index.HalfEdge{Trace: s.TraceAt(tr.Trace).ID, Parent: r.Parent, Span: r.SpanID, Server: op.Service, Kind: op.Kind,
					Error: r.Status == storage.StatusError, Start: r.Start, EndTime: r.End})
			}
			c := services[op.Service]
			if c == nil {
				c = &count{}
				services[op.Service] = c
			}
			c.spans++
			if r.Status == storage.StatusError {
				c.errors++
			}
			if id := fmt.Sprint(op); !ops[id] {
				ops[id] = true
				x.Operations = append(x.Operations, index.OperationStats{Service: op.Service, Name: op.Name, Kind: op.Kind})
			}
		}
		tt.IDs = append(tt.IDs, s.TraceAt(tr.Trace).ID)
		tt.FirstRow = append(tt.FirstRow, tr.First)
		tt.Start, tt.End, tt.Root, tt.Orphans = append(tt.Start, start), append(tt.End, end), append(tt.Root, root), append(tt.Orphans, orphans)
		tt.SvcFirst = append(tt.SvcFirst, uint32(len(tt.Services)))
		names := []string{}
		for n := range services {
			names = append(names, n)
		}
		sort.Strings(names)
		for _, n := range names {
			tt.Services = append(tt.Services, index.TraceService{Service: text(n), Spans: services[n].spans, Errors: services[n].errors})
		}
		rs, rn := uint32(0), uint32(0)
		if root != index.NoRow {
			op := s.Op(row(root).Op)
			rs, rn = text(op.Service), text(op.Name)
		}
		tt.RootService, tt.RootName = append(tt.RootService, rs), append(tt.RootName, rn)
	}
	tt.FirstRow = append(tt.FirstRow, uint32(len(o.Rows)))
	tt.SvcFirst = append(tt.SvcFirst, uint32(len(tt.Services)))
}

// earlier reports whether a takes precedence over b as the root of a trace.
func earlier(s *columns.Set, a, b *columns.Row) bool {
	x, y := s.Op(a.Op), s.Op(b.Op)
	return cmp.Or(cmp.Compare(a.Start, b.Start), bytes.Compare(a.SpanID[:], b.SpanID[:]), cmp.Compare(x.Service, y.Service), cmp.Compare(x.Name, y.Name)) < 0
}

// TracesOf returns the traces [from, to) of a part of the block.
func TracesOf(x *index.Index, outOfWindow bool) (from, to int) {
	if outOfWindow {
		return x.Traces.Normal, len(x.Traces.IDs)
	}
	return 0, x.Traces.Normal
}

// PartOf summarizes a part of the block, as meta.json does.
func PartOf(x *index.Index, outOfWindow bool) (m meta.Part) {
	from, to := TracesOf(x, outOfWindow)
	if from == to {
		return m
	}
	m = meta.Part{Traces: uint64(to - from), Rows: uint64(x.Traces.FirstRow[to] - x.Traces.FirstRow[from]), MinStart: slices.Min(x.Traces.Start[from:to]),
		MaxEnd: slices.Max(x.Traces.End[from:to]), MaxTraceStart: slices.Max(x.Traces.Start[from:to]), IDs: meta.IDRange{Min: x.Traces.IDs[from], Max: x.Traces.IDs[to-1]}}
	for i := range x.RowGroups {
		if g := &x.RowGroups[i]; g.Wild == outOfWindow {
			m.MaxStart = max(m.MaxStart, g.MaxStart)
		}
	}
	return m
}
