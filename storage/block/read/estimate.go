package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
)

var _ storage.Estimator = (*Part)(nil)

// TableBytes implements storage.Estimator. It takes the sizes from the index header.
func (p *Part) TableBytes(ctx context.Context) (batches, traces int64) {
	b := p.b
	size := func(of cache.Part) int64 {
		if b.Cached(of, 0, 0) {
			return 0
		}
		want := map[cache.Part]index.SectionSet{cache.Index: load.SearchSections, cache.TraceIDs: 1 << index.SectionTraceIDs, cache.Traces: 1 << index.SectionTraces}[of]
		h, err := b.Header(ctx)
		if err != nil {
			return 0 // the actual read will report the error
		}
		n := int64(0)
		for i := range h.Sections {
			if want.Has(h.Sections[i].ID) {
				n += int64(h.Sections[i].Length)
			}
		}
		return n
	}
	if b.LacksHeader() {
		o, _ := b.Meta().Object(object.Index)
		batches = int64(min(o.Size, index.HeaderMax))
	}
	return batches + size(cache.Index), size(cache.TraceIDs) + size(cache.Traces)
}

// OutlineBytes implements storage.Estimator. Among the columns it counts only the span IDs, which make up
// most of the bytes.
func (p *Part) OutlineBytes(ctx context.Context, ordinals []uint32) int64 {
	batches, traces := p.TableBytes(ctx)
	sum := batches + traces
	x, err := p.b.Index(ctx)
	if err != nil {
		return sum
	}
	t, err := p.b.TraceTable(ctx)
	if err != nil {
		return sum
	}
	c, err := x.Fixed()
	if err != nil {
		return sum
	}
	counted := map[uint64]bool{} // offsets of pages
	for _, n := range ordinals {
		if int(n) >= len(t.Table.IDs) {
			continue
		}
		for row, end := t.Table.FirstRow[n], t.Table.FirstRow[n+1]; row < end; {
			g := x.GroupOf(row)
			if g == len(x.RowGroups) {
				break
			}
			rg := &x.RowGroups[g]
			for i, page := range rg.Chunks[c.SpanID].Pages {
				if z := &rg.Pages[i]; z.FirstRow < end && z.FirstRow+z.Rows > row && !counted[page.Offset] {
					counted[page.Offset] = true
					sum += int64(page.Size)
				}
			}
			row = rg.FirstRow + rg.Rows
		}
	}
	return sum
}

// FragmentBytes implements storage.Estimator. Reading a trace costs one row group, or one page of each
// column if the block is local.
func (p *Part) FragmentBytes(ctx context.Context) int64 {
	x, err := p.b.Index(ctx)
	if err != nil || len(x.RowGroups) == 0 {
		return 0
	}
	bytes, pages := uint64(0), 0
	for i := range x.RowGroups {
		bytes, pages = bytes+x.RowGroups[i].Bytes, pages+len(x.RowGroups[i].Pages)
	}
	if p.b.Local() {
		return int64(bytes) / int64(max(pages, 1))
	}
	return int64(bytes) / int64(len(x.RowGroups))
}
