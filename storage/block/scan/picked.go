package scan

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// rowRun is the rows [from, to).
type rowRun struct{ from, to uint32 }

// pickedRows is a subset of the rows of a row group, with the columns read for it so far. Only pages that
// contain these rows are decoded, one at a time into the same buffer unless they are to be cached.
type pickedRows struct {
	ranges []rowRun // ascending, and not empty
	rows   int
	cached bool

	reading load.ReadLock
	mu      sync.Mutex             // writing to vectors requires both reading and mu
	vectors map[int]*vector.Vector // by column
}

func newPickedRows() *pickedRows {
	return &pickedRows{reading: load.NewReadLock(), vectors: map[int]*vector.Vector{}}
}

// column returns a column of r's row group. It also reads the columns in with.
func (p *pickedRows) column(ctx context.Context, r *load.RowGroupReader, col int, with ...int) (*vector.Vector, error) {
	if err := p.reading.Lock(ctx); err != nil {
		return nil, err
	}
	defer p.reading.Unlock()
	if v := p.vectors[col]; v != nil {
		return v, nil
	}
	r = r.Block.PooledGroup(r.Index, r.Number) // the raw bytes are not retained
	defer r.Release()
	for _, c := range append([]int{col}, with...) {
		if p.vectors[c] == nil && !slices.Contains(r.Want, c) {
			r.Want = append(r.Want, c)
		}
	}
	if err := r.Fetch(ctx, p.missing(ctx, r)); err != nil {
		return nil, err
	}
	for _, c := range r.Want {
		v, err := p.decode(ctx, r, c)
		if err == nil {
			err = memory.Of(ctx).Charge(v.Cost())
		}
		if err != nil {
			return nil, err
		}
		p.mu.Lock()
		p.vectors[c] = v
		p.mu.Unlock()
	}
	return p.vectors[col], nil
}

// has reports whether a column was read. It returns false if p is nil.
func (p *pickedRows) has(col int) bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.vectors[col] != nil
}

// pages calls yield for each page that contains picked rows. The rows are relative to the start of the
// page and are valid until yield returns.
func (p *pickedRows) pages(r *load.RowGroupReader, yield func(i int, rows []rowRun) error) error {
	var in []rowRun
	first, rest := uint32(0), p.ranges
	for i := range r.Group.Pages {
		end := first + r.Group.Pages[i].Rows
		for in = in[:0]; len(rest) > 0 && rest[0].from < end; rest = rest[1:] {
			in = append(in, rowRun{max(rest[0].from, first) - first, min(rest[0].to, end) - first})
			if rest[0].to > end {
				break
			}
		}
		if first = end; len(in) > 0 {
			if err := yield(i, in); err != nil {
				return err
			}
		}
	}
	return nil
}

// missing returns the pages of r.Want that must be read from the local disk. Remote columns are left out,
// because they are prefetched or read whole with one request.
func (p *pickedRows) missing(ctx context.Context, r *load.RowGroupReader) (list []page.Place) {
	cols := slices.DeleteFunc(slices.Clone(r.Want), func(col int) bool {
		return r.IsCached(col) || !r.OnDisk(ctx, col)
	})
	_ = p.pages(r, func(i int, _ []rowRun) error {
		for k, col := range cols {
			if !p.cached || !r.Block.Cached(cache.Vector, r.Number, pageKey(r, col, i)) {
				list = r.Missing(list, cols[k:k+1], i)
			}
		}
		return nil
	})
	return list
}

func (p *pickedRows) decode(ctx context.Context, r *load.RowGroupReader, col int) (*vector.Vector, error) {
	out, physical := new(vector.Vector), r.Index.Columns[col].Physical
	defer out.Seal()
	if r.Group.Chunks[col].Empty(r.Group) {
		out.Reset(physical, nil)
		out.AppendNulls(p.rows)
		return out, nil
	}
	if r.IsCached(col) {
		all, err := r.Vector(ctx, col)
		if err != nil {
			return nil, err
		}
		p.begin(out, r, col, all.Dict)
		appendRows(out, all, p.ranges)
		return out, nil
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	p.begin(out, r, col, d)
	if p.cached {
		return out, p.pages(r, func(i int, rows []rowRun) error {
			v, err := cachedPage(ctx, r, col, i, d)
			if err == nil {
				appendRows(out, v, rows)
			}
			return err
		})
	}
	v := load.VectorPool.Get().(*vector.Vector)
	defer load.Recycle(v)
	return out, p.pages(r, func(i int, rows []rowRun) error {
		v.Reset(physical, d)
		if err := r.DecodeWindow(ctx, v, col, i, int(rows[0].from), int(rows[len(rows)-1].to)); err != nil {
			return err
		}
		v.Seal()
		appendRows(out, v, rows)
		return nil
	})
}

func (p *pickedRows) begin(v *vector.Vector, r *load.RowGroupReader, col int, d *vector.Values) {
	v.Reset(r.Index.Columns[col].Physical, d)
	if r.Group.Chunks[col].Nulls == 0 {
		v.Reserve(p.rows, p.rows, true)
	}
}

func appendRows(to, from *vector.Vector, rows []rowRun) {
	for _, r := range rows {
		to.AppendRows(from, int(r.from), int(r.to))
	}
}
