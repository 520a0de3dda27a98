package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// narrowed is a batch of one row group, of which a query needs only some rows. Unlike an excerpt, it keeps the numbers
// of the rows, and caches what it decodes. It is not safe for concurrent use.
type narrowed struct {
	storage.Batch
	g       *rowGroup
	set     storage.Bitmap
	rows    []int   // of set
	shapes  []int32 // of rows; read on first use
	scratch []int
}

// Narrow returns a batch in whose columns the rows outside a set may have no value. It retains the set.
func (b *batch) Narrow(rows storage.Bitmap) storage.Batch {
	if !b.isFew(rows) {
		return b
	}
	return &narrowed{Batch: b, g: b.groups[0], set: rows, rows: slices.AppendSeq(make([]int, 0, rows.Count()), rows.Each)}
}

// ColumnOnce returns a column in which the rows outside a set may have no value. It parses only their events and
// links. Of a plain column, it decodes the pages of a few rows into pooled memory, and caches none of them.
func (b *batch) ColumnOnce(ctx context.Context, f storage.Field, rows storage.Bitmap) (storage.Column, error) {
	g := b.groups[0]
	if b.listColumn(f.Of) >= 0 {
		return b.ListsWith(ctx, f, rows, nil)
	}
	col, typ := b.plainColumn(f.Of)
	if col < 0 || !b.isFew(rows) || g.IsCached(col) || !g.OnDisk(ctx, col) {
		return b.Column(ctx, f)
	}
	picked := newPickedRows()
	picked.rows = rows.Count()
	picked.ranges = make([]rowRun, 0, picked.rows)
	listed := make([]int32, 0, picked.rows)
	for row := range rows.Each {
		picked.ranges = append(picked.ranges, rowRun{uint32(row), uint32(row) + 1})
		listed = append(listed, int32(row))
	}
	v, err := picked.column(ctx, g.RowGroupReader, col)
	if err != nil {
		return nil, err
	}
	if v.Present != nil { // NewSparseOf needs a value for each row
		return b.Column(ctx, f)
	}
	c := columnOf(v, typ)
	numbers := make([]int32, picked.rows)
	c.Numbers(numbers)
	return column.NewSparseOf(b.rows, listed, numbers, c.Values(), c.Value), nil
}

// isFew reports whether some rows are worth reading one by one.
func (b *batch) isFew(rows storage.Bitmap) bool {
	return len(b.groups) == 1 && rows.Count() <= b.rows/4
}

// Domain knows nothing, because listing the values of all rows takes longer than reading those of a few.
func (n *narrowed) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

func (n *narrowed) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	r := n.g.columns
	if r.b.Local() { // most of the query's other columns are not needed whole, so none is read along
		ctx = storage.WithFields(ctx, []storage.Field{f})
	}
	if f.Of == storage.OfSpan {
		return n.attribute(withField(ctx, f), f.Key)
	}
	if r.listColumn(f.Of) >= 0 {
		return r.listField(withField(ctx, f), n.g, f, n.set, nil)
	}
	col, typ := r.plainColumn(f.Of)
	if col < 0 || f.Of == storage.OfStart { // Column.Ints promises the starts of all rows
		return n.Batch.Column(ctx, f)
	}
	return n.plain(ctx, col, typ, n.rows)
}

// Time returns the start or the duration of the rows in the set. Unlike Column, it decodes only their pages.
func (n *narrowed) Time(ctx context.Context, of storage.FieldOf) (func(row int) int64, error) {
	col := n.g.columns.f.Start
	if of == storage.OfDuration {
		col = n.g.columns.f.Duration
	}
	v, err := n.g.columnAt(ctx, col, n.rows)
	if err != nil {
		return nil, err
	}
	if of == storage.OfDuration { // see columnReader.durations
		return func(row int) int64 { return trace.Duration(0, v.NumberOf(row)) }, nil
	}
	return func(row int) int64 { return int64(v.NumberOf(row)) }, nil
}

// plain is columnReader.whole for some rows.
func (n *narrowed) plain(ctx context.Context, col int, typ columns.ValueType, rows []int) (storage.Column, error) {
	if col < 0 || len(rows) == 0 || n.g.Group.Chunks[col].Nulls == n.g.Group.Rows {
		return nullColumn{}, nil
	}
	v, err := n.g.columnAt(ctx, col, rows)
	if err != nil {
		return nil, err
	}
	return columnOf(v, typ), nil
}

// attribute reads values only for the rows whose shapes have the key.
func (n *narrowed) attribute(ctx context.Context, key string) (storage.Column, error) {
	r := n.g.columns
	where := r.attrPlaces(key)
	w := r.storageOf(n.g.Group, where)
	// The shapes are not worth a request to the store.
	if !w.rest && (w.column < 0 || !w.without || n.g.IsCached(w.column) || !n.g.OnDisk(ctx, r.f.Shape)) {
		return n.plain(ctx, w.column, w.typ, n.rows)
	}
	if err := n.readShapes(ctx); err != nil {
		return nil, err
	}
	inColumn := slices.Grow(n.scratch[:0], len(n.rows))
	var inRest []int
	var restShapes []int32
	for i, shape := range n.shapes {
		switch s := &where[shape]; {
		case !s.has:
		case s.column >= 0:
			inColumn = append(inColumn, n.rows[i])
		default:
			inRest = append(inRest, n.rows[i])
			restShapes = append(restShapes, shape)
		}
	}
	n.scratch = inColumn
	own, err := n.plain(ctx, w.column, w.typ, inColumn)
	if err != nil || len(inRest) == 0 {
		return own, err
	}
	rest, err := n.rest(ctx, where, inRest, restShapes)
	if err != nil || len(inColumn) == 0 {
		return rest, err
	}
	return &unionColumn{own, rest}, nil
}

func (n *narrowed) readShapes(ctx context.Context) error {
	if len(n.shapes) == len(n.rows) {
		return nil
	}
	r := n.g.columns
	v, err := n.g.columnAt(ctx, r.f.Shape, n.rows)
	if err != nil {
		return err
	}
	shapes := make([]int32, len(n.rows))
	for i, row := range n.rows {
		k, ok := v.Index(row)
		if !ok || v.Number(k) >= uint64(len(r.x.Tables.Shapes)) {
			return n.g.ColumnError(r.f.Shape, object.Corruptf("row %d has no shape of the block", row))
		}
		shapes[i] = int32(v.Number(k))
	}
	n.shapes = shapes
	return nil
}

// rest reads an attribute of some rows, whose shapes have it in attrs_rest.
func (n *narrowed) rest(ctx context.Context, where []attrPlace, rows []int, shapes []int32) (storage.Column, error) {
	r := n.g.columns
	v, err := n.g.columnAt(ctx, r.f.Rest, rows)
	if err != nil {
		return nil, err
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	out := column.NewSparse(n.Rows())
	out.Grow(len(rows))
	var before []columns.ValueType
	for i, row := range rows {
		s := &where[shapes[i]]
		if i == 0 || shapes[i] != shapes[i-1] {
			before = restTypes(r.x.Tables.Shapes[shapes[i]].Attrs, s.rest)
		}
		raw := v.BytesOf(row)
		at, ok := restAt(before, s.typ, raw)
		if !ok {
			return nil, n.g.ColumnError(r.f.Rest, object.Corruptf("row %d: values do not fit the shape", row))
		}
		bits, val, _, _ := index.NextRestValue(raw[at:], s.typ)
		out.Add(row, columns.ValueOf(s.typ, bits, slices.Clone(val))) // or each key would retain a copy of all attributes
	}
	return out, nil
}
