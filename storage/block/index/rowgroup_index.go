package index

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"sort"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// RowGroupIndex follows each row group in data.parquet, where other Parquet readers ignore it. It holds
// everything that a lookup by ID needs to decode the row group, so one request fetches both.
//
//	crc32c u32 of what is stored | codec u16 | 0 u16 | raw length u64 | stored
//
// Table entries have the same numbers as in the block. Entries that the row group does not refer to are
// empty.
type RowGroupIndex struct {
	// Index has Columns, Tables and a single row group, without zone maps and small dictionaries. Rows are
	// numbered as in the block.
	Index Index
	// PageIDs has, for each page, the trace ID of its first row.
	PageIDs []trace.ID
}

const rowGroupIndexHeaderSize = 16

// PackRowGroupIndex compresses a row-group index and prepends its header.
func PackRowGroupIndex(raw []byte) []byte {
	p := Pack(0, raw)
	b := make([]byte, 0, rowGroupIndexHeaderSize+len(p.Stored))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(p.Stored, object.Castagnoli))
	b = binary.LittleEndian.AppendUint16(b, p.Codec)
	b = binary.LittleEndian.AppendUint16(b, 0)
	b = binary.LittleEndian.AppendUint64(b, p.Raw)
	return append(b, p.Stored...)
}

// UnpackRowGroupIndex is the inverse of PackRowGroupIndex.
func UnpackRowGroupIndex(b []byte) ([]byte, error) {
	if len(b) < rowGroupIndexHeaderSize {
		return nil, object.Corruptf("row-group index of %d bytes", len(b))
	}
	raw, err := Unpack(binary.LittleEndian.Uint16(b[4:]), binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint32(b), b[rowGroupIndexHeaderSize:])
	if err != nil {
		return nil, fmt.Errorf("row-group index: %w", err)
	}
	return raw, nil
}

// OpenRowGroupIndex decodes a stored row-group index. The result aliases b.
func OpenRowGroupIndex(b []byte) (*RowGroupIndex, error) {
	raw, err := UnpackRowGroupIndex(b)
	if err != nil {
		return nil, err
	}
	_, list, err := ParseRowGroupIndexes(raw)
	if err == nil && len(list) != 1 {
		err = object.Corruptf("row-group index of %d row groups", len(list))
	}
	if err != nil {
		return nil, err
	}
	return &list[0], nil
}

// References lists the numbers of the table entries that a row group refers to, in ascending order.
type References struct {
	Resources, Scopes, Shapes []uint32
}

// AppendRowGroupIndex encodes the row-group index of one row group. A version 1 bloom object has
// the same data for several consecutive row groups.
//
//	number of the first row group | its first row | behind their length each: the forms of
//	SectionShapes, SectionTables, SectionRowGroups, SectionPages | IDs of the first
//	rows of pages, 16 bytes each
func AppendRowGroupIndex(e *Encoder, x *Index, number int, groups []RowGroup, use *References, pageIDs []trace.ID) {
	rows, plain := uint32(0), make([]RowGroup, len(groups))
	for i := range groups {
		rows += groups[i].Rows
		plain[i] = withoutZones(&groups[i])
	}
	e.Uvarint(uint64(number))
	e.Uvarint(uint64(groups[0].FirstRow))
	var s Encoder
	AppendShapes(&s, rows, x.Columns, x.Tables.Shapes, use)
	e.section(&s)
	s.B = s.B[:0]
	AppendTables(&s, &x.Tables, use)
	e.section(&s)
	s.B = s.B[:0]
	AppendRowGroups(&s, plain, x.Columns)
	e.section(&s)
	s.B = s.B[:0]
	AppendPages(&s, groups)
	e.section(&s)
	for i := range pageIDs {
		e.Raw(pageIDs[i][:])
	}
}

// withoutZones returns g without the metadata that is used for pruning.
func withoutZones(g *RowGroup) RowGroup {
	out := RowGroup{Rows: g.Rows, Wild: g.Wild, Offset: g.Offset, Bytes: g.Bytes}
	for i := range g.Pages {
		out.Pages = append(out.Pages, PageZone{Rows: g.Pages[i].Rows})
	}
	for i := range g.Chunks {
		c := &g.Chunks[i]
		out.Chunks = append(out.Chunks, Chunk{Nulls: c.Nulls, DictValues: c.DictValues})
	}
	return out
}

// ParseRowGroupIndexes decodes the output of AppendRowGroupIndex. In a version 1 bloom object, that covers
// several consecutive row groups with shared tables. first is the number of the first row group.
func ParseRowGroupIndexes(raw []byte) (first int, list []RowGroupIndex, err error) {
	p := Parser{B: raw}
	var x Index
	group, row := p.Uvarint(), uint64(p.Uint32v())
	shapes, tables, groups, pages := p.section(), p.section(), p.section(), p.section()
	parseShapes(&shapes, &x)
	x.Tables.Resources, x.Tables.Scopes = ParseTables(&tables)
	ParseRowGroups(&groups, &x)
	if !shapes.End() || !tables.End() || !groups.End() || p.bad || group > math.MaxInt32 || row+uint64(x.Rows) > math.MaxUint32 {
		return 0, nil, object.Corruptf("row-group index")
	}
	ParsePages(&pages, x.RowGroups)
	list = make([]RowGroupIndex, len(x.RowGroups))
	for i := range x.RowGroups {
		g := &x.RowGroups[i]
		g.FirstRow += uint32(row)
		for j := range g.Pages {
			g.Pages[j].FirstRow += uint32(row)
		}
		ids := p.Raw(16 * len(g.Pages))
		if p.bad {
			break
		}
		a := RowGroupIndex{Index: Index{Rows: g.Rows, Columns: x.Columns, Tables: x.Tables, RowGroups: x.RowGroups[i : i+1 : i+1]}, PageIDs: make([]trace.ID, len(g.Pages))}
		for j := range a.PageIDs {
			a.PageIDs[j] = trace.ID(ids[16*j:])
		}
		list[i] = a
	}
	if !pages.End() || !p.End() {
		return 0, nil, object.Corruptf("row-group index")
	}
	return int(group), list, nil
}

// Pages returns the pages [from, to) that can hold rows of a trace.
func (a *RowGroupIndex) Pages(id *trace.ID) (from, to int) {
	ids := a.PageIDs
	from = sort.Search(len(ids), func(i int) bool { return bytes.Compare(ids[i][:], id[:]) >= 0 })
	to = from + sort.Search(len(ids)-from, func(i int) bool { return bytes.Compare(ids[from+i][:], id[:]) > 0 })
	if from > 0 {
		from-- // the trace may begin in the previous page
	}
	return from, to
}

// Cost estimates the memory of the row-group index in bytes.
func (a *RowGroupIndex) Cost() int64 { return a.Index.Cost() + 16*int64(len(a.PageIDs)) }
