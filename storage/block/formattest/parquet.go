package formattest

import (
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
	"testing"

	pq "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// CheckParquet reads every column of every row with an independent Parquet reader and compares the values
// with Truth.
func CheckParquet(t *testing.T, s *columns.Set, data []byte, x *index.Index) {
	t.Helper()
	f, err := pq.OpenFile(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	o := s.Order()
	if f.NumRows() != int64(len(o.Rows)) || len(f.RowGroups()) != len(x.RowGroups) {
		t.Fatalf("%d rows in %d groups, want %d in %d", f.NumRows(), len(f.RowGroups()), len(o.Rows), len(x.RowGroups))
	}
	k := 0
	for g, group := range f.RowGroups() {
		for c, col := range f.Metadata().RowGroups[g].Columns {
			checkEncodings(t, data, &col.MetaData, &x.Columns[c], &x.RowGroups[g].Chunks[c])
		}
		rows := group.Rows()
		buf := make([]pq.Row, 64)
		for {
			n, err := rows.ReadRows(buf)
			for _, row := range buf[:n] {
				checkParquetRow(t, s, x, k, row)
				k++
			}
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		rows.Close()
	}
	if k != len(o.Rows) {
		t.Errorf("%d rows, want %d", k, len(o.Rows))
	}
	for _, key := range []string{"clew.format", "clew.block", "clew.normal_rows"} {
		if _, ok := f.Lookup(key); !ok {
			t.Errorf("no %s in the footer", key)
		}
	}
}

func checkParquetRow(t *testing.T, s *columns.Set, x *index.Index, k int, row pq.Row) {
	t.Helper()
	want := Truth(s, s.Order(), x, k)
	for c, v := range row {
		name := x.Columns[c].Name
		if got := tableCell(x, name, parquetCell(v)); got != want[name] || v.Column() != c {
			t.Fatalf("row %d: %s: %+v, want %+v", k, name, got, want[name])
		}
	}
	if len(row) != len(want) {
		t.Fatalf("row %d: %d columns, want %d", k, len(row), len(want))
	}
}

// checkEncodings compares the encodings that the footer lists for a chunk with the chunk's pages.
func checkEncodings(t *testing.T, data []byte, m *format.ColumnMetaData, col *index.Column, c *index.Chunk) {
	t.Helper()
	for at := m.TotalCompressedSize; at > 0; {
		from := m.DataPageOffset
		if m.DictionaryPageOffset != 0 {
			from = m.DictionaryPageOffset
		}
		h, n, err := page.ParseHeader(data[from+m.TotalCompressedSize-at:])
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(m.Encoding, format.Encoding(h.Encoding)) || !h.HasCRC {
			t.Fatalf("%s: page in encoding %d, checksum %t; the footer says %v", col.Name, h.Encoding, h.HasCRC, m.Encoding)
		}
		if h.Kind == page.KindData && h.Encoding == page.EncodingDelta && c.Dict.Size > 0 {
			t.Fatalf("%s: differences beside a dictionary", col.Name)
		}
		at -= int64(n + h.Compressed)
	}
}

func parquetCell(v pq.Value) cell {
	switch {
	case v.IsNull():
		return cell{Null: true}
	case v.Kind() == pq.Int32:
		return NumberCell(uint64(int64(v.Int32())))
	case v.Kind() == pq.Int64:
		return NumberCell(uint64(v.Int64()))
	case v.Kind() == pq.Double:
		return NumberCell(math.Float64bits(v.Double()))
	case v.Kind() == pq.Boolean:
		if v.Boolean() {
			return NumberCell(1)
		}
		return NumberCell(0)
	}
	return bytesCell(v.ByteArray())
}
