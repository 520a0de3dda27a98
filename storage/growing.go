package storage

import "context"

// Growing is a Batch of live columns, which only get more spans. It tells which traces have changed, so
// that who has added something up over all of them need not begin anew for one late span. All batches of
// one call of Scanner.Batches tell the same.
type Growing interface {
	Batch
	// Growth says how far the columns were when the batches were made.
	Growth() Growth
	// Since returns the traces that have got spans since an earlier Growth of the same columns, or the
	// zero value: as they were then, if they were there, and as they are now.
	Since(ctx context.Context, earlier Growth) (then, now []Batch, err error)
	// Others returns the few traces that Since tells of though they are in none of the batches: those out
	// of window.
	Others() []Batch
}

// Growth is how much live columns had at some time.
type Growth struct {
	Source                   uint64 // as in TraceRows
	Rows, Traces, Operations uint32
}
