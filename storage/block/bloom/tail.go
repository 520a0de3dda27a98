package bloom

import (
	"fmt"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// Tail locates the traces of a bloom object in data.parquet.
type Tail struct {
	// Ambiguous lists, in ascending order, the out-of-window traces that the filter also matches as normal
	// traces. With it the kind of every trace in the block is certain, so a lookup reads rows in only one
	// place.
	Ambiguous []trace.ID
	// The row groups that contain the object's normal and out-of-window traces.
	Normal, OutOfWindow []RowGroupPlace
}

// RowGroupPlace is the location of a row group in data.parquet.
type RowGroupPlace struct {
	Number        int
	Offset, Bytes uint64               // of its pages
	IndexBytes    uint64               // of its row-group index, which follows them
	First         trace.ID             // trace of the first row
	Cut           bool                 // First may begin in the previous row group
	Index         *index.RowGroupIndex // only in version 1, which stores it in the bloom object
}

// End is where the next row group begins.
func (g *RowGroupPlace) End() uint64 { return g.Offset + g.Bytes + g.IndexBytes }

// Same reports whether two locations are equal. For version 1 it compares only the fields that version 1
// stores.
func (g *RowGroupPlace) Same(o *RowGroupPlace) bool {
	return g.Number == o.Number && g.Offset == o.Offset && g.Bytes == o.Bytes && g.First == o.First &&
		(g.Index != nil || g.IndexBytes == o.IndexBytes && g.Cut == o.Cut)
}

// AppendTail encodes a tail.
//
//	ambiguous: count, IDs of 16 bytes
//	row groups of normal traces, those of the others: count, per row group: number - the last one's,
//	  offset - the end of the last one, bytes, bytes of the row-group index, whether it begins
//	  within a trace, ID of that trace or of the first one, 16 bytes
func AppendTail(e *index.Encoder, t *Tail) {
	e.Uvarint(uint64(len(t.Ambiguous)))
	for i := range t.Ambiguous {
		e.Raw(t.Ambiguous[i][:])
	}
	var last RowGroupPlace
	for _, list := range [][]RowGroupPlace{t.Normal, t.OutOfWindow} {
		e.Uvarint(uint64(len(list)))
		for i := range list {
			g := &list[i]
			e.Uvarint(uint64(g.Number - last.Number))
			e.Uvarint(g.Offset - last.End())
			e.Uvarint(g.Bytes)
			e.Uvarint(g.IndexBytes)
			e.Bool(g.Cut)
			e.Raw(g.First[:])
			last = *g
		}
	}
}

func parseBloomTail(raw []byte) (*Tail, error) {
	p, t := index.Parser{B: raw}, new(Tail)
	id := func() (id trace.ID) {
		copy(id[:], p.Raw(len(id)))
		return id
	}
	t.Ambiguous = make([]trace.ID, p.Count(16))
	for i := range t.Ambiguous {
		t.Ambiguous[i] = id()
	}
	var last RowGroupPlace
	for _, list := range []*[]RowGroupPlace{&t.Normal, &t.OutOfWindow} {
		*list = make([]RowGroupPlace, p.Count(21))
		for i := range *list {
			g := &(*list)[i]
			*g = RowGroupPlace{Number: last.Number + int(p.Uint32v()), Offset: last.End() + p.Uvarint(), Bytes: p.Uvarint(), IndexBytes: p.Uvarint(), Cut: p.Bool(), First: id()}
			if g.Offset < last.End() || g.Offset+g.Bytes < g.Offset || g.End() < g.Offset+g.Bytes {
				p.Fail()
			}
			last = *g
		}
	}
	if !p.End() {
		return nil, object.Corruptf("bloom tail")
	}
	return t, nil
}

// DecodeTail decodes the tail of a bloom object: the TailLength bytes at offset Probe. outOfWindow is the
// object's Wild flag in meta.json. The result aliases stored.
func (h *Header) DecodeTail(stored []byte, outOfWindow bool) (*Tail, error) {
	if uint64(len(stored)) != h.TailLength {
		return nil, object.Corruptf("bloom tail of %d bytes: want %d", len(stored), h.TailLength)
	}
	raw, err := index.Unpack(h.TailCodec, h.TailRaw, h.TailCRC, stored)
	if err != nil {
		return nil, fmt.Errorf("bloom tail: %w", err)
	}
	if h.Version > 1 {
		return parseBloomTail(raw)
	}
	first, list, err := index.ParseRowGroupIndexes(raw)
	if err != nil {
		return nil, fmt.Errorf("bloom tail: %w", err)
	}
	groups := make([]RowGroupPlace, len(list))
	for i := range list {
		a := &list[i]
		if len(a.PageIDs) == 0 {
			return nil, object.Corruptf("bloom tail: row group %d has no pages", first+i)
		}
		rg := &a.Index.RowGroups[0]
		groups[i] = RowGroupPlace{Number: first + i, Offset: rg.Offset, Bytes: rg.Bytes, First: a.PageIDs[0], Cut: true, Index: a}
	}
	if outOfWindow {
		return &Tail{OutOfWindow: groups}, nil
	}
	return &Tail{Normal: groups}, nil
}

// IsOutOfWindow reports whether a trace is out of window. may holds the kinds that the filter matched for
// it.
func (t *Tail) IsOutOfWindow(id *trace.ID, may meta.Kinds) bool {
	if may != meta.NormalTraces|meta.OutOfWindowTraces {
		return may == meta.OutOfWindowTraces
	}
	_, ambiguous := slices.BinarySearchFunc(t.Ambiguous, id, func(a trace.ID, id *trace.ID) int { return meta.CompareIDs(&a, id) })
	return ambiguous
}

// Groups returns the consecutive row groups that may contain rows of a trace.
func (t *Tail) Groups(id *trace.ID, outOfWindow bool) []RowGroupPlace {
	list := t.Normal
	if outOfWindow {
		list = t.OutOfWindow
	}
	from := sort.Search(len(list), func(i int) bool { return meta.CompareIDs(&list[i].First, id) >= 0 })
	to := from + sort.Search(len(list)-from, func(i int) bool { return meta.CompareIDs(&list[from+i].First, id) > 0 })
	if from > 0 && (from == to || list[from].Cut) {
		from--
	}
	return list[from:to]
}

// Cost estimates the memory of the tail in bytes.
func (t *Tail) Cost() int64 {
	n := int64(256 + 16*len(t.Ambiguous) + 80*(len(t.Normal)+len(t.OutOfWindow)))
	for _, list := range [][]RowGroupPlace{t.Normal, t.OutOfWindow} {
		for i := range list {
			if a := list[i].Index; a != nil {
				x := a.Index
				if i > 0 {
					x.Tables = index.Tables{} // the row groups share the tables
				}
				n += x.Cost()
			}
		}
	}
	return n
}
