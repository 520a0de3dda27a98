package errorcount

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/packing"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// The smallest sizes of a stored class, cell and error.
const (
	minClassBytes = 30
	minCellBytes  = 35
	minErrorBytes = 8
)

// The memory that reading takes for a cell with its values in the columns of a condition, and for an error while
// the Builder grows and is copied into a List.
const readCellBytes, readErrorBytes = 600, 30

// storedCell is a cell of a summary while that is read.
type storedCell struct {
	summaryCell
	newest example
	// number is 1 + its index in the Builder, once one of its errors counts.
	number uint32
	// lostExample is set if Request.Except has the span of newest.
	lostExample bool
}

// ReadsSummaries reports whether summaries can answer the Reader's condition.
func (r *Reader) ReadsSummaries() bool { return r.ofSummaries != nil }

// FromSummary returns the errors of a summary that the Reader selects, with the newest as examples. It leaves out
// the rows for which hidden is true. It charges its memory to ctx. ok is false if the block must be scanned instead.
func (r *Reader) FromSummary(ctx context.Context, summary []byte, hidden func(trace, span uint32) bool) (_ *Builder, ok bool) {
	in := packing.NewReader(summary, memory.Of(ctx))
	classes := make([]errorkind.Class, in.List(minClassBytes, kindBytes))
	for i := range classes {
		classes[i].Unpack(in)
	}
	cells := unpackCells(in, len(classes))
	selected, err := r.ofSummaries.SelectRows(ctx, cellBatch(cells), nil)
	if err != nil {
		return nil, false
	}
	b, base, ordinal := NewBuilder(0), in.Uint(), uint32(0)
	for range in.List(minErrorBytes, readErrorBytes) {
		ordinal += uint32(in.Uint())
		index := uint32(in.Uint())
		n, valid := in.Index(len(cells))
		start, hash := base+in.Uint(), in.Fixed(4)
		if !valid || hash == "" || !selected.Has(n) {
			continue
		}
		c := &cells[n]
		if r.excepts(start, binary.LittleEndian.Uint32([]byte(hash))) {
			c.lostExample = r.except.Has(SpanKey{c.newest.start, c.newest.trace, c.newest.span})
		} else if !hidden(ordinal, index) {
			before := b.list.bytes
			b.addStored(c, &classes[c.kind], start)
			in.Reserve(b.list.bytes - before)
		}
	}
	lacksExample := slices.ContainsFunc(cells, func(c storedCell) bool { return c.lostExample && c.number > 0 })
	for i := range b.list.kinds {
		k := &b.list.kinds[i]
		k.newest = k.newest.clone()
	}
	return b, in.Close() == nil && !lacksExample
}

func unpackCells(in *packing.Reader, classes int) []storedCell {
	cells := make([]storedCell, in.List(minCellBytes, readCellBytes))
	for n := range cells {
		c, e := &cells[n], &cells[n].newest
		kind, _ := in.Index(classes)
		texts := c.texts()
		in.Text(texts[:]...)
		c.kind, c.first, c.extra, e.start = int32(kind), in.Bool(), in.Float(), in.Uint()
		copy(e.trace[:], in.Fixed(len(e.trace)))
		copy(e.span[:], in.Fixed(len(e.span)))
		in.Text(&e.message, &e.stack)
	}
	return cells
}

// excepts reports whether Request.Except has the span with a start and a hashOf.
func (r *Reader) excepts(start uint64, hash uint32) bool {
	return len(r.except) > 0 && slices.ContainsFunc(r.except.Between(start, start), func(k SpanKey) bool { return hashOf(k.Trace, k.Span) == hash })
}

// addStored adds one error of a cell. The cell's example may be a duplicate, because its original is the same.
func (b *Builder) addStored(c *storedCell, class *errorkind.Class, start uint64) {
	if c.number == 0 {
		own := c.cell
		kind, known := b.kindAt[class.Variant()]
		if !known {
			kind = b.number(class.Clone())
		}
		own.kind = kind
		c.number = 1 + b.cell(own)
		b.offer(kind, &c.newest)
	}
	b.list.starts, b.list.cellOf = append(b.list.starts, start), append(b.list.cellOf, c.number-1)
}

// cellBatch presents cells as a storage.Batch with one row each, so that a condition can run on them.
type cellBatch []storedCell

func (b cellBatch) Rows() int                                          { return len(b) }
func (b cellBatch) Times() storage.Times                               { return storage.Times{} }
func (b cellBatch) Bytes(storage.Field) int64                          { return 0 }
func (b cellBatch) Traces(context.Context) (*storage.TraceRows, error) { return nil, errNotInSummary }
func (b cellBatch) Tree(context.Context) (*storage.Tree, error)        { return nil, errNotInSummary }

func (b cellBatch) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

func (b cellBatch) Keys(context.Context, storage.FieldOf) ([]string, error) {
	return nil, errNotInSummary
}

func (b cellBatch) KeysOf(context.Context, storage.FieldOf, storage.Bitmap) ([]string, error) {
	return nil, errNotInSummary
}

func (b cellBatch) Column(_ context.Context, f storage.Field) (storage.Column, error) {
	wanted := slices.Index(facetFields, f)
	if wanted < 0 {
		return nil, errNotInSummary
	}
	return columnOf(len(b), func(row int) (storage.Value, bool) { return facetIn(b[row].facets, wanted) }), nil
}

// Operations implements scan.OperationLister.
func (b cellBatch) Operations() storage.Column {
	return columnOf(len(b), func(row int) (storage.Value, bool) { return textValue(b[row].operation), true })
}

// Environments implements scan.EnvironmentLister.
func (b cellBatch) Environments() storage.Column {
	return columnOf(len(b), func(row int) (storage.Value, bool) { return textValue(b[row].environment), true })
}

// Classes implements scan.ClassLister.
func (b cellBatch) Classes() storage.Column {
	return columnOf(len(b), func(row int) (storage.Value, bool) { return textValue(string(classIn(b[row].facets))), true })
}

// Facts implements scan.FactLister.
func (b cellBatch) Facts() []derived.Facts {
	facts := make([]derived.Facts, len(b))
	for row := range b {
		v, _ := facetIn(b[row].facets, factsFacet)
		facts[row] = derived.Facts(v.Num >> 1)
	}
	return facts
}
