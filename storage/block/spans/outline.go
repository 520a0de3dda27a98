package spans

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/trace"
)

// CompleteOutlines adds what only the columns have to the outlines of some traces: span IDs, the parent IDs of
// orphans unless they are known, and the start times of the rows in roots, which may be nil.
func CompleteOutlines(ctx context.Context, b *load.Block, x *index.Index, firstRow, ordinals, roots []uint32, out []storage.Outline, known bool) error {
	c, err := x.Fixed()
	if err != nil {
		return b.IndexError(err)
	}
	var pieces []rowRange
	for k, n := range ordinals {
		first, end := firstRow[n], firstRow[n+1]
		o := &out[k]
		o.IDs = make([]trace.SpanID, end-first)
		root := index.NoRow
		if roots != nil {
			root = roots[k]
		}
		for row := first; row < end; {
			g := x.GroupOf(row)
			if g == len(x.RowGroups) {
				return b.IndexError(object.Corruptf("no row %d", row))
			}
			to := min(end, x.RowGroups[g].FirstRow+x.RowGroups[g].Rows)
			pieces = append(pieces, rowRange{of: o, first: first, group: g, from: row, to: to, root: root, wantParents: o.Orphans > 0 && !known})
			row = to
		}
	}
	slices.SortFunc(pieces, func(a, b rowRange) int { return cmp.Compare(a.from, b.from) })
	var g errgroup.Group
	g.SetLimit(load.RowGroups(ctx))
	for rest := pieces; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].group == rest[0].group {
			n++
		}
		some := rest[:n]
		rest = rest[n:]
		g.Go(func() error { return outline(ctx, b, x, &c, some) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i := range pieces {
		pieces[i].of.Parents = append(pieces[i].of.Parents, pieces[i].parents...)
	}
	return nil
}

// rowRange is the piece of a fragment that lies in one row group: the rows [from, to).
type rowRange struct {
	of          *storage.Outline
	first       uint32 // first row of the fragment
	group       int
	from, to    uint32
	root        uint32 // row whose start is wanted, or NoRow
	wantParents bool   // parents of orphans are wanted
	parents     []trace.SpanID
}

// columns appends the columns that the piece needs from the page that holds its rows [from, to).
func (p *rowRange) columns(dst []int, c *index.FixedColumns, from, to uint32) []int {
	dst = append(dst, c.SpanID)
	if p.wantParents {
		dst = append(dst, c.ParentSpanID)
	}
	if p.root >= from && p.root < to {
		dst = append(dst, c.Start)
	}
	return dst
}

// outline reads the pieces, which all lie in one row group, and adds them to their outlines.
func outline(ctx context.Context, b *load.Block, x *index.Index, c *index.FixedColumns, pieces []rowRange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r := b.Group(x, pieces[0].group, 0)
	defer r.Release()
	f := traceReaders.Get().(*traceReader)
	defer traceReaders.Put(f)
	f.grow(x)
	var pages []page.Place
	err := eachPage(r, pieces, func(p *rowRange, i int, from, to uint32) error {
		f.want = p.columns(f.want[:0], c, from, to)
		pages = r.Missing(pages, f.want, i)
		return nil
	})
	if err == nil {
		err = r.Fetch(ctx, pages)
	}
	if err != nil {
		return err
	}
	page := -1
	return eachPage(r, pieces, func(p *rowRange, i int, from, to uint32) error {
		if i != page {
			clear(f.loaded)
			page = i
		}
		f.want = p.columns(f.want[:0], c, from, to)
		for _, col := range f.want {
			if _, err := f.load(ctx, r, col, i); err != nil {
				return err
			}
		}
		first := r.Group.Pages[i].FirstRow
		for row := from; row < to; row++ {
			id := f.cols[c.SpanID].BytesOf(int(row - first))
			if id == nil {
				return r.ColumnError(c.SpanID, object.Corruptf("row %d: no span ID", row))
			}
			p.of.IDs[row-p.first] = trace.SpanID(id)
			if !p.wantParents {
				continue
			}
			if own := f.cols[c.ParentSpanID].BytesOf(int(row - first)); own != nil && trace.SpanID(own) != (trace.SpanID{}) {
				p.parents = append(p.parents, trace.SpanID(own))
			}
		}
		if p.root >= from && p.root < to {
			p.of.RootStart = f.cols[c.Start].NumberOf(int(p.root - first))
		}
		return nil
	})
}

// eachPage calls visit for each page of each piece, with the piece's rows in that page. The pieces must be
// sorted by row, so the pages are visited in order.
func eachPage(r *load.RowGroupReader, pieces []rowRange, visit func(p *rowRange, page int, from, to uint32) error) error {
	pages := r.Group.Pages
	for k := range pieces {
		p := &pieces[k]
		i := sort.Search(len(pages), func(i int) bool { return pages[i].FirstRow+pages[i].Rows > p.from })
		for row := p.from; row < p.to; i++ {
			if i == len(pages) {
				return r.Block.IndexError(object.Corruptf("no page for row %d", row))
			}
			to := min(p.to, pages[i].FirstRow+pages[i].Rows)
			if err := visit(p, i, row, to); err != nil {
				return err
			}
			row = to
		}
	}
	return nil
}
