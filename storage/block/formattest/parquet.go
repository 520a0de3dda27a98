package formattest

import (
	"bytes"
	"errors"
	"io"
	"math"
	"reflect"
	"slices"
	"testing"

	pq "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/columns"
)

// CheckParquet reads every column of every row with an independent Parquet reader and compares the values
// with Truth. From format 4 on, it also checks the columns for SQL and the statistics.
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
	var sql *sqlTruth
	if format, _ := f.Lookup("clew.format"); format >= "4" {
		sql = &sqlTruth{s, x, map[uint32]bool{}, map[uint32]bool{}}
	}
	k := 0
	for g, group := range f.RowGroups() {
		for c, col := range f.Metadata().RowGroups[g].Columns[:len(x.Columns)] {
			checkEncodings(t, data, &col.MetaData, &x.Columns[c], &x.RowGroups[g].Chunks[c])
		}
		if sql != nil {
			checkStatistics(t, group, &f.Metadata().RowGroups[g], x)
		}
		rows := group.Rows()
		buf := make([]pq.Row, 64)
		for {
			n, err := rows.ReadRows(buf)
			for _, row := range buf[:n] {
				checkParquetRow(t, s, x, k, row, sql)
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

func checkParquetRow(t *testing.T, s *columns.Set, x *index.Index, k int, row pq.Row, sql *sqlTruth) {
	t.Helper()
	want := Truth(s, s.Order(), x, k)
	if sql != nil {
		got := jsonObject{}
		for c, v := range row[len(x.Columns):] {
			if !v.IsNull() {
				got[parquet.SQLColumns[c]] = parseJSON(t, v.String())
			}
		}
		if want := sql.row(t, k, want); !reflect.DeepEqual(got, want) {
			t.Fatalf("row %d:\n%#v\nwant\n%#v", k, got, want)
		}
		row = row[:len(x.Columns)]
	}
	for c, v := range row {
		col := &x.Columns[c]
		name := col.Name
		if cell := want[name]; sql != nil && col.IsText() {
			cell.Val = validText(cell.Val)
			want[name] = cell
		} else if sql != nil && col.Type == columns.Any && !cell.Null {
			if want := anyJSON(t, []byte(cell.Val)); !reflect.DeepEqual(parseJSON(t, v.String()), want) {
				t.Fatalf("row %d: %s: %s, want %v", k, name, v, want)
			}
			continue
		}
		if got := tableCell(x, name, parquetCell(v)); got != want[name] || v.Column() != c {
			t.Fatalf("row %d: %s: %+v, want %+v", k, name, got, want[name])
		}
	}
	if len(row) != len(want) {
		t.Fatalf("row %d: %d columns, want %d", k, len(row), len(want))
	}
}

// checkStatistics checks that the statistics of a row group are true, and that the columns by which engines
// skip row groups have bounds.
func checkStatistics(t *testing.T, group pq.RowGroup, m *format.RowGroup, x *index.Index) {
	t.Helper()
	for c, chunk := range group.ColumnChunks() {
		stats, typ, nulls := &m.Columns[c].MetaData.Statistics, chunk.Type(), int64(0)
		name := m.Columns[c].MetaData.PathInSchema[0]
		bounded := stats.MinValue != nil && stats.MaxValue != nil
		if c < len(x.Columns) && !bounded && slices.Contains([]string{"trace_id", index.StartColumn, "duration_ns", "status_code"}, name) {
			t.Fatalf("%s has no bounds", name)
		}
		pages := chunk.Pages()
		for p, err := pages.ReadPage(); err == nil; p, err = pages.ReadPage() {
			values := make([]pq.Value, p.NumValues())
			n, _ := p.Values().ReadValues(values)
			for _, v := range values[:n] {
				if v.IsNull() {
					nulls++
				} else if bounded && (v.Kind() == pq.Double && math.IsNaN(v.Double()) ||
					typ.Compare(v, v.Kind().Value(stats.MinValue)) < 0 || typ.Compare(v, v.Kind().Value(stats.MaxValue)) > 0) {
					t.Fatalf("%s: %q is not between %q and %q", name, v, stats.MinValue, stats.MaxValue)
				}
			}
		}
		pages.Close()
		if stats.NullCount != nulls {
			t.Fatalf("%s: the statistics count %d nulls, want %d", name, stats.NullCount, nulls)
		}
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
