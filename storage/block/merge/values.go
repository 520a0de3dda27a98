package merge

import (
	"context"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/columns"
)

// blobs gathers the optional byte string columns: attrs_rest, events, links, span_rest and status_message.
func (o *outputWriter) blobs(ctx context.Context) error {
	f, g := &o.m.tables.fixed, &o.group
	for _, b := range []struct {
		to  *indexer.Blobs
		col int
	}{{&g.Rest, f.Rest}, {&g.Events, f.Events}, {&g.Links, f.Links}, {&g.SpanRest, f.SpanRest}, {&g.Messages, f.StatusMessage}} {
		empty, err := o.column(ctx, b.col)
		if err != nil {
			return err
		}
		row := 0
		for i := 0; i < len(o.runs) && !empty; i++ {
			r := &o.runs[i]
			if v := o.cols[r.page.place]; v.N > 0 {
				for k := range r.n {
					if at, ok := v.Index(r.from + k); ok {
						b.to.Add(uint32(row+k), v.Bytes(at))
					}
				}
			}
			row += r.n
		}
	}
	return nil
}

// column collects column c of all input pages of the row group in o.cols. empty reports that it has only
// nulls.
func (o *outputWriter) column(ctx context.Context, c int) (empty bool, err error) {
	o.cols, empty = o.cols[:0], true
	for _, p := range o.pages {
		v, err := o.m.pages.column(ctx, p, c)
		if err != nil {
			return false, err
		}
		o.cols = append(o.cols, v)
		empty = empty && v.N == 0
	}
	return empty, nil
}

// A column's textTable is replaced when it exceeds these limits. Otherwise it would grow without bound if
// values rarely repeat.
const maxTexts, maxTextBytes = 16 << 10, 1 << 20

// gatheredAttribute holds the values of a promoted attribute in one row group.
type gatheredAttribute struct {
	indexer.AttrValues
	group int // see outputWriter.number
}

// attribute returns promoted attribute i of the row group, and gathers it on first use.
func (o *outputWriter) attribute(ctx context.Context, i int) (*indexer.AttrValues, error) {
	a := &o.attrs[i]
	if a.group != o.number {
		if err := o.gather(ctx, &a.AttrValues, o.l.FirstAttribute+i); err != nil {
			return nil, err
		}
		a.group = o.number
	}
	return &a.AttrValues, nil
}

// gather fills a with column c of the row group.
func (o *outputWriter) gather(ctx context.Context, a *indexer.AttrValues, c int) error {
	typ := o.l.Columns[c].Type
	if n := (len(o.group.Rows) + 7) / 8; cap(a.Present) < n+8 {
		a.Present = make(indexer.Presence, n+8, 2*n+8)
	}
	a.Present = a.Present[:(len(o.group.Rows)+7)/8+8] // CopyPresence writes whole words at any byte offset
	clear(a.Present)
	a.Codes, a.Nums = a.Codes[:0], a.Nums[:0]
	var texts *textTable
	if typ.HasDict() {
		texts = o.texts[c]
		switch {
		case texts == nil:
			texts = newTextTable()
		case len(texts.values) > maxTexts || texts.bytes > maxTextBytes:
			texts = texts.successor()
		}
		o.texts[c], a.Dict = texts, texts
	}
	empty, err := o.column(ctx, c)
	if err != nil {
		return err
	}
	row := 0
	for k := 0; k < len(o.runs) && !empty; k++ {
		r := &o.runs[k]
		v := o.cols[r.page.place]
		if v.N > 0 {
			from, n := v.CopyPresence(a.Present, row, r.from, r.n)
			switch {
			case n == 0:
			case texts != nil:
				a.Codes = texts.append(a.Codes, v, from, n)
			case typ == columns.Bool:
				for at := from; at < from+n; at++ {
					a.Codes = append(a.Codes, uint32(v.Number(at)))
				}
			default:
				a.Nums = v.AppendNumbers(grow.Doubling(a.Nums, n), from, n)
			}
		}
		row += r.n
	}
	a.Present = a.Present[:(len(o.group.Rows)+7)/8]
	return nil
}
