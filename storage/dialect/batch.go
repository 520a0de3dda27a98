package dialect

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// Batch is Span for the rows of a batch: Column and Domain of the result give what the spans stand for. Most batches
// rule out most rows by their domains, so no column is read for those. The result is not safe for concurrent use, and
// has none of the optional methods of the batch.
func (t *Table) Batch(sent storage.Batch) storage.Batch {
	return &batch{Batch: sent, table: t, rows: map[*Dialect]storage.Bitmap{}, found: map[testKey]storage.Bitmap{}, tested: map[storage.Field]storage.Column{}}
}

// Narrow tells a result of Table.Batch that only some rows matter from now on. It then reads no column for a dialect
// that applies only to others.
func Narrow(meant storage.Batch, rows storage.Bitmap) {
	if b, ok := meant.(*batch); ok {
		b.wanted = rows
	}
}

type batch struct {
	storage.Batch
	table *Table
	// rows has the rows that a dialect applies to, once they are known. It has nil for none.
	rows map[*Dialect]storage.Bitmap
	// found has the rows that a cheap test finds, because many dialects begin with the same ones.
	found  map[testKey]storage.Bitmap
	tested map[storage.Field]storage.Column // a block checks all rows of some columns each time that it is asked for them
	left   storage.Bitmap                   // scratch
	wanted storage.Bitmap                   // see Narrow; nil has all rows
}

type testKey struct {
	field  storage.Field
	values string
}

func (b *batch) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	if slices.ContainsFunc(b.table.giving[f], b.mayGive) {
		return nil, false, false
	}
	if IsTrait(f) {
		return nil, true, true
	}
	return b.Batch.Domain(f)
}

func (b *batch) Bytes(f storage.Field) int64 {
	if IsTrait(f) {
		return 0
	}
	return b.Batch.Bytes(f)
}

func (b *batch) mayGive(g given) bool {
	if rows, known := b.rows[g.by]; known {
		return rows != nil
	}
	if g.isAlias() && b.rulesOut(Test{Field: spanField(g.Key)}) {
		return false
	}
	if slices.ContainsFunc(g.by.When, b.rulesOut) {
		b.rows[g.by] = nil
		return false
	}
	return true
}

// rulesOut reports whether the batch knows that no row passes a test.
func (b *batch) rulesOut(t Test) bool {
	if t.Not {
		return false
	}
	values, _, known := b.Batch.Domain(t.Field)
	return known && !slices.ContainsFunc(values, t.finds)
}

func (b *batch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	own, err := b.sentColumn(ctx, f)
	if err != nil {
		return nil, err
	}
	o := overlay{own: own}
	for _, g := range b.table.giving[f] {
		if !b.mayGive(g) {
			continue
		}
		if err := b.apply(ctx, g, &o); err != nil {
			return nil, err
		}
	}
	return o.column(b.Rows()), nil
}

func (b *batch) sentColumn(ctx context.Context, f storage.Field) (storage.Column, error) {
	if IsTrait(f) {
		return column.NewSparse(b.Rows()), nil
	}
	return b.Batch.Column(ctx, f)
}

func (b *batch) apply(ctx context.Context, g given, o *overlay) error {
	rows, err := b.rowsOf(ctx, g)
	if err != nil || rows == nil {
		return err
	}
	if !g.isAlias() {
		o.replace(rows, b.Rows(), g.Value)
		return nil
	}
	from, err := b.Batch.Column(ctx, spanField(g.Key))
	if err != nil {
		return err
	}
	o.fill(rows, b.Rows(), from)
	return nil
}

func (b *batch) rowsOf(ctx context.Context, g given) (storage.Bitmap, error) {
	rows, known := b.rows[g.by]
	if known {
		return rows, nil
	}
	if b.left == nil {
		b.left = storage.NewBitmap(b.Rows())
	}
	b.left.SetRange(0, b.Rows())
	copy(b.left, b.wanted)
	for i := range g.cheapFirst {
		if err := b.keepPassing(ctx, &g.cheapFirst[i], b.left); err != nil {
			return nil, err
		}
		if !b.left.Any() {
			b.rows[g.by] = nil
			return nil, nil
		}
	}
	b.rows[g.by] = slices.Clone(b.left)
	return b.rows[g.by], nil
}

// keepPassing removes the rows that do not pass a test.
func (b *batch) keepPassing(ctx context.Context, t *Test, rows storage.Bitmap) (err error) {
	var found storage.Bitmap
	if t.cost() == cheap && rows.Count() > b.Rows()/4 {
		found, err = b.foundInAll(ctx, t)
	} else {
		found, err = b.foundIn(ctx, t, rows)
	}
	if err != nil {
		return err
	}
	for w := range rows {
		if t.Not {
			rows[w] &^= found[w]
		} else {
			rows[w] &= found[w]
		}
	}
	return nil
}

