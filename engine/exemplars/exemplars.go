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

// Span is a span. If it lies in a file, it is read when it is known to be wanted.
type Span struct {
	Batch     *Batch // nil once span and labels are known
	Row       int
	EqualRows []int32 // rows that differ in their IDs at most, some of them
	Ties      []*Span // the same in other batches
	Trace     trace.ID
	Start     uint64
	Point     int
	Value     float64 // nanoseconds for durations; NaN: that of the point

	ID     trace.SpanID
	Labels []traceql.Attribute
	// Of compare(): the field that the span is shown for, and what it has there once that is read.
	Field *traceql.Field
	// remembered, if not nil, wants to know what is read.
	OnRead func(*Span)
}

type Batch struct{ storage.Batch }

// Candidate is an exemplar beside a series.
type Candidate struct {
	*Span
	Hash  uint64
	Value float64 // NaN: that of the point
}

// Bytes is what an exemplar takes, with the texts of its labels.
const Bytes = 350

// NoHash is not below the hash, or the rank, of any trace.
const NoHash = math.MaxUint64

func TraceHash(id *trace.ID) uint64 {
	h := binary.LittleEndian.Uint64(id[:8]) ^ bits.RotateLeft64(binary.LittleEndian.Uint64(id[8:]), 29)
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	h = (h ^ h>>29) * 0xbf58476d1ce4e5b9
	return h ^ h>>32
}
