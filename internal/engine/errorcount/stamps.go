package errorcount

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The errors of a trace with logged exceptions depend on two tenants, so no querier can cache them. Their caller does,
// and learns from stamps which traces it has to read again. A stamp costs a small part of reading a trace, and stays
// the same while the spans move from an ingester into ever larger blocks.

// Stamper stamps the traces of a tenant. Queriers implement it.
type Stamper interface {
	StampTraces(context.Context, tenant.ID, *StampRequest) (*StampAnswer, error)
}

// AskStamps asks q, which must be a Stamper.
func AskStamps(ctx context.Context, q any, id tenant.ID, r *StampRequest) (*StampAnswer, error) {
	if s, ok := q.(Stamper); ok {
		return s.StampTraces(ctx, id, r)
	}
	return nil, fmt.Errorf("bug: %T cannot stamp traces", q)
}

// StampRequest selects spans that start in [Start, End), in Unix nanoseconds. Processes exchange it and the answer
// by the names of their fields.
type StampRequest struct {
	// Where is a TraceQL condition on single spans.
	Where      string
	Start, End uint64
	// Traces, if not empty, lists the only traces to stamp, in ascending order.
	Traces []trace.ID `cbor:",omitempty"`
	// Limit is the number of traces in the answer.
	Limit int
}

// Within returns the time range of the request.
func (r *StampRequest) Within() storage.TimeRange {
	return storage.TimeRange{Start: r.Start, End: r.End}
}

// Stamp describes the selected spans of a trace.
type Stamp struct {
	_     struct{} `cbor:",toarray"`
	Trace trace.ID
	Spans int
	// Sum is the sum of a hash of each span's start and of the weight that retention rules have given it.
	Sum uint64
	// First and Last are the earliest and the latest start.
	First, Last uint64
	// Batch is the same for traces that are stored together, and larger for newer ones. Reading traces in that order
	// decodes each batch once.
	Batch uint64
}

// Add adds other spans of the same trace.
func (s *Stamp) Add(o *Stamp) {
	s.Spans += o.Spans
	s.Sum += o.Sum
	s.First = min(s.First, o.First)
	s.Last = max(s.Last, o.Last)
	s.Batch = max(s.Batch, o.Batch)
}

// StampBytes is the memory of a Stamp.
const StampBytes = int64(unsafe.Sizeof(Stamp{}))

// StampAnswer has a stamp for each trace with selected spans. A trace shows the same spans as before if its Spans and
// Sum, the condition, and the Version of the answer are the same.
type StampAnswer struct {
	// Stamps is sorted by descending Last.
	Stamps []Stamp
	// More is set if the limit has left out older traces. A stamp may then lack spans that are older than all stamps.
	More bool
	// Version is like that of a traceql.SearchAnswer.
	Version uint64

	Completeness traceql.Completeness
}

// Fold sorts Stamps, makes one of those of the same trace, and keeps the newest.
func (a *StampAnswer) Fold(limit int) {
	at := make(map[trace.ID]int, len(a.Stamps))
	folded := a.Stamps[:0]
	for _, s := range a.Stamps {
		n, known := at[s.Trace]
		if !known {
			at[s.Trace] = len(folded)
			folded = append(folded, s)
			continue
		}
		folded[n].Add(&s)
	}
	slices.SortFunc(folded, func(a, b Stamp) int {
		if a.Last != b.Last {
			return cmp.Compare(b.Last, a.Last)
		}
		return bytes.Compare(a.Trace[:], b.Trace[:])
	})
	a.More = a.More || len(folded) > limit
	a.Stamps = folded[:min(len(folded), limit)]
}

// MergeStamps merges the answers of shards, without their Completeness.
func MergeStamps(r *StampRequest, parts []*StampAnswer) *StampAnswer {
	out := new(StampAnswer)
	for i, p := range parts {
		out.Stamps = append(out.Stamps, p.Stamps...)
		out.More = out.More || p.More
		if i == 0 {
			out.Version = p.Version
		} else if p.Version != out.Version { // a querier may not know of a deletion yet
			out.Version = 0
		}
	}
	out.Fold(r.Limit)
	return out
}
