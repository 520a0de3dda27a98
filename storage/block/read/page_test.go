package read

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/parquet/file"
	pq "github.com/parquet-go/parquet-go"

	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func randomColumn(r *rand.Rand, p page.Physical, optional, dict, delta bool, rows, distinct int) *formattest.TestColumn {
	c := &formattest.TestColumn{Physical: p, Optional: optional, Dict: dict, Delta: delta,
		Null: make([]bool, rows), Num: make([]uint64, rows), Str: make([][]byte, rows)}
	c.Name = fmt.Sprintf("%v optional=%t dict=%t delta=%t distinct=%d", p, optional, dict, delta, distinct)
	pool := make([]uint64, distinct)
	for i := range pool {
		pool[i] = r.Uint64() >> r.UintN(64)
	}
	last, share := uint64(r.Uint32()), r.Float64()
	for i := range rows {
		c.Null[i] = optional && r.Float64() < share
		if r.IntN(50) == 0 {
			share = r.Float64() * r.Float64()
		}
		v := pool[r.IntN(len(pool))]
		if r.IntN(4) > 0 {
			v = last // runs
		}
		last = v
		switch p {
		case page.Int32:
			v = uint64(int32(v))
		case page.Boolean:
			v &= 1
		case page.ByteArray:
			c.Str[i] = bytes.Repeat([]byte{byte(v), byte(v >> 8)}, int(v>>16%40))
			if v%7 == 0 {
				c.Str[i] = []byte{}
			} else if v%5 == 0 {
				c.Str[i] = fmt.Appendf(nil, "value %d", v)
			}
		case page.Fixed8:
			c.Str[i] = binary.BigEndian.AppendUint64(nil, v)
		case page.Fixed16:
			c.Str[i] = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, v), ^v)
		}
		c.Num[i] = v
	}
	return c
}

// checkVector compares v with rows [from, to) of the column.
func checkVector(c *formattest.TestColumn, v *vector.Vector, from, to int) error {
	if v.Rows != to-from {
		return fmt.Errorf("%d rows, want %d", v.Rows, to-from)
	}
	for r := range v.Rows {
		i, ok := v.Index(r)
		if ok == c.Null[from+r] {
			return fmt.Errorf("row %d: present %t", from+r, ok)
		}
		if !ok {
			continue
		}
		if c.Physical >= page.ByteArray {
			if !bytes.Equal(v.Bytes(i), c.Str[from+r]) {
				return fmt.Errorf("row %d: %q, want %q", from+r, v.Bytes(i), c.Str[from+r])
			}
		} else if v.Number(i) != c.Num[from+r] {
			return fmt.Errorf("row %d: %d, want %d", from+r, v.Number(i), c.Num[from+r])
		}
	}
	return nil
}

func checkFile(t *testing.T, c *formattest.TestColumn, data []byte, from, size int64) {
	t.Helper()
	var out []byte
	dict, n, pages, rows := formattest.ChunkPages(t, data, from, size, &out)
	data = out
	if c.Dict != (dict.Size > 0) {
		t.Errorf("%s: dictionary page of %d bytes", c.Name, dict.Size)
		return
	}
	slice := func(p page.Place) []byte { return data[p.Offset : p.Offset+uint64(p.Size)] }
	var d *vector.Values
	if dict.Size > 0 {
		var err error
		if d, err = vector.DecodeDictionary(slice(dict), dict, c.Physical, n); err != nil {
			t.Fatalf("%s: %v", c.Name, err)
		}
	}
	var whole, single vector.Vector
	form := c.Optional
	whole.Reset(c.Physical, d)
	at := 0
	for i, p := range pages {
		if err := whole.AppendPage(slice(p), p, form, rows[i]); err != nil {
			t.Fatalf("%s: page %d: %v", c.Name, i, err)
		}
		single.Reset(c.Physical, d)
		if err := single.AppendPage(slice(p), p, form, rows[i]); err != nil {
			t.Fatalf("%s: page %d: %v", c.Name, i, err)
		}
		single.Seal()
		if err := checkVector(c, &single, at, at+rows[i]); err != nil {
			t.Fatalf("%s: page %d: %v", c.Name, i, err)
		}
		r := rand.New(rand.NewPCG(uint64(at), uint64(p.Size)))
		for range 6 {
			from := r.IntN(rows[i])
			to := from + 1 + r.IntN(min(rows[i]-from, 1<<r.IntN(12)))
			single.Reset(c.Physical, d)
			err := single.DecodeWindow(slice(p), p, form, rows[i], from, to)
			if err == nil {
				single.Seal()
				window := *c
				window.Null = slices.Clone(c.Null)
				for row := range from {
					window.Null[at+row] = true
				}
				err = checkVector(&window, &single, at, at+to)
			}
			if err != nil {
				t.Fatalf("%s: page %d, rows %d to %d: %v", c.Name, i, from, to, err)
			}
		}
		at += rows[i]
	}
	whole.Seal()
	whole.Shrink()
	if err := checkVector(c, &whole, 0, len(c.Null)); err != nil {
		t.Fatalf("%s: %v", c.Name, err)
	}
}

