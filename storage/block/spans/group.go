package spans

import (
	"bytes"
	"context"
	"fmt"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
)

// lookupGroup is the cache entry of a row group for lookups by ID: its row-group index and, if the block
// is remote, its pages.
type lookupGroup struct {
	pages      []byte
	groupIndex *index.RowGroupIndex
}

// maxPrefetchBytes limits the size of a request that reads several row groups.
const maxPrefetchBytes = 64 << 20

// affordable returns the row groups after the first that can be read in the same request, within
// maxPrefetchBytes and the query's memory budget. It charges the query for them.
func affordable(b *load.Block, account *memory.Account, groups []bloom.RowGroupPlace, prefetched *load.ByteRange) []bloom.RowGroupPlace {
	first := &groups[0]
	if b.Local() || prefetched.Has(first.Offset, first.End()) || b.Cached(cache.RowGroup, first.Number, 0) {
		return nil
	}
	account.Release(int64(len(prefetched.Data)))
	*prefetched = load.ByteRange{}
	for n := len(groups); n > 1; n-- {
		if bytes := groups[n-1].End() - first.Offset; bytes <= maxPrefetchBytes && account.HasRoom(4*int64(bytes)) && account.Try(int64(bytes)) {
			return groups[1:n]
		}
	}
	return nil
}

// lookUp returns a reader and the row-group index of a row group, for lookups by ID. For a
// remote block it reads the whole row group along with its row-group index. The same request prefetches
// the following row groups in next and stores them in prefetched. The caller must release the reader.
func lookUp(ctx context.Context, b *load.Block, g *bloom.RowGroupPlace, next []bloom.RowGroupPlace, prefetched *load.ByteRange) (*load.RowGroupReader, *index.RowGroupIndex, error) {
	if b.Local() && g.Index != nil {
		return b.Group(&g.Index.Index, 0, g.Number).Pooled(), g.Index, nil
	}
	key, coming := b.Key(cache.RowGroup, g.Number, 0), memory.NewMeter(ctx)
	defer coming.Release()
	if !b.Local() && !b.Cache.Has(&key) { // charge first: many responses may arrive before load charges for any
		if err := coming.Reach(int(g.End() - g.Offset)); err != nil {
			return nil, nil, err
		}
	}
	l, err := cache.Load(ctx, b.Cache, key, func() (*lookupGroup, int64, error) {
		defer coming.Release()
		from, end := g.Offset, g.End()
		if b.Local() {
			from = g.Offset + g.Bytes
		}
		data, err := readWithNext(ctx, b, from, end, next, prefetched)
		if err != nil {
			return nil, 0, err
		}
		l := &lookupGroup{groupIndex: g.Index}
		if !b.Local() {
			l.pages, data = data[:g.Bytes:g.Bytes], data[g.Bytes:]
		}
		if l.groupIndex == nil {
			if l.groupIndex, err = index.OpenRowGroupIndex(data); err == nil && l.groupIndex.Index.RowGroups[0].Offset != g.Offset {
				err = object.Corruptf("row-group index gives offset %d, but the row group is at %d", l.groupIndex.Index.RowGroups[0].Offset, g.Offset)
			}
		}
		if err != nil {
			return nil, 0, err
		}
		return l, int64(end-from) + l.groupIndex.Cost(), nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("open block %s: %s: row group %d: %w", b.ID, object.Data, g.Number, err)
	}
	r := b.Group(&l.groupIndex.Index, 0, g.Number)
	if l.pages == nil {
		return r.Pooled(), l.groupIndex, nil
	}
	r.Hold(g.Offset, l.pages)
	return r, l.groupIndex, nil
}

// readWithNext returns bytes [from, end) of data.parquet, from prefetched if possible. Otherwise it reads
// them together with the row groups in next.
func readWithNext(ctx context.Context, b *load.Block, from, end uint64, next []bloom.RowGroupPlace, prefetched *load.ByteRange) ([]byte, error) {
	if !prefetched.Has(from, end) {
		all := end
		if len(next) > 0 {
			all = next[len(next)-1].End()
		}
		data, err := b.Read(ctx, object.Data, from, all-from)
		if err != nil || all == end {
			return data, err
		}
		*prefetched = load.ByteRange{Off: from, Data: data}
	}
	// Copy the bytes, so that the cache entry retains no more memory than its cost.
	return bytes.Clone(prefetched.Data[from-prefetched.Off:][:end-from]), nil
}
