package export

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/clewtrace/clew/internal/vfs"
)

// columnType is the type of a column's values.
type columnType uint8

const (
	text     columnType = iota // mostly distinct values
	repeated                   // text with few distinct values, which gets a dictionary
	integer
	timestamp // microseconds, the only unit that Trino, Spark and Athena all read
	double
)

// column describes a column. All columns are optional in the schema, as engines expect of Hive tables.
type column struct {
	name string
	typ  columnType
	// nullIfEmpty writes an empty text as null.
	nullIfEmpty bool
	// json leaves out statistics, which are of no use for JSON and would fill the footer.
	json bool
}

// table describes a table.
type table struct {
	name    string
	columns []column
}

// values holds the buffered values of one column.
type values struct {
	defined []int16 // by row: 0 for null, or else 1
	texts   []parquet.ByteArray
	ints    []int64
	doubles []float64
	shared  map[string]parquet.ByteArray // the distinct values of a repeated column
}

// rowGroup holds rows that wait to be written. A row is added by one call for each column, in order.
type rowGroup struct {
	*table
	values []values
	next   int // the column of the next value
	bytes  int // an estimate of its memory
}

func newRowGroup(t *table) *rowGroup {
	const columnBytes = 256
	return &rowGroup{table: t, values: make([]values, len(t.columns)), bytes: len(t.columns) * columnBytes}
}

// The memory of a buffered value, including the spare capacity of slices.
const numberBytes, textBytes = 16, 40

func (g *rowGroup) advance(defined int16) *values {
	v := &g.values[g.next]
	v.defined, g.next = append(v.defined, defined), (g.next+1)%len(g.values)
	return v
}

// text adds a copy of b.
func (g *rowGroup) text(b []byte) *rowGroup {
	c := &g.columns[g.next]
	if g.bytes += textBytes; len(b) == 0 && c.nullIfEmpty {
		g.advance(0)
		return g
	}
	v := g.advance(1)
	kept, ok := v.shared[string(b)]
	if !ok {
		kept, g.bytes = append(parquet.ByteArray{}, b...), g.bytes+len(b)
		if c.typ == repeated {
			if v.shared == nil {
				v.shared = map[string]parquet.ByteArray{}
			}
			v.shared[string(b)], g.bytes = kept, g.bytes+len(b)+2*textBytes
		}
	}
	v.texts = append(v.texts, kept)
	return g
}

func (g *rowGroup) integer(n int64) *rowGroup {
	v := g.advance(1)
	v.ints, g.bytes = append(v.ints, n), g.bytes+numberBytes
	return g
}

func (g *rowGroup) double(f float64) *rowGroup {
	v := g.advance(1)
	v.doubles, g.bytes = append(v.doubles, f), g.bytes+numberBytes
	return g
}

// parquetFile is a file that is being written.
type parquetFile struct {
	file   *os.File
	buffer *bufio.Writer
	writer *file.Writer
	groups int
	bytes  int64
}

func createParquet(path string, t *table) (*parquetFile, error) {
	root, properties, err := t.schema()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), vfs.DirMode); err != nil {
		return nil, err
	}
	f := new(parquetFile)
	if f.file, err = vfs.CreatePrivate(path); err != nil {
		return nil, err
	}
	f.buffer = bufio.NewWriterSize(f.file, 32<<10)
	f.writer = file.NewParquetWriter(f.buffer, root, file.WithWriterProps(properties))
	return f, nil
}

func (t *table) schema() (*schema.GroupNode, *parquet.WriterProperties, error) {
	// Every engine reads data pages of version 1.
	properties := []parquet.WriterProperty{parquet.WithCompression(compress.Codecs.Zstd), parquet.WithDataPageVersion(parquet.DataPageV1), parquet.WithDictionaryDefault(false)}
	var fields schema.FieldList
	for _, c := range t.columns {
		var logical schema.LogicalType = schema.NoLogicalType{}
		physical := parquet.Types.Int64
		switch c.typ {
		case text, repeated:
			logical, physical = schema.StringLogicalType{}, parquet.Types.ByteArray
		case timestamp:
			logical = schema.NewTimestampLogicalType(true, schema.TimeUnitMicros)
		case double:
			physical = parquet.Types.Double
		}
		node, err := schema.NewPrimitiveNodeLogical(c.name, parquet.Repetitions.Optional, logical, physical, -1, -1)
		if err != nil {
			return nil, nil, err
		}
		fields = append(fields, node)
		properties = append(properties, parquet.WithDictionaryFor(c.name, c.typ == repeated), parquet.WithStatsFor(c.name, !c.json))
	}
	root, err := schema.NewGroupNode("schema", parquet.Repetitions.Required, fields, -1)
	return root, parquet.NewWriterProperties(properties...), err
}

// write appends a row group.
func (f *parquetFile) write(g *rowGroup) error {
	w, err := f.writer.AppendRowGroupChecked()
	if err != nil {
		return err
	}
	for i := range g.values {
		if err := writeColumn(w, &g.values[i]); err != nil {
			return fmt.Errorf("write %s: %w", f.file.Name(), err)
		}
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("write %s: %w", f.file.Name(), err)
	}
	f.groups++
	f.bytes, err = f.file.Seek(0, io.SeekCurrent)
	return err
}

func writeColumn(group file.SerialRowGroupWriter, v *values) error {
	w, err := group.NextColumn()
	if err != nil {
		return err
	}
	switch w := w.(type) {
	case *file.ByteArrayColumnChunkWriter:
		err = writeTexts(w, v)
	case *file.Int64ColumnChunkWriter:
		_, err = w.WriteBatch(v.ints, v.defined, nil)
	case *file.Float64ColumnChunkWriter:
		_, err = w.WriteBatch(v.doubles, v.defined, nil)
	}
	return errors.Join(err, w.Close())
}

// writeTexts writes about one page at a time. The writer ends pages only between batches, so a batch of long
// values would become one huge page.
func writeTexts(w *file.ByteArrayColumnChunkWriter, v *values) error {
	for texts, defined := v.texts, v.defined; len(defined) > 0; {
		rows, n := 0, 0
		for bytes := 0; rows < len(defined) && bytes < int(parquet.DefaultDataPageSize); rows++ {
			if defined[rows] != 0 {
				bytes, n = bytes+len(texts[n]), n+1
			}
		}
		if _, err := w.WriteBatch(texts[:n], defined[:rows], nil); err != nil {
			return err
		}
		texts, defined = texts[n:], defined[rows:]
	}
	return nil
}

// close writes the footer.
func (f *parquetFile) close() error {
	err := f.writer.Close()
	if err == nil {
		err = f.buffer.Flush()
	}
	return errors.Join(err, f.file.Close())
}
