// Package copies finds the spans that two sources both have, because a push was repeated or
// taken up by another ingester. Most traces that two sources share have none in common: their
// later spans came later.
//
//	hashes of trace IDs ─► traces in both ─► spans with the same start ─► and ID ─► trace.Identity
//
// What was found holds for ever, as the spans that are compared never change. So it is
// remembered for each pair (Index), of blocks in the store too (Table). A query that counts single
// spans passes over the copies in the later one, without putting traces together.
package copies

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// Copies are spans of one source, the later one, that another one has too.
type Copies struct {
	traces   []copied
	tooLarge []trace.ID
	spans    []uint32 // places of spans in their trace, of traces that are copied in part
}

// copied is a trace with copies.
type copied struct {
	hash         uint64 // of its ID
	trace, first uint32 // its places in the later and in the earlier source
	from, to     uint32 // in spans; all spans of the trace are copies if these are equal
}

// Trace is a trace with copies.
type Trace struct {
	Hash  uint64   // traceindex.Hash of its ID
	Place uint32   // in the later source
	First uint32   // in the earlier one
	Spans []uint32 // which of its spans are copies, by their places; nil: all
}

// Each calls yield for every trace with copies, in the order of the later source. A nil *Copies
// has none.
func (c *Copies) Each(yield func(Trace) bool) {
	if c == nil {
		return
	}
	for _, t := range c.traces {
		if !yield(c.traceOf(t)) {
			return
		}
	}
}

func (c *Copies) traceOf(t copied) Trace {
	out := Trace{Hash: t.hash, Place: t.trace, First: t.first}
	if t.from < t.to {
		out.Spans = c.spans[t.from:t.to]
	}
	return out
}

// At returns the trace at a place of the later source; ok is false if it has no copies.
func (c *Copies) At(place uint32) (t Trace, ok bool) {
	if c == nil {
		return t, false
	}
	i, ok := slices.BinarySearchFunc(c.traces, place, func(t copied, place uint32) int { return cmp.Compare(t.trace, place) })
	if !ok {
		return t, false
	}
	return c.traceOf(c.traces[i]), true
}

// TooLarge returns the traces that were not compared, as they have too many spans.
func (c *Copies) TooLarge() []trace.ID {
	if c == nil {
		return nil
	}
	return c.tooLarge
}

func (c *Copies) bytes() int {
	if c == nil {
		return 0
	}
	return 24*len(c.traces) + 4*len(c.spans) + 16*len(c.tooLarge)
}

// Len returns how many traces have copies.
func (c *Copies) Len() int {
	if c == nil {
		return 0
	}
	return len(c.traces)
}

// AppendHashes adds the hashes by which traces are compared.
func AppendHashes(out []uint64, t *storage.TraceRows) []uint64 {
	for i := range t.IDs {
		out = append(out, traceindex.Hash(&t.IDs[i]))
	}
	return out
}
