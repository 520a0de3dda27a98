package load

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// RowGroupReader reads columns of one row group for one query, with as few
// requests as it can. Not for concurrent use.
type RowGroupReader struct {
	Block  *Block
	Index  *index.Index
	Number int // in the block
	Group  *index.RowGroup
	Want   []int // columns that the query may need; nearby ones join a read
	ranges []ByteRange

	pooled  object.RangeReader // if not nil, ranges may use pooled buffers; see PooledGroup
	buffers []usedBuffer
}

// Group returns a reader for row group g of x. first is the number in the block of the first row group of
// x.
func (b *Block) Group(x *index.Index, g, first int) *RowGroupReader {
	return &RowGroupReader{Block: b, Index: x, Number: first + g, Group: &x.RowGroups[g]}
}

// GroupError wraps err with the block ID and the row group.
func (r *RowGroupReader) GroupError(err error) error {
	return fmt.Errorf("open block %s: %s: row group %d: %w", r.Block.ID, object.Data, r.Number, err)
}

// ColumnError wraps err with the block ID, the row group and the column.
func (r *RowGroupReader) ColumnError(col int, err error) error {
	return fmt.Errorf("open block %s: %s: row group %d, column %s: %w", r.Block.ID, object.Data, r.Number, r.Index.Columns[col].Name, err)
}

