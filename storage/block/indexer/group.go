package indexer

import (
	"encoding/binary"
	"math/bits"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// RowGroup is a row group that is being built. Its rows are copied into one slice, so that building the
// columns reads memory sequentially.
type RowGroup struct {
	First       int // position in the block of the first row
	Rows        []columns.Row
	Fields      Fields // see ReadFields
	OutOfWindow bool
	Pages       []int // ends of pages, in rows of the group
	// Traces lists the traces of the rows, in order.
	Traces []TracePart
	// For each row, Parents holds 1 + the position of its parent in the block, or 0. Subtree holds the
	// number of rows in the subtree that starts at the row.
	Parents, Subtree []uint32
	// Before returns the parent at a position in an earlier row group.
	Before func(at uint32) Ancestor

	// Attribute returns the values of promoted attribute i. They are valid until the next row
	// group. Several parts of a block ask for them.
	Attribute func(i int) (*AttrValues, error)
	// attrs_rest, events, links and span_rest
	Rest, Events, Links, SpanRest Blobs
	Messages                      Blobs // status messages
}

// TracePart is a trace, or a part of one.
type TracePart struct {
	ID   trace.ID
	Rows int  // in the row group
	Cut  bool // the trace continues in the next row group
}

// Ancestor holds the fields of a parent span that are needed to index its children.
type Ancestor struct {
	ID trace.SpanID
	Op uint32
}

// AncestorOf returns the Ancestor of a row.
func AncestorOf(r *columns.Row) Ancestor {
	return Ancestor{ID: r.SpanID, Op: r.Op}
}

// AttrValues are the values of one promoted attribute in one row group.
type AttrValues struct {
	Present Presence
	Codes   []uint32   // codes in Dict, or 0 and 1 for bools
	Nums    []uint64   // ints and doubles
	Dict    dictionary // of strings, bytes and any
}

// dictionary maps codes to values.
type dictionary interface {
	Len() int
	Value(code uint32) []byte
	// Distinct reports whether equal values have equal codes.
	Distinct() bool
}

// Presence says which rows of a row group have a value: bit i%8 of byte i/8.
type Presence []byte

// Set records that a row has a value.
func (p Presence) Set(row int) { p[row>>3] |= 1 << (row & 7) }

// word returns the bits of the 64 rows starting at row 64*n.
func (p Presence) word(n uint32) (w uint64) {
	b := p[n*8:]
	if len(b) >= 8 {
		return binary.LittleEndian.Uint64(b)
	}
	for i, v := range b {
		w |= uint64(v) << (8 * i)
	}
	return w
}

// AppendRange appends the bits of the rows [from, to) to dst, padded with zeros, and returns how many are
// set.
func (p Presence) AppendRange(dst []byte, from, to int) (out []byte, n int) {
	shift, i := from&7, from
	for ; i+64 <= to && i>>3+8 < len(p); i += 64 {
		w := binary.LittleEndian.Uint64(p[i>>3:])>>shift | uint64(p[i>>3+8])<<1<<(63-shift)
		n += bits.OnesCount64(w)
		dst = binary.LittleEndian.AppendUint64(dst, w)
	}
	for ; i < to; i += 8 {
		b := p[i>>3] >> shift
		if shift > 0 && i>>3+1 < len(p) {
			b |= p[i>>3+1] << (8 - shift)
		}
		if to-i < 8 {
			b &= 1<<(to-i) - 1
		}
		n += bits.OnesCount8(b)
		dst = append(dst, b)
	}
	return dst, n
}

// Blobs are the values of one column of byte strings.
type Blobs struct {
	Rows []uint32
	Vals [][]byte
}

// Add gives a row its value. Rows come in ascending order.
func (b *Blobs) Add(row uint32, val []byte) {
	b.Rows = append(grow.Doubling(b.Rows, 1), row)
	b.Vals = append(grow.Doubling(b.Vals, 1), val)
}

func (b *Blobs) reset() {
	clear(b.Vals)
	b.Rows, b.Vals = b.Rows[:0], b.Vals[:0]
}

// Reset empties g.
func (g *RowGroup) Reset() {
	g.Rows, g.Pages, g.Traces = g.Rows[:0], g.Pages[:0], g.Traces[:0]
	for _, b := range []*Blobs{&g.Rest, &g.Events, &g.Links, &g.SpanRest, &g.Messages} {
		b.reset()
	}
}

// pageIDs returns the trace ID of the first row of each page.
func (g *RowGroup) pageIDs() []trace.ID {
	out := make([]trace.ID, len(g.Pages))
	first, n, end := 0, 0, g.Traces[0].Rows
	for i := range out {
		for first >= end {
			n++
			end += g.Traces[n].Rows
		}
		out[i], first = g.Traces[n].ID, g.Pages[i]
	}
	return out
}

// Zones fills in the zone maps of the row group and its pages.
func (g *RowGroup) Zones(rg *index.RowGroup) {
	from := 0
	for _, to := range g.Pages {
		z := index.PageZone{FirstRow: uint32(g.First + from), Rows: uint32(to - from), MinStart: ^uint64(0), MinDur: 1<<63 - 1, MaxDur: -1 << 63}
		for i := from; i < to; i++ {
			r := &g.Rows[i]
			d := int64(r.End - r.Start) // as sent, so possibly negative; see index.RowGroup
			z.MinStart, z.MaxStart = min(z.MinStart, r.Start), max(z.MaxStart, r.Start)
			z.MinDur, z.MaxDur = min(z.MinDur, d), max(z.MaxDur, d)
			rg.MaxEnd = max(rg.MaxEnd, r.End)
			if r.Status == storage.StatusError {
				rg.Errors++
			}
		}
		rg.Pages = append(rg.Pages, z)
		from = to
	}
	rg.MinStart, rg.MinDuration, rg.MaxDuration = ^uint64(0), 1<<63-1, -1<<63
	for i := range rg.Pages {
		z := &rg.Pages[i]
		rg.MinStart, rg.MaxStart = min(rg.MinStart, z.MinStart), max(rg.MaxStart, z.MaxStart)
		rg.MinDuration, rg.MaxDuration = min(rg.MinDuration, z.MinDur), max(rg.MaxDuration, z.MaxDur)
	}
}
