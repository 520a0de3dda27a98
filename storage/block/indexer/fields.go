package indexer

import "slices"

// Fields holds the fields of a row group's rows, transposed into columns. The rows do not fit in the CPU
// cache, so the chunks, the rollups and the other sections of the index read these instead.
type Fields struct {
	Starts, Durations []uint64 // durations as sent, so possibly negative
	SpanIDs           []byte
	Ops               []uint32 // numbered as in the rows
	// Resources, Scopes and Shapes are numbered as in the block.
	Resources, Scopes, Shapes []uint32
	Statuses, Flags           []uint32
}

// ReadFields fills g.Fields from g.Rows. Builder.Add needs them.
func (g *RowGroup) ReadFields(l *Layout) {
	f, n := &g.Fields, len(g.Rows)
	f.Starts, f.Durations, f.SpanIDs = resized(f.Starts, n), resized(f.Durations, n), resized(f.SpanIDs, 8*n)
	for _, s := range []*[]uint32{&f.Ops, &f.Resources, &f.Scopes, &f.Shapes, &f.Statuses, &f.Flags} {
		*s = resized(*s, n)
	}
	for i := range g.Rows {
		r := &g.Rows[i]
		f.Starts[i], f.Durations[i] = r.Start, r.End-r.Start
		*(*[8]byte)(f.SpanIDs[8*i:]) = r.SpanID
		f.Ops[i], f.Statuses[i], f.Flags[i] = r.Op, uint32(r.Status), r.Flags
		f.Resources[i], f.Scopes[i], f.Shapes[i] = l.Resources[r.Resource], l.Scopes[r.Scope], l.ShapeNumber[r.Shape]
	}
}

// resized returns a slice of n undefined elements. It reuses s if s is large enough. A new slice has room to
// spare, because row groups end with a trace, and so differ a little in size.
func resized[T any](s []T, n int) []T {
	if n > cap(s) {
		s = slices.Grow([]T(nil), n+n/16)
	}
	return s[:n]
}
