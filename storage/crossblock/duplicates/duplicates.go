// Package duplicates finds duplicate spans across two sources. Duplicates arise when a push is retried or is
// taken over by another ingester. Most traces that are in two sources have no duplicates: some of their
// spans just arrived later. The search narrows in stages:
//
//	hashes of trace IDs ─► traces in both ─► spans with the same start ─► and ID ─► trace.Identity
//
// Spans that remain may still be copies of one span that differ (differing.go).
//
// The compared spans are immutable, so a result never goes stale. Results are cached for each pair of
// sources, and those for blocks are also stored in the duplicate index (Table). A query that counts
// individual spans can then skip the duplicates in the later source without joining traces.
package duplicates

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// Copies lists the spans of the later source that are also in the earlier source.
type Copies struct {
	traces    []copied
	tooLarge  []trace.ID
	differing []Differing
	spans     []uint32 // for partly duplicated traces, the indexes of the duplicates within the trace
}

// copied is the compact form of a Trace.
type copied struct {
	hash         uint64 // hash of the trace ID
	trace, first uint32 // indexes of the trace in the later and the earlier source
	from, to     uint32 // range in Copies.spans; empty if all spans of the trace are duplicates
}

// Trace is a trace that has duplicate spans.
type Trace struct {
	Hash  uint64   // traceindex.Hash of its ID
	Place uint32   // index in the later source
	First uint32   // index in the earlier source
	Spans []uint32 // indexes of the duplicates within the trace; nil means all spans
}

// Each calls yield for every trace with duplicates, in the order of the later source. A nil *Copies is
// empty.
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

// At returns the trace with the given index in the later source. ok is false if it has no duplicates.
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

// Has reports whether a span of the trace with the given index in the later source is a duplicate.
func (c *Copies) Has(place, span uint32) bool {
	t, ok := c.At(place)
	return ok && (t.Spans == nil || slices.Contains(t.Spans, span))
}

// TooLarge returns the traces that had too many spans to be compared.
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
	return 24*len(c.traces) + 4*len(c.spans) + 16*len(c.tooLarge) + differingBytes*len(c.differing)
}

// InTraces returns the duplicates in the traces for whose hashes keep is true.
func (c *Copies) InTraces(keep func(hash uint64) bool) *Copies {
	return &Copies{traces: slices.DeleteFunc(slices.Clone(c.traces), func(t copied) bool { return !keep(t.hash) }), spans: c.spans}
}

// Len returns the number of traces with duplicates.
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
