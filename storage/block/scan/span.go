package scan

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
)

// listColumn returns the column that has a field of events or links, or -1.
func (r *columnReader) listColumn(of storage.FieldOf) int {
	switch of {
	case storage.OfEvent, storage.OfEventName, storage.OfEventTime:
		return r.f.Events
	case storage.OfLink, storage.OfLinkTrace, storage.OfLinkSpan:
		return r.f.Links
	}
	return -1
}

// ListsWith is ColumnOnce for a field of events or links. Rows whose value lacks a needle may have no value either.
// It searches the bytes of all events, or links, and parses only those of the rows where it finds the needle.
func (b *batch) ListsWith(ctx context.Context, f storage.Field, rows storage.Bitmap, n storage.Needle) (storage.Column, error) {
	if len(b.groups) > 1 {
		return b.Column(ctx, f)
	}
	return b.listField(withField(ctx, f), b.groups[0], f, rows, n)
}

// listField returns a field of the events, or links, of some rows. The nil set has all rows. The needle may be nil.
func (r *columnReader) listField(ctx context.Context, g *rowGroup, f storage.Field, rows storage.Bitmap, needle storage.Needle) (storage.Column, error) {
	col := r.listColumn(f.Of)
	if g.Group.Chunks[col].Nulls == g.Group.Rows || !r.named(f) {
		return nullColumn{}, nil
	}
	v, err := r.listsWith(ctx, g, col, rows, needle)
	if err != nil {
		return nil, err
	}
	start := func(int) uint64 { return 0 }
	if f.Of == storage.OfEventTime {
		starts, err := g.column(ctx, r.f.Start)
		if err != nil {
			return nil, err
		}
		start = func(row int) uint64 {
			i, _ := starts.Index(row)
			return starts.Number(i)
		}
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	wanted := storage.FullBitmap(g.rows())
	for _, set := range []storage.Bitmap{v.Present, rows} {
		for i, word := range set {
			wanted[i] &= word
		}
	}
	if needle != nil && wanted.Count() > len(v.Values().Data)/bytesPerParse {
		wanted = v.RowsWith(needle, wanted)
	}
	if !wanted.Any() {
		return nullColumn{}, nil
	}
	check := storage.NewCancelCheck(ctx)
	out := newSparseLists(wanted.Count(), rows == nil) // only a whole column is kept for further conditions
	var lists columns.Lists
	for row := range wanted.Each {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if val, ok := lists.Of(f, v.BytesOf(row), start(row)); ok {
			out.add(row, val)
		}
	}
	return column.NewSparseOf(g.rows(), out.rows, out.numbers, len(out.values), out.value), nil
}

// bytesPerParse is roughly how many bytes a needle searches in the time that it takes to parse the events of a span.
// Parsing skips long texts, such as stack traces.
const bytesPerParse = 1024

// maxSharedTexts keeps the map of sparseLists small if nearly every text is different.
const maxSharedTexts = 256

// sparseLists collects the lists of some ascending rows. Most have one text, which many rows repeat, such as the type
// of an exception. Those rows can share a value, so that a condition tests it once.
type sparseLists struct {
	rows, numbers []int32
	values        []storage.Value
	numberOf      map[string]int32 // nil if no values are shared
}

func newSparseLists(rows int, share bool) *sparseLists {
	l := &sparseLists{rows: make([]int32, 0, rows), numbers: make([]int32, 0, rows)}
	if share {
		l.numberOf = map[string]int32{}
	} else {
		l.values = make([]storage.Value, 0, rows)
	}
	return l
}

func (l *sparseLists) add(row int, v storage.Value) {
	l.rows = append(l.rows, int32(row))
	l.numbers = append(l.numbers, l.number(v))
}

func (l *sparseLists) number(v storage.Value) int32 {
	next := int32(len(l.values))
	if l.numberOf != nil && len(v.List) == 1 && v.List[0].Type == storage.Text {
		text := v.List[0].Text
		if n, known := l.numberOf[text]; known {
			return n
		}
		if len(l.numberOf) < maxSharedTexts {
			l.numberOf[text] = next
		}
	}
	l.values = append(l.values, v)
	return next
}

func (l *sparseLists) value(i int) storage.Value { return l.values[i] }

// listsWith is lists, but rows outside a set, and those that lack a needle, may have no value.
func (r *columnReader) listsWith(ctx context.Context, g *rowGroup, col int, rows storage.Bitmap, needle storage.Needle) (*vector.Vector, error) {
	if needle != nil && rows != nil {
		if v, err := g.sifted(ctx, col, rows, needle); v != nil || err != nil {
			return v, err
		}
	}
	return r.lists(ctx, g, col)
}

// lists returns the events or links column. It keeps a weak reference, because a query requests several of
// their fields in a row, before the asynchronous cache insertion completes.
func (r *columnReader) lists(ctx context.Context, g *rowGroup, col int) (*vector.Vector, error) {
	read := func() (*vector.Vector, error) { return g.column(ctx, col) }
	switch {
	case g.Group.Chunks[col].Dict.Size > 0: // the vector may be transient
		return read()
	case col == r.f.Links:
		return whileInMemory(r, &g.links, read)
	}
	return whileInMemory(r, &g.events, read)
}

// weights returns the weight of each span. Before format 4, it computes them from span_rest.
func (r *columnReader) weights(ctx context.Context, g *rowGroup) (storage.Column, error) {
	if r.f.Weight >= 0 {
		return r.whole(ctx, g, r.f.Weight, columns.Double)
	}
	if g.Group.Chunks[r.f.SpanRest].Nulls == g.Group.Rows {
		return nullColumn{}, nil
	}
	v, err := g.column(ctx, r.f.SpanRest)
	if err != nil {
		return nil, err
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	return column.NewWeights(ctx, g.rows(), v.BytesOf)
}

// parentIDs returns the parent ID of each span: the stored parent ID if there is one, and otherwise the
// span ID of its parent in the tree.
func (b *batch) parentIDs(ctx context.Context) (storage.Column, error) {
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	ids, named := make([]*vector.Vector, len(b.groups)), make([]*vector.Vector, len(b.groups))
	for i, g := range b.groups {
		if ids[i], err = g.column(ctx, b.f.SpanID); err != nil {
			return nil, err
		}
		if ids[i].N != ids[i].Rows {
			return nil, g.ColumnError(b.f.SpanID, object.Corruptf("rows without an ID"))
		}
		if named[i], err = g.column(ctx, b.f.ParentSpanID); err != nil {
			return nil, err
		}
	}
	// in returns the row group of a row, and the row there.
	in := func(row int) (int, int) {
		i := 0
		for ; row >= ids[i].Rows; i++ {
			row -= ids[i].Rows
		}
		return i, row
	}
	return column.NewSpanIDs(b.rows, func(row int) []byte {
		i, at := in(row)
		if n, ok := named[i].Index(at); ok {
			if id := named[i].Bytes(n); [8]byte(id) != [8]byte{} {
				return id
			}
			return nil
		}
		up := int(tree.Parent[row])
		if up == 0 {
			return nil
		}
		i, at = in(row - up)
		return ids[i].Bytes(at)
	}, func() storage.Bitmap {
		has, first := storage.NewBitmap(b.rows), 0
		for row, up := range tree.Parent {
			if up != 0 {
				has.Set(row)
			}
		}
		for _, v := range named {
			for row := range v.Rows {
				if n, ok := v.Index(row); ok {
					if at := first + row; [8]byte(v.Bytes(n)) != [8]byte{} {
						has.Set(at)
					} else {
						has[at>>6] &^= 1 << (at & 63)
					}
				}
			}
			first += v.Rows
		}
		return has
	}), nil
}
