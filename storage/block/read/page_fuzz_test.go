package read

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/parquet/file"

	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// FuzzPage decodes arbitrary bytes as a page of every column type. Decoding must not panic or allocate
// more than the bytes can represent, and an accepted page must be readable.
func FuzzPage(f *testing.F) {
	r := rand.New(rand.NewPCG(7, 8))
	cols := forms(r, 100)
	data := formattest.WriteArrow(f, cols, 100)
	pf, err := file.NewParquetReader(bytes.NewReader(data))
	if err != nil {
		f.Fatal(err)
	}
	for i, c := range cols {
		m, err := pf.MetaData().RowGroup(0).ColumnChunk(i)
		if err != nil {
			f.Fatal(err)
		}
		from := m.DataPageOffset()
		if m.HasDictionaryPage() {
			from = m.DictionaryPageOffset()
		}
		var out []byte
		dict, n, pages, _ := formattest.ChunkPages(f, data, from, m.TotalCompressedSize(), &out)
		page := func(p page.Place) []byte { return out[p.Offset : p.Offset+uint64(p.Size)] }
		f.Add(uint8(c.Physical), c.Optional, uint16(100), uint16(n), page(dict), page(pages[0]))
	}
	f.Fuzz(func(t *testing.T, physical uint8, optional bool, rows, entries uint16, dict, raw []byte) {
		form := page.Physical(physical % 7)
		for _, p := range []*[]byte{&dict, &raw} { // or the checksum would be all that is tested
			if fit := formattest.Refit(*p); fit != nil {
				*p = fit
			}
		}
		sum := func(b []byte) page.Place { return page.Place{Size: uint32(len(b))} }
		var d *vector.Values
		if len(dict) > 0 {
			var err error
			if d, err = vector.DecodeDictionary(dict, sum(dict), form, int(entries)); err != nil {
				if !errors.Is(err, object.ErrCorrupt) {
					t.Fatalf("dictionary: %v", err)
				}
				return
			}
			readAll(d)
		}
		var v vector.Vector
		if from, to := int(rows)/3, int(rows)/2; from < to {
			v.Reset(form, d)
			err := v.DecodeWindow(raw, sum(raw), optional, int(rows), from, to)
			if err != nil && !errors.Is(err, object.ErrCorrupt) {
				t.Fatal(err)
			}
			if err == nil {
				v.Seal()
				for row := range to {
					v.NumberOf(row)
					v.BytesOf(row)
				}
			}
		}
		v.Reset(form, d)
		for range 2 { // two pages after each other
			if err := v.AppendPage(raw, sum(raw), optional, int(rows)); err != nil {
				if !errors.Is(err, object.ErrCorrupt) {
					t.Fatal(err)
				}
				return
			}
		}
		v.Seal()
		n := 0
		for row := range v.Rows {
			i, ok := v.Index(row)
			if !ok {
				continue
			}
			n++
			v.Number(i)
			if form >= page.ByteArray {
				v.Bytes(i)
			}
		}
		if n != v.N || v.Rows != 2*int(rows) {
			t.Fatalf("%d values in %d rows, want %d in %d", n, v.Rows, v.N, 2*rows)
		}
	})
}

func readAll(d *vector.Values) {
	for i := range d.N {
		d.Bits(i)
		if d.Physical >= page.ByteArray {
			d.Bytes(i)
		}
	}
}
