package traceql

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// TraceFilter narrows a search by trace ID.
type TraceFilter struct {
	// IDs, if not empty, lists the only traces to return, in ascending order.
	IDs []trace.ID
	// MaxHash is the largest SampleHash of a trace to return. With math.MaxUint64 it excludes none.
	MaxHash uint64
	// MaxSpans, if above 0, lets the search look at only about so many spans of blocks, if they hold at least twice
	// as many. It then reads a random sample of their row groups, and sets TraceMatch.OneIn and Completeness.Sampled.
	MaxSpans int64 `json:",omitempty"`
	// Blocks, if not empty, takes the place of MaxSpans. It has the TraceMatch.OneIn of some blocks, by their names as
	// sources. The search leaves out those with 0, and the traces of several sources if those are few.
	Blocks map[string]float64 `json:",omitempty"`
	// Once says that the caller keeps the spans. The search then decodes only their pages, and caches no columns for them.
	// A summary may have only the ID, the times and Spans.
	Once bool `json:",omitempty"`
	// Brief lets the search return the spans of a trace as one spanset in any order, without IDs, names and starts. End
	// is then the duration, and the attributes are nestedSetLeft, span:weight and status. This reads only small
	// columns, and a repeat reads only the row groups that are new or that an end of its time range cuts. A summary
	// may have only the ID, the times, Spans and Errors.
	Brief bool `json:",omitempty"`
}

// SampleHash orders traces for uniform sampling. It mixes all 128 bits, because samplers in front of Clew
// select by the last 56, and some generators put the time into the first 32.
func SampleHash(id *trace.ID) uint64 { return xxhash.Sum64(id[:]) }

// Has reports whether a trace passes the filter. A nil filter passes all.
func (f *TraceFilter) Has(id *trace.ID) bool {
	if f == nil {
		return true
	}
	if f.MaxHash < math.MaxUint64 && SampleHash(id) > f.MaxHash {
		return false
	}
	// A search tests every trace of its range, so most comparisons are of one number.
	high := binary.BigEndian.Uint64(id[:])
	at := sort.Search(len(f.IDs), func(i int) bool {
		own := binary.BigEndian.Uint64(f.IDs[i][:])
		return own > high || own == high && bytes.Compare(f.IDs[i][:], id[:]) >= 0
	})
	return len(f.IDs) == 0 || at < len(f.IDs) && f.IDs[at] == *id
}
