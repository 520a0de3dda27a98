package read

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

var _ storage.Prefetcher = (*batch)(nil)

// Prefetch implements storage.Prefetcher. Columns near each other come with one request, as
// RowGroupReader.Bytes asks for them.
func (b *batch) Prefetch(ctx context.Context, fields []storage.Field, wait bool, claim func() bool) {
	a := readaheadOf(ctx)
	if a == nil || b.b.Local() {
		return
	}
	var all []span
	for _, g := range b.groups {
		all = append(all, g.missingColumns(ctx, fields)...)
	}
	if len(all) == 0 || !a.reserve(ctx, lengthOf(all), wait) {
		return
	}
	if !claim() {
		a.release(lengthOf(all))
		return
	}
	b.b.askAhead(ctx, a, object.Data, all)
}

// UsePrefetched implements storage.PrefetchUser.
func (b *batch) UsePrefetched() (done func()) {
	if b.b.Local() {
		return func() {}
	}
	last := b.groups[len(b.groups)-1].group
	return b.b.ahead.use(span{from: b.groups[0].group.Offset, to: last.Offset + last.Bytes})
}

// missingColumns returns where the columns of fields lie that are neither in memory nor on the local disk.
func (g *rowGroup) missingColumns(ctx context.Context, fields []storage.Field) []span {
	var list []span
	for _, f := range fields {
		for _, col := range g.columns.columnsOf(g.group, f) {
			from, to := g.group.Chunks[col].Extent()
			if key := g.block.key(partVector, g.number, col); from < to && !g.block.cache.has(&key) && !g.only.has(col) && !g.onDisk(ctx, col) {
				list = append(list, span{from, to, int64(to - from)})
			}
		}
	}
	slices.SortFunc(list, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	return slices.DeleteFunc(joinSpans(slices.Compact(list), g.block.gap), func(s span) bool {
		return g.block.ahead.find(object.Data, s.from, s.to) != nil
	})
}

// wholeIndex is the size of an index up to which all of it is read with one request: that of a
// million spans. Larger ones are mostly trace tables, which are read when they are needed.
const wholeIndex = 2 << 20

// prefetchIndex asks for a small index, unless the block was read before: then it is in memory, or what is
// missing is little.
func (b *Block) prefetchIndex(ctx context.Context) {
	a := readaheadOf(ctx)
	if key := b.key(partIndex, 0, 0); a == nil || b.Local() || b.cache.has(&key) || b.indexAsked.Swap(true) {
		return
	}
	o, _ := b.meta.Object(object.Index)
	if o.Size <= wholeIndex && a.reserveIndex(ctx, b, int64(o.Size)) {
		b.askAhead(ctx, a, object.Index, []span{{0, o.Size, int64(o.Size)}})
	}
}

// scannedSections are those that reading a block by column takes.
func scannedSections(h *index.Header) (out []span) {
	want := SearchSections | 1<<index.SectionTraceIDs | 1<<index.SectionTraces
	for i := range h.Sections {
		if s := &h.Sections[i]; want.Has(s.ID) && s.Length > 0 {
			out = append(out, span{s.Offset, s.Offset + s.Length, int64(s.Length)})
		}
	}
	return out
}
