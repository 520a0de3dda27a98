package merge

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// move builds the columns that differ between the input and the outputs: attrs_rest, and the promoted
// attributes that the input stores in attrs_rest. It does nothing if no shape of the row group has a moved
// attribute.
func (m *pagePool) move(ctx context.Context, p *inputPage) error {
	in, any := p.g.in, false
	for _, s := range p.g.rg.Shapes {
		any = any || in.moved[s]
	}
	if !any || p.moved {
		return nil
	}
	p.moved = true
	c := &m.t.fixed
	if err := m.load(ctx, p); err != nil {
		return err
	}
	from, err := m.decode(ctx, p, c.Rest, in.fixed.Rest)
	if err != nil {
		return err
	}
	w := attrMover{m: m, p: p, only: map[int]*pageColumn{}}
	w.rest = w.made(c.Rest)
	for row := range p.rows {
		s, left := p.rows[row].shape, []byte(nil)
		if at, ok := from.at(row); ok {
			left = from.Bytes(at)
		}
		if in.moved[s] {
			if left, err = w.row(ctx, row, s, left); err != nil {
				return err
			}
		}
		if len(left) > 0 {
			w.rest.Put(row, 0, left)
		}
	}
	for _, v := range p.cols {
		if v != nil && v != noValues && v.making {
			v.making = false
			v.Seal()
		}
	}
	m.release(c.Rest, from)
	return nil
}

// attrMover moves the attributes of one page.
type attrMover struct {
	m     *pagePool
	p     *inputPage
	rest  *pageColumn
	only  map[int]*pageColumn // columns that only the input has
	value []byte
}

// made returns column c of the page, and starts building it on first use.
func (w *attrMover) made(c int) *pageColumn {
	if v := w.p.cols[c]; v != nil {
		return v
	}
	v := w.m.acquire(c, w.m.t.cols[c].Physical, nil)
	v.making = true
	v.AppendNulls(w.p.n)
	w.p.cols[c] = v
	return v
}

// row moves the attributes of a row with shape s. It takes the row's attrs_rest in the input and returns
// its attrs_rest for the output.
func (w *attrMover) row(ctx context.Context, row int, s uint32, rest []byte) ([]byte, error) {
	in, t := w.p.g.in, w.m.t
	w.value = w.value[:0]
	t.entries = in.shapes.read(t.entries[:0], int(s), t)
	for _, e := range t.entries {
		a, from, to := &t.attrs[e>>1], -1, -1
		if e&1 != 0 {
			from, to = in.promoted[e>>1], int(a.column)
		}
		var bits uint64
		var val []byte
		if from >= 0 {
			if to >= 0 {
				continue
			}
			v, err := w.column(ctx, from)
			if err != nil {
				return nil, err
			}
			at, ok := v.at(row)
			if !ok {
				return nil, w.p.g.columnError(from, object.Corruptf("page %d: row %d: no value: shape %d has one", w.p.number, row, s))
			}
			if a.typ.HasDict() {
				val = v.Bytes(at)
			} else {
				bits = v.Number(at)
			}
		} else {
			var ok bool
			if bits, val, rest, ok = index.NextRestValue(rest, a.typ); !ok {
				return nil, w.p.g.columnError(in.fixed.Rest, fmt.Errorf("page %d: row %d: %w", w.p.number, row, object.Corruptf("values do not fit shape %d", s)))
			}
		}
		if to >= 0 {
			w.made(to).Put(row, bits, val)
		} else {
			w.value = index.AppendRestValue(w.value, a.typ, bits, val)
		}
	}
	return w.value, nil
}

// column returns a column of the input that the outputs do not have.
func (w *attrMover) column(ctx context.Context, col int) (*pageColumn, error) {
	if v := w.only[col]; v != nil {
		return v, nil
	}
	// The column takes its memory from the free list of attrs_rest and is never returned to it.
	v, err := w.m.decode(ctx, w.p, w.m.t.fixed.Rest, col)
	w.only[col] = v
	return v, err
}
