package formattest

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/clewtrace/clew/storage/block/page"
)

// TestColumn is a column with its expected values, one per row.
type TestColumn struct {
	Name     string
	Physical page.Physical
	Optional bool
	Dict     bool
	Delta    bool
	Null     []bool
	Num      []uint64 // numbers, as vector.Values.Bits returns them
	Str      [][]byte
}

// WriteArrow writes the columns with pages of pageRows rows.
func WriteArrow(t testing.TB, cols []*TestColumn, pageRows int) []byte {
	t.Helper()
	return WriteGroups(t, cols, []int{0, len(cols[0].Null)}, pageRows)
}

// WriteGroups writes row groups that begin at the given rows; the last entry is
// where the last one ends.
func WriteGroups(t testing.TB, cols []*TestColumn, groups []int, pageRows int) []byte {
	t.Helper()
	var fields schema.FieldList
	props := []parquet.WriterProperty{parquet.WithCompression(compress.Codecs.Zstd), parquet.WithStats(false),
		parquet.WithDictionaryDefault(false), parquet.WithDataPageSize(1 << 30), parquet.WithDictionaryPageSizeLimit(1 << 30),
		parquet.WithDataPageVersion(parquet.DataPageV1)}
	for i, c := range cols {
		rep := parquet.Repetitions.Required
		if c.Optional {
			rep = parquet.Repetitions.Optional
		}
		name := fmt.Sprintf("c%d", i)
		typ, size := parquet.Types.ByteArray, int32(-1)
		switch c.Physical {
		case page.Int32:
			typ = parquet.Types.Int32
		case page.Int64:
			typ = parquet.Types.Int64
		case page.Double:
			typ = parquet.Types.Double
		case page.Boolean:
			typ = parquet.Types.Boolean
		case page.Fixed8:
			typ, size = parquet.Types.FixedLenByteArray, 8
		case page.Fixed16:
			typ, size = parquet.Types.FixedLenByteArray, 16
		}
		n, err := schema.NewPrimitiveNode(name, rep, typ, -1, size)
		if err != nil {
			t.Fatal(err)
		}
		fields = append(fields, n)
		if c.Dict {
			props = append(props, parquet.WithDictionaryFor(name, true))
		} else if c.Delta {
			props = append(props, parquet.WithEncodingFor(name, parquet.Encodings.DeltaBinaryPacked))
		} else {
			props = append(props, parquet.WithEncodingFor(name, parquet.Encodings.Plain))
		}
	}
	root, err := schema.NewGroupNode("schema", parquet.Repetitions.Required, fields, -1)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w := file.NewParquetWriter(&out, root, file.WithWriterProps(parquet.NewWriterProperties(props...)))
	for g := range len(groups) - 1 {
		rg, err := w.AppendRowGroupChecked()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range cols {
			cw, err := rg.NextColumn()
			if err != nil {
				t.Fatal(err)
			}
			for from := groups[g]; from < groups[g+1]; from += pageRows {
				c.writePage(t, cw, from, min(from+pageRows, groups[g+1]))
			}
			if err := cw.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if err := rg.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func (c *TestColumn) writePage(t testing.TB, cw file.ColumnChunkWriter, from, to int) {
	var defs []int16
	var err error
	if c.Optional {
		for i := from; i < to; i++ {
			defs = append(defs, map[bool]int16{true: 0, false: 1}[c.Null[i]])
		}
	}
	each := func(f func(i int)) {
		for i := from; i < to; i++ {
			if !c.Null[i] {
				f(i)
			}
		}
	}
	switch cw := cw.(type) {
	case *file.Int32ColumnChunkWriter:
		var vals []int32
		each(func(i int) { vals = append(vals, int32(c.Num[i])) })
		_, err = cw.WriteBatch(vals, defs, nil)
	case *file.Int64ColumnChunkWriter:
		var vals []int64
		each(func(i int) { vals = append(vals, int64(c.Num[i])) })
		_, err = cw.WriteBatch(vals, defs, nil)
	case *file.Float64ColumnChunkWriter:
		var vals []float64
		each(func(i int) { vals = append(vals, math.Float64frombits(c.Num[i])) })
		_, err = cw.WriteBatch(vals, defs, nil)
	case *file.BooleanColumnChunkWriter:
		var vals []bool
		each(func(i int) { vals = append(vals, c.Num[i] != 0) })
		_, err = cw.WriteBatch(vals, defs, nil)
	case *file.ByteArrayColumnChunkWriter:
		var vals []parquet.ByteArray
		each(func(i int) { vals = append(vals, c.Str[i]) })
		_, err = cw.WriteBatch(vals, defs, nil)
	case *file.FixedLenByteArrayColumnChunkWriter:
		var vals []parquet.FixedLenByteArray
		each(func(i int) { vals = append(vals, c.Str[i]) })
		_, err = cw.WriteBatch(vals, defs, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := cw.(interface{ FlushCurrentPage() error }).FlushCurrentPage(); err != nil {
		t.Fatal(err)
	}
}

// ChunkPages appends the pages of one column chunk to out and adds checksums, which not every writer
// produces. The returned locations refer to out.
func ChunkPages(t testing.TB, data []byte, from, size int64, out *[]byte) (dict page.Place, dictValues int, pages []page.Place, rows []int) {
	t.Helper()
	for at := from; at < from+size; {
		h, n, err := page.ParseHeader(data[at:])
		if err != nil {
			t.Fatal(err)
		}
		p := page.Place{Offset: uint64(len(*out))}
		*out = append(*out, withChecksum(&h, data[at+int64(n):at+int64(n+h.Compressed)])...)
		p.Size = uint32(uint64(len(*out)) - p.Offset)
		if h.Kind == page.KindDictionary {
			dict, dictValues = p, h.Values
		} else {
			pages, rows = append(pages, p), append(rows, h.Values)
		}
		at += int64(n + h.Compressed)
	}
	return dict, dictValues, pages, rows
}

// withChecksum returns a page with the given body and a header that has its checksum.
func withChecksum(h *page.Header, body []byte) []byte {
	own := *h
	own.CRC, own.HasCRC = crc32.ChecksumIEEE(body), true
	return append(page.AppendHeader(nil, &own), body...)
}

// Refit gives a corrupted page a matching checksum. It returns nil if the page has no valid header.
func Refit(raw []byte) []byte {
	h, n, err := page.ParseHeader(raw)
	if err != nil || n+h.Compressed != len(raw) {
		return nil
	}
	return withChecksum(&h, raw[n:])
}
