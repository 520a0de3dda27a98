package parquet

import (
	"fmt"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// SQLColumns lists the columns that only SQL engines read, in file order. The index does not know them.
var SQLColumns = []string{"resource_json", "scope_json", "attrs_json", "events_json", "links_json"}

// isForSQL also recognizes the columns that later releases add to SQLColumns.
func isForSQL(name string) bool {
	return strings.HasSuffix(name, "_json") && !strings.HasPrefix(name, "s.")
}

// originalKey is the key, in the metadata of a readable copy, of the location of the original chunk.
const originalKey, originalFormat = "clew.original", "%d %d"

// BeginCopy makes the next chunk a readable copy of a column of the current row group. The footer will
// point to the copy.
func (f *Writer) BeginCopy(column int) { f.next = column }

// replace puts a readable copy in the place of a chunk.
func (c *parquetChunk) replace(by parquetChunk) {
	where := fmt.Sprintf(originalFormat, c.FileOffset, c.MetaData.TotalCompressedSize)
	by.MetaData.KeyValueMetadata = thrift.Slice[format.KeyValue]{{Key: originalKey, Value: where}}
	*c = by
}

// parquetStatistics distinguishes an empty bound from a missing one, which is nil.
type parquetStatistics struct {
	NullCount int64   `thrift:"3,required"`
	MaxValue  *[]byte `thrift:"5,optional"`
	MinValue  *[]byte `thrift:"6,optional"`
}

// Describe gives statistics to the chunk that was ended last. The bounds are PLAIN values without a length,
// and need not be among the chunk's values. They are omitted if one of them is nil.
func (f *Writer) Describe(nulls int, lo, hi []byte) {
	s := &parquetStatistics{NullCount: int64(nulls)}
	if lo != nil && hi != nil {
		lo, hi := slices.Clone(lo), slices.Clone(hi)
		s.MinValue, s.MaxValue = &lo, &hi
	}
	f.group.Columns[f.last].MetaData.Statistics = s
}
