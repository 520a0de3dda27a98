package read

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// RowGroupReader reads columns of one row group for one query, with as few
// requests as it can. Not for concurrent use.
type RowGroupReader struct {
	block  *Block
	index  *index.Index
	number int // in the block
	group  *index.RowGroup
	want   []int // columns that the query may need; nearby ones join a read
	ranges []ByteRange

	pooled  object.RangeReader // if not nil, ranges may use pooled buffers; see pooledGroup
	buffers []usedBuffer
}

// Group returns a reader for row group g of x. first is the number in the block of the first row group of
// x.
func (b *Block) Group(x *index.Index, g, first int) *RowGroupReader {
	return &RowGroupReader{block: b, index: x, number: first + g, group: &x.RowGroups[g]}
}

// GroupError wraps err with the block ID and the row group.
func (r *RowGroupReader) GroupError(err error) error {
	return fmt.Errorf("open block %s: %s: row group %d: %w", r.block.id, object.Data, r.number, err)
}

// ColumnError wraps err with the block ID, the row group and the column.
func (r *RowGroupReader) ColumnError(col int, err error) error {
	return fmt.Errorf("open block %s: %s: row group %d, column %s: %w", r.block.id, object.Data, r.number, r.index.Columns[col].Name, err)
}

// Bytes returns the bytes of page p of a column. If they were not read yet, it reads the whole column,
// together with nearby columns in want.
func (r *RowGroupReader) Bytes(ctx context.Context, col int, p page.Place) ([]byte, error) {
	if data := r.have(p); data != nil {
		return data, nil
	}
	from, to := r.group.Chunks[col].Extent()
	gap, onDisk := r.block.gap, r.block.onDisk(ctx, from, to)
	if onDisk {
		gap = localGap
	}
	// A prefetched range already includes its neighbours, so do not extend it.
	for grown := r.block.prefetched.find(object.Data, from, to) == nil; grown; {
		grown = false
		for _, c := range r.want {
			f, t := r.group.Chunks[c].Extent()
			key := r.block.key(partVector, r.number, c)
			if f == t || f >= from && t <= to || f > to+gap || t+gap < from || r.block.cache.has(&key) {
				continue
			}
			if !onDisk || r.onDisk(ctx, c) && r.block.onDisk(ctx, min(from, f), max(to, t)) {
				from, to, grown = min(from, f), max(to, t), true
			}
		}
	}
	if err := r.readSpans(ctx, []span{{from: from, to: to}}); err != nil {
		return nil, err
	}
	data := r.have(p)
	if data == nil {
		return nil, object.Corruptf("page at %d lies outside its column", p.Offset)
	}
	return data, nil
}

func (r *RowGroupReader) have(p page.Place) []byte {
	for i := range r.ranges {
		if data := r.ranges[i].Page(p); data != nil {
			return data
		}
	}
	return nil
}

// Dict returns the dictionary of a column, nil if it has none.
func (r *RowGroupReader) Dict(ctx context.Context, col int) (*vector.Values, error) {
	c := &r.group.Chunks[col]
	if c.Dict.Size == 0 {
		return nil, nil
	}
	return load(ctx, r.block.cache, r.block.key(partDict, r.number, col), func() (*vector.Values, int64, error) {
		raw, err := r.Bytes(ctx, col, c.Dict)
		var d *vector.Values
		if err == nil {
			err = withSlot(ctx, func() (err error) {
				d, err = vector.DecodeDictionary(raw, c.Dict, r.index.Columns[col].Physical, int(c.DictValues))
				return err
			})
		}
		if err != nil {
			return nil, 0, r.ColumnError(col, fmt.Errorf("dictionary: %w", err))
		}
		return d, d.Cost(), nil
	})
}

// Vector returns a whole column of the row group.
func (r *RowGroupReader) Vector(ctx context.Context, col int) (*vector.Vector, error) {
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	if v, transient, err := r.transientVector(ctx, col, d); transient {
		return v, err
	}
	return load(ctx, r.block.cache, r.block.key(partVector, r.number, col), func() (*vector.Vector, int64, error) {
		v := new(vector.Vector)
		if err := r.decodeVector(ctx, v, col, d, allPages); err != nil {
			return nil, 0, err
		}
		v.Shrink()
		return v, v.Cost(), nil
	})
}

