package write

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// describedColumn writes column i with its Parquet statistics, by which SQL engines skip row groups. It
// notes the column in m.unreadable if it needs a readable copy.
func (m *chunkWriter) describedColumn(l *indexer.Layout, g *indexer.RowGroup, i int) (index.Chunk, error) {
	col := &l.Columns[i]
	m.bounds.reset(col.IsText())
	c, err := m.column(l, g, i)
	if err != nil {
		return c, err
	}
	var lo, hi []byte
	switch b := &m.bounds; {
	case int(c.Nulls) == m.rows:
	case col.Physical == page.Int32:
		lo, hi = binary.LittleEndian.AppendUint32(nil, uint32(c.Min)), binary.LittleEndian.AppendUint32(nil, uint32(c.Max))
	case col.Physical == page.Int64:
		lo, hi = binary.LittleEndian.AppendUint64(nil, uint64(c.Min)), binary.LittleEndian.AppendUint64(nil, uint64(c.Max))
	case col.Physical == page.Double:
		lo, hi = b.lo, b.hi
	case col.Physical == page.Fixed16: // the trace IDs, which are sorted
		lo, hi = g.Traces[0].ID[:], g.Traces[len(g.Traces)-1].ID[:]
	case b.invalid || col.Attr && col.Type == columns.Any:
		if m.convert == nil {
			m.unreadable = append(m.unreadable, i)
		}
	case b.isText:
		lo, hi = lowerBound(b.lo), upperBound(b.hi)
	}
	m.file.Describe(int(c.Nulls), lo, hi)
	return c, nil
}

// valueBounds collects the bounds of a chunk of strings or doubles while it is written.
type valueBounds struct {
	isText  bool
	invalid bool   // some string is not UTF-8
	lo, hi  []byte // as Parquet's statistics encode them; nil if unknown
}

func (b *valueBounds) reset(isText bool) { *b = valueBounds{isText: isText} }

func (b *valueBounds) addText(v []byte) {
	b.invalid = b.invalid || !utf8.Valid(v)
	switch {
	case b.lo == nil:
		b.lo, b.hi = append([]byte{}, v...), append([]byte{}, v...)
	case bytes.Compare(v, b.lo) < 0:
		b.lo = append(b.lo[:0], v...)
	case bytes.Compare(v, b.hi) > 0:
		b.hi = append(b.hi[:0], v...)
	}
}

// setDoubles leaves the bounds unknown if there is a NaN, because engines disagree on its order.
func (b *valueBounds) setDoubles(vals []uint64) {
	lo, hi := math.Inf(1), math.Inf(-1)
	for _, v := range vals {
		lo, hi = min(lo, math.Float64frombits(v)), max(hi, math.Float64frombits(v))
	}
	if math.IsNaN(lo) {
		return
	}
	// Parquet requires that a bound of zero includes both zeros.
	if lo == 0 {
		lo = math.Copysign(0, -1)
	}
	if hi == 0 {
		hi = 0
	}
	b.lo, b.hi = binary.LittleEndian.AppendUint64(nil, math.Float64bits(lo)), binary.LittleEndian.AppendUint64(nil, math.Float64bits(hi))
}

// maxBound limits the length of a bound, because the footer is not compressed.
const maxBound = 32

// lowerBound returns a prefix of a string that ends between two characters.
func lowerBound(text []byte) []byte {
	n := min(len(text), maxBound)
	for n < len(text) && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}

// upperBound returns a short string that is not less than the given one, or nil if it finds none.
func upperBound(text []byte) []byte {
	if len(text) <= maxBound {
		return text
	}
	for i, c := range slices.Backward(text[:maxBound]) {
		if c < utf8.RuneSelf-1 {
			return append(text[:i:i], c+1)
		}
	}
	return nil
}
