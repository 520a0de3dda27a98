package read

import (
	"bytes"
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/memory"
)

// lookupGroup is what look-ups keep of a row group: its pages, unless they are in a local
// file, and its row-group index.
type lookupGroup struct {
	pages      []byte
	groupIndex *index.RowGroupIndex
}

// maxAhead is how many bytes of several row groups are read with one request.
const maxAhead = 64 << 20

// affordable returns the row groups behind the first one that are read with it: those that one request and
// the memory of a query have room for. It charges for them.
func (b *Block) affordable(account *memory.Account, groups []bloom.RowGroupPlace, ahead *ByteRange) []bloom.RowGroupPlace {
	first := &groups[0]
	if b.Local() || ahead.has(first.Offset, first.End()) || b.cache.has(new(b.key(partRowGroup, first.Number, 0))) {
		return nil
	}
	account.Release(int64(len(ahead.Data)))
	*ahead = ByteRange{}
	for n := len(groups); n > 1; n-- {
		if bytes := groups[n-1].End() - first.Offset; bytes <= maxAhead && account.HasRoom(4*int64(bytes)) && account.Try(int64(bytes)) {
			return groups[1:n]
		}
	}
	return nil
}

// lookUp returns a reader of a row group for one trace, and its row-group index. Where requests
// cost time the row group is read whole, with its row-group index. The row groups of next, which
// follow it and will be read next, come with the same request, and wait in ahead.
func (b *Block) lookUp(ctx context.Context, g *bloom.RowGroupPlace, next []bloom.RowGroupPlace, ahead *ByteRange) (*RowGroupReader, *index.RowGroupIndex, error) {
	if b.Local() && g.Index != nil {
		return b.Group(&g.Index.Index, 0, g.Number), g.Index, nil
	}
	key, coming := b.key(partRowGroup, g.Number, 0), memory.NewMeter(ctx)
	defer coming.Release()
	if !b.Local() && !b.cache.has(&key) { // many requests may be answered at once, before load charges for any
		if err := coming.Reach(int(g.End() - g.Offset)); err != nil {
			return nil, nil, err
		}
	}
	l, err := load(ctx, b.cache, key, func() (*lookupGroup, int64, error) {
		defer coming.Release()
		from, end := g.Offset, g.End()
		if b.Local() {
			from = g.Offset + g.Bytes
		}
		data, err := b.readAhead(ctx, from, end, next, ahead)
		if err != nil {
			return nil, 0, err
		}
		l := &lookupGroup{groupIndex: g.Index}
		if !b.Local() {
			l.pages, data = data[:g.Bytes:g.Bytes], data[g.Bytes:]
		}
		if l.groupIndex == nil {
			if l.groupIndex, err = index.OpenRowGroupIndex(data); err == nil && l.groupIndex.Index.RowGroups[0].Offset != g.Offset {
				err = object.Corruptf("row-group index of one at %d, which is at %d", l.groupIndex.Index.RowGroups[0].Offset, g.Offset)
			}
		}
		if err != nil {
			return nil, 0, err
		}
		return l, int64(end-from) + l.groupIndex.Cost(), nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("open block %s: %s: row group %d: %w", b.id, object.Data, g.Number, err)
	}
	r := b.Group(&l.groupIndex.Index, 0, g.Number)
	if l.pages != nil {
		r.ranges = []ByteRange{{g.Offset, l.pages}}
	}
	return r, l.groupIndex, nil
}

// readAhead returns bytes [from, end) of data.parquet, from what was read ahead if they are
// there.
func (b *Block) readAhead(ctx context.Context, from, end uint64, next []bloom.RowGroupPlace, ahead *ByteRange) ([]byte, error) {
	if !ahead.has(from, end) {
		all := end
		if len(next) > 0 {
			all = next[len(next)-1].End()
		}
		data, err := b.Read(ctx, object.Data, from, all-from)
		if err != nil || all == end {
			return data, err
		}
		*ahead = ByteRange{from, data}
	}
	// A copy, so that the cache keeps no more than what it counts.
	return bytes.Clone(ahead.Data[from-ahead.Off:][:end-from]), nil
}

// has reports whether bytes [from, end) are in the range.
func (r *ByteRange) has(from, end uint64) bool {
	return r.Off <= from && end <= r.Off+uint64(len(r.Data))
}