func (b *batch) foundInAll(ctx context.Context, t *Test) (_ storage.Bitmap, err error) {
	key := testKey{t.Field, strings.Join(t.Values, "\x00")}
	if b.found[key] == nil {
		b.found[key], err = b.foundIn(ctx, t, storage.FullBitmap(b.Rows()))
	}
	return b.found[key], err
}

// foundIn returns those of some rows that pass a test, if it is not inverted.
func (b *batch) foundIn(ctx context.Context, t *Test, rows storage.Bitmap) (storage.Bitmap, error) {
	c, err := b.testedColumn(ctx, t.Field, rows)
	if err != nil {
		return nil, err
	}
	if t.Above != "" {
		paths, err := b.Batch.Column(ctx, spanField(t.Above))
		if err != nil {
			return nil, err
		}
		return b.where(rows, func(row int) bool { return isAbove(storage.ValueAt(c, row), storage.ValueAt(paths, row)) }), nil
	}
	if c.Values() > rows.Count() {
		return b.foundByRow(t, c, rows), nil
	}
	wanted := make([]uint8, c.Values())
	for i := range wanted {
		if t.finds(c.Value(i)) {
			wanted[i] = 1
		}
	}
	found := storage.NewBitmap(b.Rows())
	if slices.Contains(wanted, 1) {
		c.Select(wanted, rows, found)
	}
	return found, nil
}

// eventReader is a batch that can parse the events of only some rows.
type eventReader interface {
	ColumnOnce(ctx context.Context, f storage.Field, rows storage.Bitmap) (storage.Column, error)
}

// testedColumn returns a column in which other rows may have no value.
func (b *batch) testedColumn(ctx context.Context, f storage.Field, rows storage.Bitmap) (storage.Column, error) {
	if events, ok := b.Batch.(eventReader); ok && (f.Of == storage.OfEventName || f.Of == storage.OfEvent) {
		return events.ColumnOnce(ctx, f, rows)
	}
	if c := b.tested[f]; c != nil {
		return c, nil
	}
	c, err := b.Batch.Column(ctx, f)
	if err == nil {
		b.tested[f] = c
	}
	return c, err
}

// foundByRow is for a column with more values than there are rows to test. It looks up all rows at once, which is faster.
func (b *batch) foundByRow(t *Test, c storage.Column, rows storage.Bitmap) storage.Bitmap {
	listed := rows.List()
	found := storage.NewBitmap(b.Rows())
	for i, n := range storage.Pick(c, listed, nil) {
		if n >= 0 && t.finds(c.Value(int(n))) {
			found.Set(int(listed[i]))
		}
	}
	return found
}

func (b *batch) where(rows storage.Bitmap, holds func(row int) bool) storage.Bitmap {
	found := storage.NewBitmap(b.Rows())
	for row := range rows.Each {
		if holds(row) {
			found.Set(row)
		}
	}
	return found
}

// overlay is a column in which some rows have other values. Those are numbered after the column's own.
type overlay struct {
	own   storage.Column
	byRow []int32 // nil until a row changes, apart from those of only
	more  []storage.Value
	only  storage.Bitmap // the rows that have the first value of all, as one dialect gives most traits
}

// isOpen reports whether a row still has its own value.
func (o *overlay) isOpen(row, rows int) bool {
	if o.byRow == nil {
		o.byRow = make([]int32, rows)
		o.own.Numbers(o.byRow)
		for row := range o.only.Each {
			o.byRow[row] = 0
		}
	}
	return int(o.byRow[row]) < o.own.Values()
}

func (o *overlay) add(v storage.Value) int32 {
	o.more = append(o.more, v)
	return int32(o.own.Values() + len(o.more) - 1)
}

func (o *overlay) replace(some storage.Bitmap, rows int, v storage.Value) {
	n := o.add(v)
	if n == 0 && o.byRow == nil {
		o.only = some
		return
	}
	for row := range some.Each {
		if o.isOpen(row, rows) {
			o.byRow[row] = n
		}
	}
}

// fill gives those of some rows that have no value that of another column.
func (o *overlay) fill(some storage.Bitmap, rows int, from storage.Column) {
	added := map[int]int32{}
	for row := range some.Each {
		v := storage.ValueAt(from, row)
		isMissing := o.isOpen(row, rows) && storage.ValueAt(o.own, row).Type == storage.None
		if v.Type == storage.None || !isMissing {
			continue
		}
		n, known := added[from.Number(row)]
		if !known {
			n = o.add(v)
			added[from.Number(row)] = n
		}
		o.byRow[row] = n
	}
}

func (o *overlay) column(rows int) storage.Column {
	if len(o.more) == 0 {
		return o.own
	}
	if o.byRow == nil {
		listed := o.only.List()
		return column.NewSparseOf(rows, listed, make([]int32, len(listed)), 1, func(int) storage.Value { return o.more[0] })
	}
	first := o.own.Values()
	return column.NewColumnOf(o.byRow, first+len(o.more), func(i int) storage.Value {
		if i < first {
			return o.own.Value(i)
		}
		return o.more[i-first]
	})
}
