package merge

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// emit encodes a row of a page. The result is valid until e is used again.
func (m *merger) emit(ctx context.Context, e *columns.Emitter, p *inputPage, row int, id trace.ID, parent trace.SpanID) (trace.Encoded, error) {
	m.pin(p)
	defer m.unpin(p)
	if err := m.pages.load(ctx, p); err != nil {
		return trace.Encoded{}, err
	}
	s := spanReader{m: m, ctx: ctx, p: p, row: row}
	f, t, r, ops := &m.tables.fixed, m.tables, &p.rows[row], m.pages.ops
	span := columns.Fixed{TraceID: id, SpanID: r.id, Parent: parent, Name: ops.names.values[ops.name[r.op]], Kind: ops.kind[r.op],
		Start: r.start, End: r.start + r.duration, Flags: r.flags, Status: r.status, StatusMessage: s.bytes(f.StatusMessage)}
	rest := s.bytes(f.Rest)
	if s.err != nil {
		return trace.Encoded{}, s.err
	}
	e.Reset(nil)
	e.Begin(0, 0, nil, nil, &span)
	for _, n := range p.g.in.shapes.read(nil, int(r.shape), t) {
		a := &t.attrs[n>>1]
		var bits uint64
		var val []byte
		switch {
		case n&1 != 0 && a.column >= 0 && a.typ.HasDict():
			val = s.bytes(int(a.column))
		case n&1 != 0 && a.column >= 0:
			bits = s.number(int(a.column))
		default:
			var ok bool
			if bits, val, rest, ok = index.NextRestValue(rest, a.typ); !ok {
				return trace.Encoded{}, p.g.columnError(p.g.in.fixed.Rest, fmt.Errorf("page %d: row %d: %w", p.number, row, object.Corruptf("values do not fit their shape")))
			}
		}
		e.Attr(a.key, a.typ, bits, val)
	}
	e.Raw(s.bytes(f.SpanRest))
	e.Raw(s.bytes(f.Events))
	e.Raw(s.bytes(f.Links))
	if s.err != nil {
		return trace.Encoded{}, s.err
	}
	return trace.Encoded{Resource: t.resources[r.resource].Raw, Scope: t.scopes[r.scope], Span: e.Span()}, nil
}

// spanReader reads the columns of one row. After an error all values are zero.
type spanReader struct {
	m   *merger
	ctx context.Context
	p   *inputPage
	row int
	err error
}

func (s *spanReader) column(c int) (v *pageColumn, at int, ok bool) {
	if s.err == nil {
		if v, s.err = s.m.pages.column(s.ctx, s.p, c); s.err == nil {
			at, ok = v.at(s.row)
			return v, at, ok
		}
	}
	return nil, 0, false
}

func (s *spanReader) bytes(c int) []byte {
	if v, at, ok := s.column(c); ok {
		return v.Bytes(at)
	}
	return nil
}

func (s *spanReader) number(c int) uint64 {
	if v, at, ok := s.column(c); ok {
		return v.Number(at)
	}
	return 0
}
