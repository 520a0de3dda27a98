// Package parquet writes data.parquet and reads its footer:
//
//	"PAR1"
//	row group:  column: dictionary page, data pages | column … | row-group index | chunks for SQL
//	row group …
//	footer (Thrift): schema, places of all columns, notes | its length u32 | "PAR1"
//
// Package write passes it encoded pages. Queries never need the footer. Package inspect reads the footer
// to check and rebuild the index.
package parquet

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// Writer writes data.parquet. It uses parquet-go's types for the schema and metadata but encodes pages
// itself, because Arrow's encoder takes values instead of the dictionary codes that live columns already
// have. Row groups are written one at a time, and their columns in file order.
type Writer struct {
	Out   *object.Writer
	cols  []index.Column
	Pages *PageWriter
	meta  parquetMeta
	group parquetGroup // being written
	// next and last are the columns of the chunk that is being written, and of the one before it.
	next, last int
}

// Reduced versions of the Parquet footer structures. The parquet-go versions would write fields that Clew
// does not have, such as empty statistics.
type (
	parquetMeta struct {
		Version          int32                              `thrift:"1,required"`
		Schema           thrift.Slice[format.SchemaElement] `thrift:"2,required"`
		NumRows          int64                              `thrift:"3,required"`
		RowGroups        thrift.Slice[parquetGroup]         `thrift:"4,required"`
		KeyValueMetadata thrift.Slice[format.KeyValue]      `thrift:"5,optional"`
		CreatedBy        string                             `thrift:"6,optional"`
		ColumnOrders     thrift.Slice[format.ColumnOrder]   `thrift:"7,optional"`
	}
	parquetGroup struct {
		Columns             thrift.Slice[parquetChunk] `thrift:"1,required"`
		TotalByteSize       int64                      `thrift:"2,required"`
		NumRows             int64                      `thrift:"3,required"`
		FileOffset          int64                      `thrift:"5,optional"`
		TotalCompressedSize int64                      `thrift:"6,optional"`
		Ordinal             int16                      `thrift:"7,optional,writezero"`
	}
	parquetChunk struct {
		FileOffset int64         `thrift:"2,required"`
		MetaData   parquetColumn `thrift:"3,optional"`
	}
	parquetColumn struct {
		Type                  format.Type                            `thrift:"1,required"`
		Encodings             thrift.Slice[format.Encoding]          `thrift:"2,required"`
		PathInSchema          thrift.Slice[string]                   `thrift:"3,required"`
		Codec                 format.CompressionCodec                `thrift:"4,required"`
		NumValues             int64                                  `thrift:"5,required"`
		TotalUncompressedSize int64                                  `thrift:"6,required"`
		TotalCompressedSize   int64                                  `thrift:"7,required"`
		KeyValueMetadata      thrift.Slice[format.KeyValue]          `thrift:"8,optional"`
		DataPageOffset        int64                                  `thrift:"9,required"`
		DictionaryPageOffset  int64                                  `thrift:"11,optional"`
		Statistics            *parquetStatistics                     `thrift:"12,optional"`
		EncodingStats         thrift.Slice[format.PageEncodingStats] `thrift:"13,optional"`
	}
)

const Magic = "PAR1"

// NewWriter begins a file with the given columns and the SQLColumns. It declares the promoted
// attributes of type any as strings, because their readable copies are.
func NewWriter(out *object.Writer, cols []index.Column) (*Writer, error) {
	own := len(cols)
	cols = slices.Clone(cols)
	for _, name := range SQLColumns {
		cols = append(cols, index.Column{Name: name, Physical: page.ByteArray, Optional: true})
	}
	f := &Writer{Out: out, cols: cols, Pages: newPageWriter(out), meta: parquetMeta{Version: 2, CreatedBy: "clew"}}
	f.meta.Schema = append(f.meta.Schema, format.SchemaElement{Name: "span", NumChildren: thrift.New(int32(len(cols)))})
	for i := range cols {
		c := &cols[i]
		e, err := schemaOf(c, c.IsText() || i >= own || c.Attr && c.Type == columns.Any)
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", cols[i].Name, err)
		}
		f.meta.Schema = append(f.meta.Schema, e)
		f.meta.ColumnOrders = append(f.meta.ColumnOrders, format.ColumnOrder{Value: new(format.TypeDefinedOrder)})
	}
	_, _ = io.WriteString(out, Magic) // the object.Writer keeps the error
	return f, nil
}

