package storage

import "context"

// Paged is a Batch that can read one page of a column much faster than the whole column, as a block on a
// local disk can. Answers do not depend on it. The supported fields are OfSpanID, OfService and OfName.
type Paged interface {
	Batch
	// ByPage reports whether a caller that needs a field of only a few rows should read pages instead of
	// the column.
	ByPage(ctx context.Context, f Field) bool
	// Page returns the page that contains a row, as a column of the rows [from, to), numbered from 0.
	Page(ctx context.Context, f Field, row int) (c Column, from, to int, err error)
}
