package merge

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/versions"
)

// Releases up to 0.6.0 wrote a row for each differing copy of a span, and took no parent from a link. A merge gives the
// rows of such an input their parents as it loads them, and joins each of its traces, which merges the copies.

func (in *inputBlock) isAssembledEarlier() bool { return in.b.Meta().Assembly < versions.Assembly }

// linkParents gives the rows of a page that was just loaded the parents that only their links name.
func (m *pagePool) linkParents(ctx context.Context, p *inputPage) error {
	f := &m.t.fixed
	links, err := m.column(ctx, p, f.Links)
	if err != nil || links.N == 0 {
		return err
	}
	rest, err := m.column(ctx, p, f.SpanRest)
	if err != nil {
		return err
	}
	out := m.acquire(f.SpanRest, page.ByteArray, nil)
	out.AppendNulls(p.n)
	t := 0
	for row := range p.n {
		if row == p.traces[t].end {
			t++
		}
		var fields []byte
		if at, ok := rest.at(row); ok {
			fields = slices.Clip(rest.Bytes(at))
		}
		r := &p.rows[row]
		if at, ok := links.at(row); ok && r.parent.IsZero() && !r.parentInOtherPage {
			r.parent, fields = columns.WithLinkedParent(p.traces[t].key.id(), links.Bytes(at), fields)
		}
		if len(fields) > 0 {
			out.Put(row, 0, fields)
		}
	}
	out.Seal()
	m.release(f.SpanRest, rest)
	p.cols[f.SpanRest] = out
	return nil
}