func forms(r *rand.Rand, rows int) []*formattest.TestColumn {
	var cols []*formattest.TestColumn
	for _, optional := range []bool{false, true} {
		for p := page.Int32; p <= page.Fixed16; p++ {
			cols = append(cols, randomColumn(r, p, optional, false, false, rows, 1000))
			if p == page.Int64 {
				for _, distinct := range []int{1, 2, 100_000} {
					cols = append(cols, randomColumn(r, p, optional, false, true, rows, distinct))
				}
			}
			if p != page.Boolean {
				for _, distinct := range []int{1, 2, 3, 17, 250, 300, 5000, 200_000} {
					cols = append(cols, randomColumn(r, p, optional, true, false, rows, distinct))
				}
			}
		}
	}
	return cols
}

func TestPagesOfArrow(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, rows := range []int{1, 63, 64, effort.Size(t, 300, 2000), effort.Size(t, 700, 9_999)} {
		cols := forms(r, rows)
		data := formattest.WriteArrow(t, cols, 2000)
		f, err := file.NewParquetReader(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range cols {
			m, err := f.MetaData().RowGroup(0).ColumnChunk(i)
			if err != nil {
				t.Fatal(err)
			}
			from := m.DataPageOffset()
			if m.HasDictionaryPage() {
				from = m.DictionaryPageOffset()
			}
			checkFile(t, c, data, from, m.TotalCompressedSize())
		}
	}
	if !effort.AtLeast(t, effort.Full) {
		return
	}
	// Enough entries for codes of 32 bits.
	cols := []*formattest.TestColumn{randomColumn(r, page.Int64, true, true, false, 300_000, 10_000_000)}
	data := formattest.WriteArrow(t, cols, 2000)
	f, err := file.NewParquetReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	m, err := f.MetaData().RowGroup(0).ColumnChunk(0)
	if err != nil {
		t.Fatal(err)
	}
	checkFile(t, cols[0], data, m.DictionaryPageOffset(), m.TotalCompressedSize())
}

// TestPagesOfParquetGo decodes the same columns as written by parquet-go.
func TestPagesOfParquetGo(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var cols []*formattest.TestColumn
	for _, c := range forms(r, effort.Size(t, 700, 5000)) {
		if c.Physical != page.Boolean {
			cols = append(cols, c)
		}
	}
	group := pq.Group{}
	for i, c := range cols {
		var n pq.Node
		switch c.Physical {
		case page.Int32:
			n = pq.Int(32)
		case page.Int64:
			n = pq.Int(64)
		case page.Double:
			n = pq.Leaf(pq.DoubleType)
		case page.ByteArray:
			n = pq.Leaf(pq.ByteArrayType)
		case page.Fixed8:
			n = pq.Leaf(pq.FixedLenByteArrayType(8))
		case page.Fixed16:
			n = pq.Leaf(pq.FixedLenByteArrayType(16))
		}
		switch {
		case c.Dict:
			n = pq.Encoded(n, &pq.RLEDictionary)
		case c.Delta:
			n = pq.Encoded(n, &pq.DeltaBinaryPacked)
		default:
			n = pq.Encoded(n, &pq.Plain)
		}
		if c.Optional {
			n = pq.Optional(n)
		}
		group[fmt.Sprintf("c%03d", i)] = pq.Compressed(n, &pq.Zstd)
	}
	var out bytes.Buffer
	w := pq.NewWriter(&out, pq.NewSchema("s", group), pq.DataPageVersion(1), pq.PageBufferSize(8<<10))
	for row := range effort.Size(t, 700, 5000) {
		vals := make([]pq.Value, len(cols))
		for i, c := range cols {
			def := 0
			var v pq.Value
			switch {
			case c.Null[row]:
				v = pq.NullValue()
			case c.Physical == page.Int32:
				v = pq.Int32Value(int32(c.Num[row]))
			case c.Physical == page.Int64:
				v = pq.Int64Value(int64(c.Num[row]))
			case c.Physical == page.Double:
				v = pq.DoubleValue(math.Float64frombits(c.Num[row]))
			case c.Physical == page.ByteArray:
				v = pq.ByteArrayValue(c.Str[row])
			default:
				v = pq.FixedLenByteArrayValue(c.Str[row])
			}
			if c.Optional && !c.Null[row] {
				def = 1
			}
			vals[i] = v.Level(0, def, i)
		}
		if _, err := w.WriteRows([]pq.Row{vals}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := pq.OpenFile(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cols {
		m := f.Metadata().RowGroups[0].Columns[i].MetaData
		from := m.DataPageOffset
		if m.DictionaryPageOffset != 0 {
			from = m.DictionaryPageOffset
		}
		checkFile(t, c, out.Bytes(), from, m.TotalCompressedSize)
	}
}

// TestDamagedPages flips every bit of some pages. Decoding must either fail or return unchanged values.
// With a corrected checksum, it must not panic.
func TestDamagedPages(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	cols := forms(r, 300)
	data := formattest.WriteArrow(t, cols, 300)
	f, err := file.NewParquetReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cols {
		m, err := f.MetaData().RowGroup(0).ColumnChunk(i)
		if err != nil {
			t.Fatal(err)
		}
		from := m.DataPageOffset()
		if m.HasDictionaryPage() {
			from = m.DictionaryPageOffset()
		}
		var data2 []byte
		dict, n, pages, rows := formattest.ChunkPages(t, data, from, m.TotalCompressedSize(), &data2)
		data := data2
		var d *vector.Values
		if dict.Size > 0 {
			if d, err = vector.DecodeDictionary(data[dict.Offset:dict.Offset+uint64(dict.Size)], dict, c.Physical, n); err != nil {
				t.Fatal(err)
			}
		}
		p := pages[0]
		good := data[p.Offset : p.Offset+uint64(p.Size)]
		_, header, err := page.ParseHeader(good)
		if err != nil {
			t.Fatal(err)
		}
		for bit := range min(8*len(good), effort.Size(t, 400, 4000)) {
			bad := bytes.Clone(good)
			bad[bit/8] ^= 1 << (bit % 8)
			var v vector.Vector
			v.Reset(c.Physical, d)
			err := v.AppendPage(bad, p, c.Optional, rows[0])
			switch {
			case err == nil && bit/8 < header: // a bit that does not count
				v.Seal()
				if err := checkVector(c, &v, 0, rows[0]); err != nil {
					t.Fatalf("%s: bit %d: %v", c.Name, bit, err)
				}
			case !errors.Is(err, object.ErrCorrupt), bit/8 >= header && !errors.Is(err, object.ErrChecksum):
				t.Fatalf("%s: bit %d: %v", c.Name, bit, err)
			}
			if bad = formattest.Refit(bad); bad == nil {
				continue
			}
			v.Reset(c.Physical, d)
			if err := v.AppendPage(bad, page.Place{Size: uint32(len(bad))}, c.Optional, rows[0]); err == nil {
				v.Seal()
			} else if !errors.Is(err, object.ErrCorrupt) {
				t.Fatalf("%s: bit %d: %v", c.Name, bit, err)
			}
		}
	}
}
