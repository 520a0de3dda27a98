package storage

import "context"

// Paged is a Batch that can read one page of a column much more cheaply than the whole column, as blocks
// on a local disk can. It is only an optimization. It supports OfStart, OfSpanID, OfService and OfName.
type Paged interface {
	Batch
	// ByPage reports whether a caller that needs the field for only a few rows should read pages instead
	// of the column. For OfStart, true also means that Traces is cheap enough to call in order to find
	// those rows.
	ByPage(ctx context.Context, f Field) bool
	// Page returns the page that contains row, as a column of the rows [from, to) renumbered from 0.
	Page(ctx context.Context, f Field, row int) (c Column, from, to int, err error)
}
