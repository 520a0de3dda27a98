package storage

import "context"

// Paged is a Batch that can read a page of a column for a fraction of what all of it takes: blocks
// on a local disk are. Answers do not depend on it. The fields are OfStart, OfSpanID, OfService and
// OfName.
type Paged interface {
	Batch
	// ByPage reports whether who needs a field of few rows should read pages, and not the column. Of
	// OfStart it also says that Traces costs little, to tell which rows those are.
	ByPage(ctx context.Context, f Field) bool
	// Page returns the page that has a row: a column of the rows [from, to), numbered from 0.
	Page(ctx context.Context, f Field, row int) (c Column, from, to int, err error)
}
