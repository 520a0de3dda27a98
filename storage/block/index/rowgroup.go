package index

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/page"
)

// RowGroup is one row group of data.parquet. It holds whole traces, unless a trace exceeds the target size
// of a row group.
type RowGroup struct {
	FirstRow, Rows uint32
	Offset, Bytes  uint64 // of the row group's bytes in data.parquet
	Wild           bool   // holds out-of-window traces; these groups come last
	MinStart       uint64 // smallest and largest start, largest end of a span
	MaxStart       uint64
	MaxEnd         uint64
	MinDuration    int64 // smallest and largest end - start, below 0 if a span ends before it starts
	MaxDuration    int64
	Errors         uint32 // spans with error status
	Chunks         []Chunk
	Pages          []PageZone // one per page; every column has the same pages
	Shapes         []uint32   // sorted; shapes present
}

// Chunk is one column of one row group.
type Chunk struct {
	// Dict is the dictionary page; Size 0 if there is none.
	Dict       page.Place
	DictValues uint32
	// Pages are the data pages, parallel to RowGroup.Pages; nil if every value
	// is null (Nulls is then RowGroup.Rows, and there is nothing to read).
	Pages []page.Place
	Nulls uint32
	// Min and Max bound the values of Int32 and Int64 columns.
	Min, Max int64
	// Small lists the dictionary values of a ByteArray column in code order. It is nil if there are more
	// than 256 values or they exceed 8 KiB.
	Small *Texts
	// Ints lists the values of an Int32 or Int64 column, ascending, if there are
	// at most 256; else nil.
	Ints []int64
}

// PageZone is the zone map of one page. It applies to that page in every column of the row group.
type PageZone struct {
	FirstRow           uint32 // in the block
	Rows               uint32
	MinStart, MaxStart uint64
	MinDur, MaxDur     int64
}

// Extent returns the byte range of the chunk's pages.
func (c *Chunk) Extent() (from, to uint64) {
	if c.Dict.Size > 0 {
		from, to = c.Dict.Offset, c.Dict.Offset+uint64(c.Dict.Size)
	} else if len(c.Pages) > 0 {
		from, to = c.Pages[0].Offset, c.Pages[0].Offset
	}
	if n := len(c.Pages); n > 0 {
		to = c.Pages[n-1].Offset + uint64(c.Pages[n-1].Size)
	}
	return from, to
}

// Empty reports whether the chunk has only nulls, and therefore no pages.
func (c *Chunk) Empty(rg *RowGroup) bool { return c.Pages == nil && c.Nulls == rg.Rows }

// Each calls yield with every number in [0, limit) that the chunk may contain, until yield returns false.
func (c *Chunk) Each(limit int, yield func(n int) bool) {
	if c.Ints != nil {
		for _, n := range c.Ints {
			if uint64(n) < uint64(limit) && !yield(int(n)) {
				return
			}
		}
		return
	}
	for n := max(c.Min, 0); n <= c.Max && n < int64(limit); n++ {
		if !yield(int(n)) {
			return
		}
	}
}

// MayHold reports whether a value may be among those of an integer column.
func (c *Chunk) MayHold(v int64) bool {
	if c.Ints == nil {
		return v >= c.Min && v <= c.Max
	}
	_, found := slices.BinarySearch(c.Ints, v)
	return found
}

// SmallMayHold reports whether a chunk of byte arrays may contain text.
func SmallMayHold(c *Chunk, text string) bool {
	return c.Small == nil || c.Small.Any(func(v []byte) bool { return string(v) == text })
}

// Inverted reports whether any span of the row group ends before it starts.
func (rg *RowGroup) Inverted() bool { return rg.MinDuration < 0 }

// Size limits of Chunk.Small and Chunk.Ints.
const (
	MaxSmallValues = 256
	MaxSmallBytes  = 8 << 10
)
