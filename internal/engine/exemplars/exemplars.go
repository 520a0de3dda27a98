// Package exemplars holds the example spans that a metrics answer shows beside its series. While a query
// counts, an exemplar is only a row of a batch. Read fetches the span's ID and labels later, for the few
// exemplars that the answer contains.
package exemplars

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Span is an exemplar. If the span is in a block, its ID and labels are read only once it is known to be
// needed.
type Span struct {
	Batch     *Batch // nil once ID and Labels have been read
	Row       int
	EqualRows []int32 // some other rows of the batch with the same trace, start and value
	Ties      []*Span // such spans in other batches
	Trace     trace.ID
	Start     uint64
	Point     int
	Value     float64 // nanoseconds for durations; NaN means the value of the point

	ID     trace.SpanID
	Labels []traceql.Attribute
	// Field is set by compare(). Its value is added to Labels when the span is read.
	Field *traceql.Field
	// OnRead, if not nil, is called when the span has been read.
	OnRead func(*Span)
}

// Batch wraps a storage.Batch, so that exemplars can be grouped by comparing pointers.
type Batch struct{ storage.Batch }

// Candidate is an exemplar of one series. An answer prefers candidates with a small Hash.
type Candidate struct {
	*Span
	Hash  uint64
	Value float64 // NaN means the value of the point
}

// Bytes is the estimated size of a Span, including its labels.
const Bytes = 350

// NoHash is at least as large as the hash or rank of any trace. It marks an empty slot.
const NoHash = math.MaxUint64

// TraceHash returns a hash of a trace ID that is the same in every process.
func TraceHash(id *trace.ID) uint64 {
	h := binary.LittleEndian.Uint64(id[:8]) ^ bits.RotateLeft64(binary.LittleEndian.Uint64(id[8:]), 29)
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	h = (h ^ h>>29) * 0xbf58476d1ce4e5b9
	return h ^ h>>32
}
