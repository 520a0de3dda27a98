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

// Prefetch implements storage.Prefetcher. Nearby columns share a request, as in RowGroupReader.Bytes.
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
	b.b.startPrefetch(ctx, a, object.Data, all)
}

// UsePrefetched implements storage.PrefetchUser.
func (b *batch) UsePrefetched() (done func()) {
	if b.b.Local() {
		return func() {}
	}
	last := b.groups[len(b.groups)-1].group
	return b.b.prefetched.use(span{from: b.groups[0].group.Offset, to: last.Offset + last.Bytes})
}

// missingColumns returns the byte ranges of the fields' columns that are neither in memory nor on the
// local disk.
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
		return g.block.prefetched.find(object.Data, s.from, s.to) != nil
	})
}

// wholeIndex is the size of the largest index that is read whole with one request, about the index of a
// million spans. A larger index is mostly trace table, which is read on demand.
const wholeIndex = 2 << 20

// prefetchIndex prefetches a small index. It skips a block that was read before, because little or none of
// its index is then missing from memory.
func (b *Block) prefetchIndex(ctx context.Context) {
	a := readaheadOf(ctx)
	if key := b.key(partIndex, 0, 0); a == nil || b.Local() || b.cache.has(&key) || b.indexPrefetched.Swap(true) {
		return
	}
	o, _ := b.meta.Object(object.Index)
	all := span{0, o.Size, int64(o.Size)}
	if h := b.indexHeader.Load(); h != nil {
		if filter := valuesSection(h); filter != nil { // it is large, and at the end
			all = span{0, filter.Offset, wantedOf(scannedSections(h))}
		}
	}
	if all.to <= wholeIndex && a.reserveIndex(ctx, b, int64(all.to)) {
		b.startPrefetch(ctx, a, object.Index, []span{all})
	}
}

// scannedSections returns the byte ranges of the sections that a column scan needs.
func scannedSections(h *index.Header) (out []span) {
	want := SearchSections | 1<<index.SectionTraceIDs | 1<<index.SectionTraces
	for i := range h.Sections {
		if s := &h.Sections[i]; want.Has(s.ID) && s.Length > 0 {
			out = append(out, span{s.Offset, s.Offset + s.Length, int64(s.Length)})
		}
	}
	return out
}
