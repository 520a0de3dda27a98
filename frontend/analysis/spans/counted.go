package spans

import "github.com/clewtrace/clew/storage/trace"

// Counted is one of the spans behind a count.
type Counted struct {
	Trace      trace.ID
	ID         trace.SpanID
	Start, End uint64
	// Weight is how many spans this one stands for.
	Weight float64
}

// A Tally gets the spans behind a count, about the newest first. It returns false if it wants no more.
type Tally func(Counted) bool