// Bytes returns the bytes of page p of a column. If they were not read yet, it reads the whole column,
// together with nearby columns in want.
func (r *RowGroupReader) Bytes(ctx context.Context, col int, p page.Place) ([]byte, error) {
	if data := r.have(p); data != nil {
		return data, nil
	}
	from, to := r.Group.Chunks[col].Extent()
	gap, onDisk := r.Block.gap, r.Block.onDisk(ctx, from, to)
	if onDisk {
		gap = localGap
	}
	// A prefetched range already includes its neighbours, so do not extend it.
	for grown := r.Block.prefetched.find(object.Data, from, to) == nil; grown; {
		grown = false
		for _, c := range r.Want {
			f, t := r.Group.Chunks[c].Extent()
			if f == t || f >= from && t <= to || f > to+gap || t+gap < from || r.IsCached(c) {
				continue
			}
			if !onDisk || r.OnDisk(ctx, c) && r.Block.onDisk(ctx, min(from, f), max(to, t)) {
				from, to, grown = min(from, f), max(to, t), true
			}
		}
	}
	if err := r.readSpans(ctx, []Span{{From: from, To: to}}); err != nil {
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
	c := &r.Group.Chunks[col]
	if c.Dict.Size == 0 {
		return nil, nil
	}
	return cache.Load(ctx, r.Block.Cache, r.Block.Key(cache.Dict, r.Number, col), func() (*vector.Values, int64, error) {
		d, err := r.decodeDict(ctx, col)
		if err != nil {
			return nil, 0, err
		}
		return d, d.Cost(), nil
	})
}

// UncachedDict is like Dict, but reads only the dictionary's page, and caches it only if it is requested again soon.
func (r *RowGroupReader) UncachedDict(ctx context.Context, col int) (*vector.Values, error) {
	c := &r.Group.Chunks[col]
	if c.Dict.Size == 0 || r.Block.Cached(cache.Dict, r.Number, col) {
		return r.Dict(ctx, col)
	}
	if r.have(c.Dict) == nil {
		if err := r.Fetch(ctx, []page.Place{c.Dict}); err != nil {
			return nil, err
		}
	}
	if r.Block.Cache.RequestedRecently(r.Block.Key(cache.Dict, r.Number, col), nil, dictExpansion*int64(c.Dict.Size)) {
		return r.Dict(ctx, col)
	}
	return r.decodeDict(ctx, col)
}

// dictExpansion is about how many times larger a dictionary is in memory than in its page.
const dictExpansion = 4

func (r *RowGroupReader) decodeDict(ctx context.Context, col int) (d *vector.Values, err error) {
	c := &r.Group.Chunks[col]
	raw, err := r.Bytes(ctx, col, c.Dict)
	if err == nil {
		err = WithSlot(ctx, func() (err error) {
			d, err = vector.DecodeDictionary(raw, c.Dict, r.Index.Columns[col].Physical, int(c.DictValues))
			return err
		})
	}
	if err != nil {
		return nil, r.ColumnError(col, fmt.Errorf("dictionary: %w", err))
	}
	return d, nil
}

// IsCached reports whether a column is in the cache.
func (r *RowGroupReader) IsCached(col int) bool { return r.Block.Cached(cache.Vector, r.Number, col) }

// Vector returns a whole column of the row group.
func (r *RowGroupReader) Vector(ctx context.Context, col int) (*vector.Vector, error) {
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	if v, transient, err := r.transientVector(ctx, col, d); transient {
		return v, err
	}
	return cache.Load(ctx, r.Block.Cache, r.Block.Key(cache.Vector, r.Number, col), func() (*vector.Vector, int64, error) {
		// The size of byte arrays is known only at the end, so they grow in pooled memory.
		spare := VectorPool.Get().(*vector.Vector)
		defer Recycle(spare)
		v := &vector.Vector{Scratch: spare.Scratch, Plain: vector.Values{Data: spare.Plain.Data}}
		if err := r.DecodeVector(ctx, v, col, d, AllPages); err != nil {
			return nil, 0, err
		}
		spare.Scratch = v.Scratch
		if cap(v.Plain.Data) <= maxPooledVector {
			spare.Plain.Data = v.Plain.Data
			v.Plain.Data = append(page.NewBuffer(len(v.Plain.Data)), v.Plain.Data...)
		} else {
			spare.Plain.Data = nil
		}
		v.Shrink()
		return v, v.Cost(), nil
	})
}

// DecodeVector decodes a column with the dictionary d into v. For an optional column it decodes only the
// given pages and fills the others with nulls.
func (r *RowGroupReader) DecodeVector(ctx context.Context, v *vector.Vector, col int, d *vector.Values, pages PageSet) error {
	c, info := &r.Group.Chunks[col], &r.Index.Columns[col]
	v.Reset(info.Physical, d)
	v.Reserve(int(r.Group.Rows), int(r.Group.Rows-min(c.Nulls, r.Group.Rows)), info.Optional)
	if c.Empty(r.Group) {
		v.AppendNulls(int(r.Group.Rows))
		v.Seal()
		return nil
	}
	raw := make([][]byte, 0, 16) // by page; nil: not wanted
	for i := range r.Group.Pages {
		var data []byte
		if !info.Optional || pages.Has(i) {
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
		err := WithSlot(ctx, func() error {
			for bytes := 0; i < len(raw) && bytes < bytesInSlot; i++ {
				rows := int(r.Group.Pages[i].Rows)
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
	c := &r.Group.Chunks[col]
	if i >= len(c.Pages) {
		return nil, r.ColumnError(col, object.Corruptf("page %d: not in the index", i))
	}
	raw, err := r.Bytes(ctx, col, c.Pages[i])
	if err != nil {
		return nil, r.ColumnError(col, fmt.Errorf("page %d: %w", i, err))
	}
	return raw, nil
}

// AppendPage appends page i of a column to v.
func (r *RowGroupReader) AppendPage(ctx context.Context, v *vector.Vector, col, i int) error {
	return r.DecodeWindow(ctx, v, col, i, 0, int(r.Group.Pages[i].Rows))
}

// DecodeWindow decodes the rows [from, to) of page i of a column. v must be empty unless these are all rows.
// See Vector.DecodeWindow.
func (r *RowGroupReader) DecodeWindow(ctx context.Context, v *vector.Vector, col, i, from, to int) error {
	info, c := &r.Index.Columns[col], &r.Group.Chunks[col]
	raw, err := r.pageBytes(ctx, col, i)
	if err != nil {
		return err
	}
	usageOf(ctx).page()
	err = WithSlot(ctx, func() error {
		return v.DecodeWindow(raw, c.Pages[i], info.Optional, int(r.Group.Pages[i].Rows), from, to)
	})
	if err != nil {
		return r.ColumnError(col, fmt.Errorf("page %d: %w", i, err))
	}
	return nil
}

// ReadAll reads the whole row group at once.
func (r *RowGroupReader) ReadAll(ctx context.Context) error {
	r.Release()
	if err := r.readSpan(ctx, Span{From: r.Group.Offset, To: r.Group.Offset + r.Group.Bytes}); err != nil {
		return r.GroupError(err)
	}
	return nil
}

// ReadPages reads page i of the given columns, and their dictionaries unless these are cached. Nearby
// pages share a request.
func (r *RowGroupReader) ReadPages(ctx context.Context, cols []int, i int) error {
	return r.Fetch(ctx, r.Missing(nil, cols, i))
}

// Missing appends the pages that must still be read to decode page i of the given columns.
func (r *RowGroupReader) Missing(pages []page.Place, cols []int, i int) []page.Place {
	for _, col := range cols {
		c := &r.Group.Chunks[col]
		if i >= len(c.Pages) {
			continue // only nulls, or corruption that decoding will report
		}
		if c.Dict.Size > 0 && !r.Block.Cached(cache.Dict, r.Number, col) && r.have(c.Dict) == nil {
			pages = append(pages, c.Dict)
		}
		if r.have(c.Pages[i]) == nil {
			pages = append(pages, c.Pages[i])
		}
	}
	return pages
}

// Fetch reads pages. Nearby pages share a request.
func (r *RowGroupReader) Fetch(ctx context.Context, pages []page.Place) error {
	slices.SortFunc(pages, func(a, b page.Place) int { return cmp.Compare(a.Offset, b.Offset) })
	list := make([]Span, len(pages))
	for i, p := range pages {
		list[i] = Span{From: p.Offset, To: p.Offset + uint64(p.Size)}
	}
	if err := r.readSpans(ctx, r.Block.joined(ctx, list)); err != nil {
		return r.GroupError(err)
	}
	return nil
}
