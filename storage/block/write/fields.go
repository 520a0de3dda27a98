package write

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/indexer"
)

// fields holds the fields of a row group's rows, transposed into columns. The rows do not fit in the CPU
// cache, so they are read only once for all columns.
type fields struct {
	starts, durations       []uint64
	spanIDs                 []byte
	ops                     []uint32 // numbered as in the rows
	resources, scopes       []uint32 // resources, scopes and shapes are numbered as in the block
	shapes, statuses, flags []uint32
	weightRows              []uint32 // see indexer.RowGroup.Weights
	weights                 []uint64
}

// resized returns a slice of n undefined elements. It reuses s if s is large enough.
func resized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

func (f *fields) read(l *indexer.Layout, g *indexer.RowGroup) {
	n := len(g.Rows)
	f.starts, f.durations, f.spanIDs = resized(f.starts, n), resized(f.durations, n), resized(f.spanIDs, 8*n)
	for _, s := range []*[]uint32{&f.ops, &f.resources, &f.scopes, &f.shapes, &f.statuses, &f.flags} {
		*s = resized(*s, n)
	}
	for i := range g.Rows {
		r := &g.Rows[i]
		f.starts[i], f.durations[i] = r.Start, r.End-r.Start
		*(*[8]byte)(f.spanIDs[8*i:]) = r.SpanID
		f.ops[i], f.statuses[i], f.flags[i] = r.Op, uint32(r.Status), r.Flags
		f.resources[i], f.scopes[i], f.shapes[i] = l.Resources[r.Resource], l.Scopes[r.Scope], l.ShapeNumber[r.Shape]
	}
}

// translated returns table[n] for each n in numbers. It reuses dst if dst is large enough.
func translated[T int32 | uint32](dst, numbers []uint32, table []T) []uint32 {
	dst = resized(dst, len(numbers))
	for i, n := range numbers {
		dst[i] = uint32(table[n])
	}
	return dst
}