// decodeVector decodes a column with the dictionary d into v. For an optional column it decodes only the
// given pages and fills the others with nulls.
func (r *RowGroupReader) decodeVector(ctx context.Context, v *vector.Vector, col int, d *vector.Values, pages pageSet) error {
	c, info := &r.group.Chunks[col], &r.index.Columns[col]
	v.Reset(info.Physical, d)
	v.Reserve(int(r.group.Rows), int(r.group.Rows-min(c.Nulls, r.group.Rows)), info.Optional)
	if c.Empty(r.group) {
		v.AppendNulls(int(r.group.Rows))
		v.Seal()
		return nil
	}
	raw := make([][]byte, 0, 16) // by page; nil: not wanted
	for i := range r.group.Pages {
		var data []byte
		if !info.Optional || pages.has(i) {
			var err error
			if data, err = r.pageBytes(ctx, col, i); err != nil {
				return err
			}
		}
		raw = append(raw, data)
	}
	// Decode several pages per compute slot. If each page waited for its own slot, other batches would run
	// in between and evict the CPU caches.
	for i := 0; i < len(raw); {
		err := withSlot(ctx, func() error {
			for bytes := 0; i < len(raw) && bytes < bytesInSlot; i++ {
				rows := int(r.group.Pages[i].Rows)
				if raw[i] == nil {
					v.AppendNulls(rows)
				} else if err := v.AppendPage(raw[i], c.Pages[i], info.Optional, rows); err != nil {
					return err
				}
				bytes += len(raw[i]) + rows
			}
			return nil
		})
		if err != nil {
			return r.ColumnError(col, fmt.Errorf("page %d: %w", i, err))
		}
	}
	v.Seal()
	return nil
}

// bytesInSlot is roughly how many bytes are decoded in one compute slot. Each row counts as one more byte.
const bytesInSlot = 256 << 10

// pageBytes returns page i of a column as it is stored.
func (r *RowGroupReader) pageBytes(ctx context.Context, col, i int) ([]byte, error) {
	c := &r.group.Chunks[col]
	if i >= len(c.Pages) {
		return nil, r.ColumnError(col, object.Corruptf("page %d: not in the index", i))
	}
	raw, err := r.Bytes(ctx, col, c.Pages[i])
	if err != nil {
		return nil, r.ColumnError(col, fmt.Errorf("page %d: %w", i, err))
	}
	return raw, nil
}

// appendPage appends page i of a column to v.
func (r *RowGroupReader) appendPage(ctx context.Context, v *vector.Vector, col, i int) error {
	info, c := &r.index.Columns[col], &r.group.Chunks[col]
	raw, err := r.pageBytes(ctx, col, i)
	if err != nil {
		return err
	}
	err = withSlot(ctx, func() error {
		return v.AppendPage(raw, c.Pages[i], info.Optional, int(r.group.Pages[i].Rows))
	})
	if err != nil {
		return r.ColumnError(col, fmt.Errorf("page %d: %w", i, err))
	}
	return nil
}

// ReadAll reads the whole row group at once.
func (r *RowGroupReader) ReadAll(ctx context.Context) error {
	r.release()
	if err := r.readSpan(ctx, span{from: r.group.Offset, to: r.group.Offset + r.group.Bytes}); err != nil {
		return r.GroupError(err)
	}
	return nil
}

// readPages reads page i of the given columns, and their dictionaries unless these are cached. Nearby
// pages share a request.
func (r *RowGroupReader) readPages(ctx context.Context, cols []int, i int) error {
	return r.fetch(ctx, r.missing(nil, cols, i))
}

// missing appends the pages that must still be read to decode page i of the given columns.
func (r *RowGroupReader) missing(pages []page.Place, cols []int, i int) []page.Place {
	for _, col := range cols {
		c := &r.group.Chunks[col]
		if i >= len(c.Pages) {
			continue // only nulls, or corruption that decoding will report
		}
		key := r.block.key(partDict, r.number, col)
		if c.Dict.Size > 0 && !r.block.cache.has(&key) && r.have(c.Dict) == nil {
			pages = append(pages, c.Dict)
		}
		if r.have(c.Pages[i]) == nil {
			pages = append(pages, c.Pages[i])
		}
	}
	return pages
}

// fetch reads pages. Nearby pages share a request.
func (r *RowGroupReader) fetch(ctx context.Context, pages []page.Place) error {
	slices.SortFunc(pages, func(a, b page.Place) int { return cmp.Compare(a.Offset, b.Offset) })
	list := make([]span, len(pages))
	for i, p := range pages {
		list[i] = span{from: p.Offset, to: p.Offset + uint64(p.Size)}
	}
	if err := r.readSpans(ctx, r.block.joined(ctx, list)); err != nil {
		return r.GroupError(err)
	}
	return nil
}
