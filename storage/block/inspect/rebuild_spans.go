package inspect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// spans builds the rows of the row group from its decoded columns and fills in its zone maps.
func (r *rebuilder) spans(rg *index.RowGroup) error {
	g := &r.group
	g.Reset()
	g.First, g.OutOfWindow, g.Parents, g.Subtree = int(rg.FirstRow), rg.Wild, g.Parents[:0], g.Subtree[:0]
	before, first := r.trace, r.first // of a trace that began in an earlier row group
	g.Before = func(at uint32) indexer.Ancestor { return before[at-first] }
	for i := range int(rg.Rows) {
		if err := r.span(i); err != nil {
			return object.Corruptf("row %d: %v", g.First+i, err)
		}
	}
	end := 0
	for _, n := range r.pages {
		end += int(n)
		g.Pages = append(g.Pages, end)
	}
	g.Zones(rg)
	g.ReadFields(r.index.Layout)
	f := &r.fixed
	for col, to := range map[int]*indexer.Blobs{f.Rest: &g.Rest, f.Events: &g.Events, f.Links: &g.Links, f.SpanRest: &g.SpanRest, f.StatusMessage: &g.Messages} {
		for i := range int(rg.Rows) {
			if v := r.cols[col].BytesOf(i); v != nil {
				to.Add(uint32(i), v)
			}
		}
	}
	g.Attribute = r.attribute
	return nil
}

// attribute returns the values of a promoted attribute.
func (r *rebuilder) attribute(i int) (*indexer.AttrValues, error) {
	l := r.index.Layout
	v, typ := &r.cols[l.FirstAttribute+i], l.Columns[l.FirstAttribute+i].Type
	out := &indexer.AttrValues{Present: make(indexer.Presence, (v.Rows+7)/8), Dict: eachValue{v}}
	for row := range v.Rows {
		at, ok := v.Index(row)
		if !ok {
			continue
		}
		out.Present.Set(row)
		switch {
		case typ.HasDict():
			out.Codes = append(out.Codes, uint32(at))
		case typ == columns.Bool:
			out.Codes = append(out.Codes, uint32(v.Number(at)))
		default:
			out.Nums = append(out.Nums, v.Number(at))
		}
	}
	return out, nil
}

// eachValue presents a column as a dictionary with one entry per value, without deduplication.
type eachValue struct{ *vector.Vector }

func (v eachValue) Len() int                 { return v.N }
func (v eachValue) Value(code uint32) []byte { return v.Bytes(int(code)) }
func (v eachValue) Distinct() bool           { return false }

// span adds row i of the row group.
func (r *rebuilder) span(i int) error {
	f, c, g, at := r.cols, &r.fixed, &r.group, uint32(r.group.First+i)
	row := columns.Row{Start: f[c.Start].NumberOf(i), Resource: uint32(f[c.Resource].NumberOf(i)), Scope: uint32(f[c.Scope].NumberOf(i)),
		Shape: uint32(f[c.Shape].NumberOf(i)), Status: int32(f[c.Status].NumberOf(i)), Flags: uint32(f[c.Flags].NumberOf(i))}
	row.End = row.Start + f[c.Duration].NumberOf(i)
	l := r.index.Layout
	if int(row.Resource) >= len(l.Resources) || int(row.Scope) >= len(l.Scopes) || int(row.Shape) >= len(l.ShapeNumber) {
		return fmt.Errorf("resource %d, scope %d, shape %d: not in the tables", row.Resource, row.Scope, row.Shape)
	}
	var err error
	if row.Op, err = r.operation(f[c.Service].BytesOf(i), f[c.Name].BytesOf(i), int32(f[c.Kind].NumberOf(i))); err != nil {
		return err
	}
	copy(row.SpanID[:], f[c.SpanID].BytesOf(i))
	var id trace.ID
	copy(id[:], f[c.TraceID].BytesOf(i))
	if err := r.enter(&id, at); err != nil {
		return err
	}
	parent := uint32(0)
	if delta := uint32(f[c.ParentDelta].NumberOf(i)); delta > at-r.first {
		return fmt.Errorf("its parent is %d rows before", delta)
	} else if delta > 0 {
		parent = at - delta + 1
		row.Parent = r.trace[parent-1-r.first].ID
	}
	if own := f[c.ParentSpanID].BytesOf(i); own != nil {
		copy(row.Parent[:], own)
	}
	r.trace = append(r.trace, indexer.AncestorOf(&row))
	subtree := uint32(f[c.Subtree].NumberOf(i))
	if subtree == 0 || subtree > r.rows-min(at, r.rows) {
		return fmt.Errorf("its subtree has %d rows", subtree)
	}
	g.Rows, g.Parents, g.Subtree = append(g.Rows, row), append(g.Parents, parent), append(g.Subtree, subtree)
	g.Traces[len(g.Traces)-1].Rows++
	return nil
}

// enter begins a new trace unless id is the current one.
func (r *rebuilder) enter(id *trace.ID, at uint32) error {
	g := &r.group
	if n := len(g.Traces); n > 0 {
		switch meta.CompareIDs(&g.Traces[n-1].ID, id) {
		case 0:
			return nil
		case 1:
			return fmt.Errorf("trace %s is out of order: it follows %s", id, g.Traces[n-1].ID)
		}
		if n == 1 {
			r.trace = nil // group.Before still needs the old slice
		}
	} else if r.index.IsOpen(id, g.OutOfWindow) {
		g.Traces = append(g.Traces, indexer.TracePart{ID: *id})
		return nil
	}
	g.Traces = append(g.Traces, indexer.TracePart{ID: *id})
	r.trace, r.first = r.trace[:0], at
	return nil
}

// operation returns the number of an operation, and assigns one if it is new.
func (r *rebuilder) operation(service, name []byte, kind int32) (uint32, error) {
	op := columns.Op{Service: index.UnsafeString(service), Name: index.UnsafeString(name), Kind: kind}
	if n, ok := r.operations[op]; ok {
		return n, nil
	}
	l := r.index.Layout
	s, ok := slices.BinarySearch(l.Services, op.Service)
	if !ok {
		return 0, fmt.Errorf("no resource has the service %.100q", op.Service)
	}
	op.Service, op.Name = l.Services[s], strings.Clone(op.Name)
	n := uint32(len(l.OpKind))
	r.operations[op] = n
	l.OpService, l.OpKind = append(l.OpService, uint32(s)), append(l.OpKind, kind)
	l.OpName, l.Names = append(l.OpName, n), append(l.Names, []byte(op.Name))
	return n, nil
}
