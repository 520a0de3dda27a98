package load

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
)

// Prefetch reads the ranges of data.parquet that missing returns in the background, as storage.Prefetcher
// describes. It does not call missing for a local block, or without WithReadahead.
func (b *Block) Prefetch(ctx context.Context, missing func() []Span, wait bool, claim func() bool) {
	a := readaheadOf(ctx)
	if a == nil || b.Local() {
		return
	}
	all := missing()
	if len(all) == 0 || !a.reserve(ctx, lengthOf(all), wait) {
		return
	}
	if !claim() {
		a.release(lengthOf(all))
		return
	}
	b.startPrefetch(ctx, a, object.Data, all)
}

// UsePrefetched pins the prefetched ranges within bytes [from, to) of data.parquet. Calling done drops them.
func (b *Block) UsePrefetched(from, to uint64) (done func()) {
	if b.Local() {
		return func() {}
	}
	return b.prefetched.use(Span{From: from, To: to})
}

// NotPrefetched coalesces ranges of data.parquet into requests, and returns those that are not prefetched.
func (b *Block) NotPrefetched(list []Span) []Span {
	slices.SortFunc(list, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	return slices.DeleteFunc(joinSpans(slices.Compact(list), b.gap), func(s Span) bool {
		return b.prefetched.find(object.Data, s.From, s.To) != nil
	})
}

// wholeIndex is the size of the largest index that is read whole with one request, about the index of a
// million spans. A larger index is mostly trace table, which is read on demand.
const wholeIndex = 2 << 20

// PrefetchIndex prefetches a small index. It skips a block that was read before, because little or none of
// its index is then missing from memory.
func (b *Block) PrefetchIndex(ctx context.Context) {
	a := readaheadOf(ctx)
	if a == nil || b.Local() || b.Cached(cache.Index, 0, 0) || b.indexPrefetched.Swap(true) {
		return
	}
	o, _ := b.meta.Object(object.Index)
	all := Span{0, o.Size, int64(o.Size)}
	if h := b.indexHeader.Load(); h != nil {
		if filter := valuesSection(h); filter != nil { // it is large, and at the end
			all = Span{0, filter.Offset, wantedOf(scannedSections(h))}
		}
	}
	if all.To <= wholeIndex && a.reserveIndex(ctx, b, int64(all.To)) {
		b.startPrefetch(ctx, a, object.Index, []Span{all})
	}
}

// scannedSections returns the byte ranges of the sections that a column scan needs.
func scannedSections(h *index.Header) (out []Span) {
	want := SearchSections | 1<<index.SectionTraceIDs | 1<<index.SectionTraces
	for i := range h.Sections {
		if s := &h.Sections[i]; want.Has(s.ID) && s.Length > 0 {
			out = append(out, Span{s.Offset, s.Offset + s.Length, int64(s.Length)})
		}
	}
	return out
}
