package merge

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

// A merge redacts attributes as it decodes a page, so the rest of the merge sees inputs that never had them.
// Everything in an output is built from the rows that it gets: tables, dictionaries, filters, rollups and
// JSON. No trace of a value is therefore left.

// redactor removes redacted attributes from the pages of the inputs.
type redactor struct {
	rules redaction.List
	t     *mergedTables
	// These map an entry of a table to the entry without the attribute of a rule.
	resources, scopes map[tableEntry]uint32
	shapes            map[*inputBlock]map[tableEntry]uint32
}

type tableEntry struct {
	rule   int
	number uint32
}

// redactedPage says what the rules remove from a page.
type redactedPage struct {
	selected []storage.Bitmap // by rule: the rows
	any      storage.Bitmap   // the rows that some rule selects
	shapes   []uint32         // by row, as stored; nil if no row loses an attribute of its span
}

// newRedactor returns nil if there are no rules.
func newRedactor(rules redaction.List, t *mergedTables) *redactor {
	if len(rules) == 0 {
		return nil
	}
	return &redactor{rules, t, map[tableEntry]uint32{}, map[tableEntry]uint32{}, map[*inputBlock]map[tableEntry]uint32{}}
}

// rows finds the selected rows of a page that was just loaded, and gives them their new resources, scopes
// and shapes.
func (x *redactor) rows(ctx context.Context, p *inputPage, rows []spanRow) error {
	ids, first := make([]trace.ID, len(p.traces)), make([]uint32, 1+len(p.traces))
	for i, t := range p.traces {
		ids[i], first[i+1] = t.key.id(), uint32(t.end)
	}
	times, starts := storage.Times{MinStart: ^uint64(0)}, make([]int64, len(rows))
	for i := range rows {
		times.MinStart, times.MaxStart, starts[i] = min(times.MinStart, rows[i].start), max(times.MaxStart, rows[i].start), int64(rows[i].start)
	}
	r := &redactedPage{any: storage.NewBitmap(len(rows))}
	for n := range x.rules {
		selected, err := x.rules[n].Rows(ctx, ids, first, times, func() ([]int64, error) { return starts, nil })
		if err != nil {
			return fmt.Errorf("select the spans that lose %s: %w", x.rules[n].Attribute, err)
		}
		r.selected = append(r.selected, selected)
		for i := range selected.Each {
			r.any.Set(i)
			row, shape := &rows[i], x.shape(n, p.g.in, rows[i].shape)
			if shape != row.shape && r.shapes == nil {
				r.shapes = make([]uint32, len(rows))
				for k := range rows {
					r.shapes[k] = rows[k].shape
				}
			}
			row.resource, row.scope, row.shape = x.resource(n, row.resource), x.scope(n, row.scope), shape
		}
	}
	if p.redacted = nil; r.any.Any() {
		p.redacted = r
	}
	return nil
}

// mayChange reports whether a rule may select a row of the trace at which a cursor is. Two spans of such a
// trace may have become duplicates, so it is joined even if only one input has it.
func (x *redactor) mayChange(c *cursor) bool {
	if x == nil {
		return false
	}
	end := c.page.traces[c.trace].end
	return end == c.page.n || c.page.redacted != nil && c.page.redacted.any.CountRange(c.row, end) > 0
}

func (x *redactor) resource(rule int, n uint32) uint32 {
	to, ok := x.resources[tableEntry{rule, n}]
	if !ok {
		r := x.t.resources[n]
		r.Raw = x.rules[rule].FromResource(r.Raw)
		to = x.t.addResource(r)
		x.resources[tableEntry{rule, n}] = to
	}
	return to
}

func (x *redactor) scope(rule int, n uint32) uint32 {
	to, ok := x.scopes[tableEntry{rule, n}]
	if !ok {
		to = x.t.addScope(x.rules[rule].FromScope(x.t.scopes[n]))
		x.scopes[tableEntry{rule, n}] = to
	}
	return to
}

