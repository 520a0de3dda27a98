package indexer

import (
	"encoding/binary"
	"math/bits"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// RowGroup is one row group being made: its rows copied together, so that the
// columns are then made from memory that lies in order.
type RowGroup struct {
	First       int // position in the block of the first row
	Rows        []columns.Row
	OutOfWindow bool
	Pages       []int // ends of pages, in rows of the group
	// Traces are those of the rows, in their order.
	Traces []TracePart
	// Parents has, by row, 1 + the position of its parent in the block, or 0;
	// subtree the rows of the subtree that begins there.
	Parents, Subtree []uint32
	// Before returns what is needed of a parent that is in a row group before this
	// one, by its position.
	Before func(at uint32) Ancestor

	// Attribute returns the values of promoted attribute i. They are valid until the next
	// call.
	Attribute func(i int) (*AttrValues, error)
	// attrs_rest, events, links and span_rest
	Rest, Events, Links, SpanRest Blobs
	Messages                      Blobs // status messages
}

// TracePart is a trace, or a part of one.
type TracePart struct {
	ID   trace.ID
	Rows int  // in the row group
	Cut  bool // it goes on in the next one
}

// Ancestor is what a child asks of its parent.
type Ancestor struct {
	ID       trace.SpanID
	Op       uint32
	Failed   bool
	Duration int64
}

// AncestorOf is what children ask of a row.
func AncestorOf(r *columns.Row) Ancestor {
	return Ancestor{ID: r.SpanID, Op: r.Op, Failed: r.Status == storage.StatusError, Duration: r.Duration()}
}

// AttrValues are the values of one promoted attribute in one row group.
type AttrValues struct {
	Present Presence
	Codes   []uint32   // codes in dict, or of bools 0 and 1
	Nums    []uint64   // ints and doubles
	Dict    dictionary // of strings, bytes and any
}

// dictionary is what codes stand for.
type dictionary interface {
	Len() int
	Value(code uint32) []byte
	// Distinct reports whether equal values have equal codes.
	Distinct() bool
}

// Presence says which rows of a row group have a value: bit i%8 of byte i/8.
type Presence []byte

// Set says that a row has a value.
func (p Presence) Set(row int) { p[row>>3] |= 1 << (row & 7) }

// word returns the bits of the rows from 64 n on.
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

// ranks appends how many values there are before each 64 rows.
func (p Presence) ranks(dst []uint32) []uint32 {
	sum := uint32(0)
	for n := range uint32(len(p)+7) / 8 {
		dst = append(dst, sum)
		sum += uint32(bits.OnesCount64(p.word(n)))
	}
	return dst
}

// AppendRange appends the bits of the rows [from, to) to dst, zeros behind them,
// and counts them.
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
	b.Rows, b.Vals = append(b.Rows, row), append(b.Vals, val)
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

// Zones fills the bounds of the row group and its pages.
func (g *RowGroup) Zones(rg *index.RowGroup) {
	from := 0
	for _, to := range g.Pages {
		z := index.PageZone{FirstRow: uint32(g.First + from), Rows: uint32(to - from), MinStart: ^uint64(0), MinDur: 1<<63 - 1, MaxDur: -1 << 63}
		for i := from; i < to; i++ {
			r := &g.Rows[i]
			d := int64(r.End - r.Start) // as it was sent, see RowGroup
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
