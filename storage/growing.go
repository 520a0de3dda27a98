package storage

import "context"

// Growing is a Batch of live columns, which only get more spans. It tells which traces have changed, so
// that who has added something up over all of them need not begin anew for one late span. All batches of
// one call of Scanner.Batches tell the same.
type Growing interface {
	Batch
	// Growth says how far the columns were when the batches were made. It may leave out the last traces if
	// all of their spans start after a time: most of them still grow.
	Growth(upTo uint64) Growth
	// Since returns those of the first traces, up to a number, that an earlier Growth of the same columns
	// lacks, or has with fewer spans: as they were then, if they were there, and as they are now. The zero
	// Growth has none.
	Since(ctx context.Context, earlier Growth, traces uint32) (then, now []Batch, err error)
	// Others returns the few traces that Since tells of though they are in none of the batches: those out
	// of window.
	Others() []Batch
}

// Growth is the first Traces of live columns when these had so many Rows.
type Growth struct {
	Source                   uint64 // as in TraceRows
	Rows, Traces, Operations uint32
}
