package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// Narrow returns a batch in whose columns the rows outside a set may have no value. A block then decodes only the
// pages and the attributes of those rows. The result retains the set, may lack the optional interfaces of b, and is not
// safe for concurrent use.
func Narrow(b storage.Batch, rows storage.Bitmap) storage.Batch {
	if n, ok := b.(narrower); ok {
		return n.Narrow(rows)
	}
	return b
}

// ColumnOnce is like a column of Narrow, for a caller that caches its own result. Its Ints may be nil. It is for starts
// and span IDs, which take longer to keep in memory than to decode.
func ColumnOnce(ctx context.Context, b storage.Batch, f storage.Field, rows storage.Bitmap) (storage.Column, error) {
	if n, ok := b.(narrower); ok {
		return n.ColumnOnce(ctx, f, rows)
	}
	return b.Column(ctx, f)
}

type narrower interface {
	ColumnOnce(ctx context.Context, f storage.Field, rows storage.Bitmap) (storage.Column, error)
	Narrow(rows storage.Bitmap) storage.Batch
}

// timeReader is a result of Narrow that reads the times of its rows for less than those of all.
type timeReader interface {
	Time(ctx context.Context, of storage.FieldOf) (func(row int) int64, error)
}

// Time returns the start or the duration of single rows. After OnlyTraces, that is cheaper than the Ints of a Column.
func (r *Scan) Time(of storage.FieldOf) (at func(row int) int64, err error) {
	f := storage.Field{Of: of}
	if few, ok := r.batchFor(f).(timeReader); ok && r.columns[f] == nil {
		err = r.WhileReading(func() (err error) {
			at, err = few.Time(r.Ctx, of)
			return err
		})
		return at, err
	}
	c, err := r.Column(f)
	if err != nil {
		return nil, err
	}
	all := c.Ints()
	return func(row int) int64 { return all[row] }, nil
}

// listsOf is ColumnOf for an attribute of events or links, which a block parses row by row. If it is asked for again,
// all rows are parsed and kept.
func (r *Scan) listsOf(f storage.Field, rows storage.Bitmap) (c storage.Column, err error) {
	b, ok := r.Batch.(narrower)
	if !ok || r.usedRows != nil || r.columns[f] != nil || slices.Contains(r.parsed, f) || rows.Count() == r.Rows {
		return r.Column(f)
	}
	r.parsed = append(r.parsed, f)
	err = r.WhileReading(func() (err error) {
		c, err = b.ColumnOnce(r.Ctx, f, rows)
		return err
	})
	return c, err
}

// sifter is a Batch that searches the bytes of a column before it parses or keeps them.
type sifter interface {
	ListsWith(ctx context.Context, f storage.Field, rows storage.Bitmap, n storage.Needle) (storage.Column, error)
	// TextsWith may return nil.
	TextsWith(ctx context.Context, key string, rows storage.Bitmap, n storage.Needle) (storage.Column, error)
}

// ColumnWith is like ColumnOf, but rows whose value lacks a needle may have no value either. The needle may be nil.
func (r *Scan) ColumnWith(f storage.Field, rows storage.Bitmap, n storage.Needle) (c storage.Column, err error) {
	b, ok := r.Batch.(sifter)
	if !ok || n == nil || HasRepairedKey(f) || r.usedRows != nil || r.columns[f] != nil {
		return r.ColumnOf(f, rows)
	}
	err = r.WhileReading(func() (err error) {
		switch {
		case HasListedTexts(f):
			c, err = b.ListsWith(r.Ctx, f, rows, n)
		case f.Of == storage.OfSpan && !slices.Contains(r.parsed, f): // further conditions share the whole column
			r.parsed = append(r.parsed, f)
			c, err = b.TextsWith(r.Ctx, f.Key, rows, n)
		}
		return err
	})
	if c != nil || err != nil {
		return c, err
	}
	return r.ColumnOf(f, rows)
}

// HasListedTexts reports whether a field belongs to events or links, and queries see its texts as they are stored.
func HasListedTexts(f storage.Field) bool {
	return f.Of == storage.OfEvent || f.Of == storage.OfLink || f.Of == storage.OfEventName
}

// batchFor returns the batch to read a field from. Most derived fields are computed for all rows, and may be cached.
func (r *Scan) batchFor(f storage.Field) storage.Batch {
	if r.usedRows == nil || IsDerived(f) && f != operationField || HasRepairedKey(f) {
		return r.Batch
	}
	if r.narrowed == nil {
		r.narrowed = Narrow(r.Batch, r.usedRows)
	}
	return r.narrowed
}
