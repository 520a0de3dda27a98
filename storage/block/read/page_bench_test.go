package read

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/parquet/file"

	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// BenchmarkPage decodes pages of 2,000 rows. The relevant result is ns/value.
func BenchmarkPage(b *testing.B) {
	const rows = 2000
	r := rand.New(rand.NewPCG(9, 10))
	for _, c := range []*formattest.TestColumn{
		randomColumn(r, page.Int64, false, false, true, rows, 10_000),
		randomColumn(r, page.Int64, false, false, false, rows, 10_000),
		randomColumn(r, page.Int32, false, true, false, rows, 30),
		randomColumn(r, page.Int32, true, true, false, rows, 30),
		randomColumn(r, page.ByteArray, false, true, false, rows, 200),
		randomColumn(r, page.ByteArray, false, true, false, rows, 10_000),
		randomColumn(r, page.ByteArray, false, false, false, rows, 10_000),
		randomColumn(r, page.Fixed8, false, false, false, rows, 10_000),
	} {
		data := formattest.WriteArrow(b, []*formattest.TestColumn{c}, rows)
		pf, err := file.NewParquetReader(bytes.NewReader(data))
		if err != nil {
			b.Fatal(err)
		}
		m, err := pf.MetaData().RowGroup(0).ColumnChunk(0)
		if err != nil {
			b.Fatal(err)
		}
		from := m.DataPageOffset()
		if m.HasDictionaryPage() {
			from = m.DictionaryPageOffset()
		}
		var out []byte
		dict, n, pages, _ := formattest.ChunkPages(b, data, from, m.TotalCompressedSize(), &out)
		data = out
		var d *vector.Values
		if dict.Size > 0 {
			if d, err = vector.DecodeDictionary(data[dict.Offset:dict.Offset+uint64(dict.Size)], dict, c.Physical, n); err != nil {
				b.Fatal(err)
			}
		}
		p := pages[0]
		raw := data[p.Offset : p.Offset+uint64(p.Size)]
		b.Run(fmt.Sprintf("%v/optional=%t/dict=%t/delta=%t/%d", c.Physical, c.Optional, c.Dict, c.Delta, n), func(b *testing.B) {
			b.ReportAllocs()
			var v vector.Vector
			for b.Loop() {
				v.Reset(c.Physical, d)
				if err := v.AppendPage(raw, p, c.Optional, rows); err != nil {
					b.Fatal(err)
				}
				v.Seal()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/rows, "ns/value")
		})
	}
}