// shape adds a shape to those of the input if shape n has the attribute.
func (x *redactor) shape(rule int, in *inputBlock, n uint32) uint32 {
	if x.shapes[in] == nil {
		x.shapes[in], in.shapes.list = map[tableEntry]uint32{}, slices.Clip(in.shapes.list)
	}
	to, ok := x.shapes[in][tableEntry{rule, n}]
	if ok {
		return to
	}
	s := &in.shapes
	p := index.Parser{B: s.list[s.at[n]:]} // it was validated when the input was opened
	all, left, kept := p.Uvarint(), uint64(0), []byte(nil)
	for range all {
		if v := p.Uvarint(); !x.rules[rule].Is(spanField(x.t.attrs[s.attrs[v>>1]].key)) {
			left, kept = left+1, binary.AppendUvarint(kept, v)
		}
	}
	if to = n; left < all {
		to = uint32(len(s.at))
		s.at, s.out, in.moved = append(s.at, uint32(len(s.list))), append(s.out, 0), append(in.moved, in.moved[n])
		s.list = append(binary.AppendUvarint(s.list, left), kept...)
	}
	x.shapes[in][tableEntry{rule, n}] = to
	return to
}

func spanField(key string) storage.Field { return storage.Field{Of: storage.OfSpan, Key: key} }

// loses reports whether a row loses the attribute of its span with a key.
func (x *redactor) loses(p *inputPage, row int, key string) bool {
	for n, selected := range p.redacted.selected {
		if selected.Has(row) && x.rules[n].Is(spanField(key)) {
			return true
		}
	}
	return false
}

// redact returns v without the redacted attributes. v is column col of the input, decoded as column c of the
// outputs. The page must be loaded before any column with attributes is decoded.
func (m *pagePool) redact(p *inputPage, c, col int, v *pageColumn) (*pageColumn, error) {
	x, in := m.redactor, p.g.in
	if p.redacted == nil || v.N == 0 {
		return v, nil
	}
	info := &in.x.Columns[col]
	switch {
	case info.Attr && p.redacted.shapes != nil && x.rules.Covers(spanField(info.Key)):
	case col == in.fixed.Rest && p.redacted.shapes != nil:
	case col == in.fixed.Events || col == in.fixed.Links || col == in.fixed.SpanRest:
	default:
		return v, nil
	}
	defer m.release(c, v)
	out := m.acquire(c, info.Physical, nil)
	out.AppendNulls(p.n)
	var rest []byte
	for row := range p.n {
		at, ok := v.at(row)
		switch {
		case !ok || info.Attr && x.loses(p, row, info.Key):
		case info.Attr && !info.Type.HasDict():
			out.Put(row, v.Number(at), nil)
		case info.Attr || !p.redacted.any.Has(row):
			out.Put(row, 0, v.Bytes(at))
		case col == in.fixed.Rest:
			if rest, ok = x.appendRest(rest[:0], p, row, v.Bytes(at)); !ok {
				return nil, p.g.columnError(col, fmt.Errorf("page %d: row %d: %w", p.number, row, object.Corruptf("values do not fit their shape")))
			}
			if len(rest) > 0 {
				out.Put(row, 0, rest)
			}
		default:
			if fields := x.spanFields(p, row, v.Bytes(at)); len(fields) > 0 {
				out.Put(row, 0, fields)
			}
		}
	}
	out.Seal()
	return out, nil
}

// appendRest appends the values of attrs_rest that a row keeps.
func (x *redactor) appendRest(dst []byte, p *inputPage, row int, rest []byte) (_ []byte, ok bool) {
	in := p.g.in
	var space [32]uint32 // the scratch of the tables may be in use: columns are decoded while shapes are read
	for _, e := range in.shapes.read(space[:0], int(p.redacted.shapes[row]), x.t) {
		if e&1 != 0 && in.promoted[e>>1] >= 0 {
			continue
		}
		a, value := &x.t.attrs[e>>1], rest
		if _, _, rest, ok = index.NextRestValue(rest, a.typ); !ok {
			return nil, false
		}
		if !x.loses(p, row, a.key) {
			dst = append(dst, value[:len(value)-len(rest)]...)
		}
	}
	return dst, true
}

// spanFields redacts some fields of a row's span in OTLP: its events, its links or span_rest.
func (x *redactor) spanFields(p *inputPage, row int, fields []byte) []byte {
	for n, selected := range p.redacted.selected {
		if selected.Has(row) {
			fields = x.rules[n].FromSpan(fields)
		}
	}
	return fields
}
