package merge

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// The copies of a span (trace.SpanKey) become one row. Usually one of them equals the merged span, and the others are
// dropped. Otherwise the merged spans of a trace are put into a page of their own, which is then written like a page of
// an input.

// mergeCopies returns the rows of the tree for which another span counts, and as OTLP those of these spans that no row
// equals.
func (j *traceJoiner) mergeCopies() (replaced []uint32, added []byte, err error) {
	for _, rivals := range j.tree.Rivals {
		list := make([]trace.Encoded, len(rivals))
		for k, i := range rivals {
			list[k] = j.emit(&j.em[0], i)
			list[k].Span = slices.Clone(list[k].Span)
		}
		if j.err != nil {
			return nil, nil, j.err
		}
		groups, err := trace.Copies(list)
		if err != nil {
			return nil, nil, err
		}
		for _, group := range groups {
			merged, same, err := trace.MergeCopies(list, group)
			if err != nil {
				return nil, nil, err
			}
			for _, k := range group {
				if !slices.Contains(same, k) {
					replaced = append(replaced, rivals[k])
				}
			}
			if len(same) == 0 {
				added = merged.AppendTo(added)
			}
		}
	}
	return replaced, added, nil
}

// withoutCopies builds the tree again with one span for all copies, if it has any.
func (j *traceJoiner) withoutCopies(ctx context.Context) error {
	replaced, added, err := j.mergeCopies()
	if err != nil || len(replaced) == 0 {
		return err
	}
	omitted := append(j.dropped(), replaced...)
	if len(added) > 0 {
		if j.merged, err = j.m.pageOf(added); err != nil {
			return fmt.Errorf("merged copies of trace %s: %w", j.id, err)
		}
		j.m.pin(j.merged) // it cannot be decoded again
		j.m.out.digest += j.merged.digest(&j.id, 0, j.merged.n)
		if err := j.add(len(j.m.inputs), rowRun{j.merged, 0, j.merged.n}); err != nil {
			return err
		}
	}
	return j.buildTree(ctx, omitted)
}

// Besides its values, a page of merged spans takes about pageColumnBytes for each column that it has.
const pageColumnBytes = 400

// pageOf returns a decoded page with the spans of some OTLP. They must have only services and attributes of the inputs.
func (m *merger) pageOf(otlp []byte) (*inputPage, error) {
	set := columns.New("merged copies", columns.Options{})
	res, err := set.Append(otlp, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", columns.ErrMalformed, err)
	}
	if res.Rejected != nil {
		return nil, fmt.Errorf("%w: rejected %v", columns.ErrMalformed, res.Rejected)
	}
	in, t := new(inputBlock), m.tables
	if err := in.shapes.fill(set, t); err != nil {
		return nil, err
	}
	p := &inputPage{g: &inputGroup{in: in}, n: res.Spans, left: res.Spans, cols: make([]*pageColumn, len(t.cols)), isMerged: true}
	w := attrMover{m: &pagePool{t: t, free: make([][]*pageColumn, len(t.cols))}, p: p}
	for i := range p.n {
		r := set.Row(uint32(i))
		op := set.Op(r.Op)
		resource := t.addResource(index.Resource{Raw: set.Resource(r.Resource), Service: op.Service})
		p.rows = append(p.rows, spanRow{start: r.Start, duration: r.End - r.Start, id: r.SpanID, parent: r.Parent,
			op:       m.pages.ops.number(operation{t.service[resource], m.pages.ops.names.number([]byte(op.Name)), op.Kind}),
			resource: resource, scope: t.addScope(set.Scope(r.Scope)), shape: r.Shape, flags: r.Flags, status: r.Status})
		w.put(i, set, r)
	}
	for c, v := range p.cols {
		if v == nil {
			p.cols[c] = noValues
			continue
		}
		v.making = false
		v.Seal()
		m.output.bytes += pageColumnBytes // so that a row group does not hold too many such pages
	}
	return p, nil
}

// fill sets the shapes to those of a Set.
func (s *inputShapes) fill(set *columns.Set, t *mergedTables) error {
	for i := range uint32(set.NumAttrs()) {
		a := set.Attr(i)
		n, ok := t.attrNumber[attrKind{a.Key, a.Type}]
		if !ok {
			return fmt.Errorf("no input has the attribute %q of type %s", a.Key, a.Type)
		}
		s.attrs = append(s.attrs, n)
	}
	for i := range uint32(set.NumShapes()) {
		attrs := set.Shape(i).Attrs
		s.at, s.out = append(s.at, uint32(len(s.list))), append(s.out, 0)
		s.list = binary.AppendUvarint(s.list, uint64(len(attrs)))
		for _, a := range attrs {
			s.list = binary.AppendUvarint(s.list, uint64(a.Attr)<<1)
		}
	}
	return nil
}

// put adds the values of a row of a Set to the columns of the page.
func (w *attrMover) put(row int, set *columns.Set, r *columns.Row) {
	t, attrs := w.m.t, set.Shape(r.Shape).Attrs
	w.value = w.value[:0]
	t.entries = w.p.g.in.shapes.read(t.entries[:0], int(r.Shape), t)
	for k, e := range t.entries {
		a := &t.attrs[e>>1]
		bits, val := set.Attr(attrs[k].Attr).Value(set.SlotsOf(r), attrs[k].Slot)
		if e&1 != 0 && a.column >= 0 {
			w.made(int(a.column)).Put(row, bits, val)
		} else {
			w.value = index.AppendRestValue(w.value, a.typ, bits, val)
		}
	}
	events, links, rest, message := columns.SplitExtra(set.ExtraOf(r))
	f := &t.fixed
	for c, val := range map[int][]byte{f.Rest: w.value, f.Events: events, f.Links: links, f.SpanRest: rest, f.StatusMessage: message} {
		if len(val) > 0 {
			w.made(c).Put(row, 0, val)
		}
	}
}