// schemaOf returns the schema of a column, including the logical type that tells other tools how to
// interpret it.
func schemaOf(c *index.Column, isText bool) (e format.SchemaElement, err error) {
	e = format.SchemaElement{Name: c.Name, RepetitionType: thrift.New(format.Required)}
	if c.Optional {
		e.RepetitionType = thrift.New(format.Optional)
	}
	typ, ok := parquetTypes[c.Physical]
	if !ok {
		return e, fmt.Errorf("unknown physical type %d", c.Physical)
	}
	e.Type = thrift.New(typ)
	switch c.Physical {
	case page.Int64:
		if c.Name == index.StartColumn {
			e.LogicalType.Value = &format.TimestampType{IsAdjustedToUTC: true, Unit: format.TimeUnit{Value: new(format.NanoSeconds)}}
		}
	case page.Fixed8:
		e.TypeLength = thrift.New[int32](8)
	case page.Fixed16:
		e.TypeLength = thrift.New[int32](16)
	case page.ByteArray:
		if isText {
			e.LogicalType.Value, e.ConvertedType = new(format.StringType), thrift.New(deprecated.UTF8)
		}
	}
	return e, nil
}

var parquetTypes = map[page.Physical]format.Type{
	page.Int32: format.Int32, page.Int64: format.Int64, page.Double: format.Double, page.Boolean: format.Boolean,
	page.Fixed8: format.FixedLenByteArray, page.Fixed16: format.FixedLenByteArray, page.ByteArray: format.ByteArray,
}

// BeginGroup starts a row group.
func (f *Writer) BeginGroup(rows int) {
	f.group = parquetGroup{NumRows: int64(rows), Ordinal: int16(min(len(f.meta.RowGroups), math.MaxInt16))}
	f.meta.NumRows += int64(rows)
	f.next = 0
}

// EndChunk ends the column chunk that Pages has written and returns its page locations.
func (f *Writer) EndChunk(rows int) (index.Chunk, error) {
	w, c := f.Pages, &f.cols[f.next]
	m := parquetColumn{
		Type: parquetTypes[c.Physical], PathInSchema: thrift.Slice[string]{c.Name}, Codec: format.Zstd, NumValues: int64(rows),
		DictionaryPageOffset: w.dictOffset, DataPageOffset: w.dataOffset, TotalCompressedSize: w.compressed, TotalUncompressedSize: w.uncompressed,
	}
	begin, encoding := w.dataOffset, format.Encoding(page.EncodingPlain)
	switch {
	case w.chunk.Dict.Size > 0:
		begin = w.dictOffset
		m.Encodings = thrift.Slice[format.Encoding]{page.EncodingRLEDictionary, page.EncodingPlain, page.EncodingRLE}
		m.EncodingStats = thrift.Slice[format.PageEncodingStats]{{PageType: format.DictionaryPage, Encoding: page.EncodingPlain, Count: 1}}
	case c.Physical == page.Int64:
		encoding = page.EncodingDelta
		fallthrough
	default:
		m.Encodings = thrift.Slice[format.Encoding]{encoding, page.EncodingRLE} // RLE is for the definition levels
	}
	for _, e := range slices.Sorted(maps.Keys(w.encodings)) {
		m.EncodingStats = append(m.EncodingStats, format.PageEncodingStats{PageType: format.DataPage, Encoding: format.Encoding(e), Count: w.encodings[e]})
	}
	if chunk := (parquetChunk{FileOffset: begin, MetaData: m}); f.next < len(f.group.Columns) {
		f.group.Columns[f.next].replace(chunk)
	} else {
		f.group.Columns = append(f.group.Columns, chunk)
	}
	f.last, f.next = f.next, len(f.group.Columns)
	return w.chunk, nil
}

// EndGroup ends the row group after the last of its columns.
func (f *Writer) EndGroup() error {
	g := &f.group
	if len(g.Columns) != len(f.cols) {
		return fmt.Errorf("row group %d has %d of %d columns", g.Ordinal, len(g.Columns), len(f.cols))
	}
	g.FileOffset = g.Columns[0].FileOffset
	for k := range g.Columns {
		m := &g.Columns[k].MetaData
		g.TotalByteSize += m.TotalUncompressedSize
		g.TotalCompressedSize += m.TotalCompressedSize
	}
	f.meta.RowGroups = append(f.meta.RowGroups, *g)
	return nil
}

// AddKeyValue adds a key to the metadata of the file.
func (f *Writer) AddKeyValue(key, value string) {
	f.meta.KeyValueMetadata = append(f.meta.KeyValueMetadata, format.KeyValue{Key: key, Value: value})
}

// Close writes the footer.
func (f *Writer) Close() error {
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), &f.meta)
	if err != nil {
		return err
	}
	footer = binary.LittleEndian.AppendUint32(footer, uint32(len(footer)))
	_, err = f.Out.Write(append(footer, Magic...))
	return err
}
