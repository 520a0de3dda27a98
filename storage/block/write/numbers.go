package write

import (
	"math"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
)

// numbers writes Int32, Int64 or Double values. Doubles are passed as bits. It uses a dictionary if that
// is small or saves space. Otherwise it uses delta encoding for Int64 and PLAIN for the other types.
func (m *chunkWriter) numbers(physical page.Physical, rows indexer.Presence, vals []uint64) (index.Chunk, error) {
	if len(vals) == 0 {
		return m.nulls(physical)
	}
	if physical == page.Double {
		m.bounds.setDoubles(vals)
	}
	lo, hi := bounds(vals)
	if dict := m.hash.dictionary(vals, lo, hi, dictionaryLimit(physical, len(vals), lo, hi)); dict != nil {
		c, err := m.numbered(physical, rows, dict, m.hash.codes)
		return bounded(c, physical, lo, hi), err
	}
	if physical == page.Int64 {
		return m.delta(rows, vals)
	}
	appendPlain := page.AppendPlain64
	if physical == page.Int32 {
		appendPlain = page.AppendPlain32
	}
	m.beginValues()
	c, err := m.write(rows, page.EncodingPlain, func(dst []byte, from, to int) []byte { return appendPlain(dst, vals[from:to]) })
	return bounded(c, physical, lo, hi), err
}

// int32s writes a required Int32 column, whose values are passed as bits.
func (m *chunkWriter) int32s(vals []uint32) (index.Chunk, error) {
	all := uint32(0) // at least the largest value, and less than twice that
	for _, v := range vals {
		all |= v
	}
	if len(vals) > 0 && uint64(all) < uint64(max(1024, 2*len(vals))) {
		if codes := m.renumberSparse(vals, int(all)+1); len(m.local) <= dictionaryLimit(page.Int32, len(vals), 0, 0) {
			dict := m.widened(m.local)
			c, err := m.numbered(page.Int32, nil, dict, codes)
			return bounded(c, page.Int32, int64(dict[0]), int64(dict[len(dict)-1])), err
		}
	}
	return m.numbers(page.Int32, nil, m.widened(vals))
}

// widened sign-extends Int32 values. The result is valid until the next call.
func (m *chunkWriter) widened(vals []uint32) []uint64 {
	m.values = resized(m.values, len(vals))
	for i, v := range vals {
		m.values[i] = uint64(int32(v))
	}
	return m.values
}

// numbered writes numbers as a dictionary and their codes in it.
func (m *chunkWriter) numbered(physical page.Physical, rows indexer.Presence, dict []uint64, codes []uint32) (index.Chunk, error) {
	m.beginValues()
	w := m.file.Pages
	if physical == page.Int32 {
		w.Body = page.AppendPlain32(w.Body[:0], dict)
	} else {
		w.Body = page.AppendPlain64(w.Body[:0], dict)
	}
	w.Dictionary(len(dict))
	c, err := m.writeCodes(rows, codes, len(dict))
	if len(dict) <= index.MaxSmallValues && physical != page.Double {
		c.Ints = make([]int64, len(dict))
		for i, v := range dict {
			c.Ints[i] = int64(v)
		}
	}
	return c, err
}

// bounded sets the bounds of c. The index stores bounds only for integers.
func bounded(c index.Chunk, physical page.Physical, lo, hi int64) index.Chunk {
	if physical != page.Double {
		c.Min, c.Max = lo, hi
	}
	return c
}

// dictionaryLimit returns the largest number of distinct values for which a dictionary pays off. A
// dictionary lets a search skip the codes, but a lookup of one trace must read the whole dictionary.
func dictionaryLimit(physical page.Physical, n int, lo, hi int64) int {
	if physical == page.Int32 {
		return max(minPlainValues, n/2)
	}
	size := 64 // bits of a value without a dictionary
	if physical == page.Int64 {
		size = min(64, bits.Len64(uint64(hi)-uint64(lo))+1)
	}
	// A dictionary of d values takes 64*d bits, plus page.CodeWidth(d) bits for each of the n codes.
	limit := minPlainValues
	for d := 2 * limit; d <= n; d *= 2 {
		if 64*d+n*int(page.CodeWidth(d)) > n*size {
			break
		}
		limit = d
	}
	return limit
}

// delta writes Int64 values in DELTA_BINARY_PACKED.
func (m *chunkWriter) delta(rows indexer.Presence, vals []uint64) (index.Chunk, error) {
	if len(vals) == 0 {
		return m.nulls(page.Int64)
	}
	m.beginValues()
	m.file.Pages.Incompressible = true
	c, err := m.write(rows, page.EncodingDelta, func(dst []byte, from, to int) []byte { return page.AppendDelta(dst, vals[from:to]) })
	c.Min, c.Max = bounds(vals)
	return c, err
}

// starts writes the start times of spans. They compress well, because starts are close together within a
// trace and jump only between traces.
func (m *chunkWriter) starts(vals []uint64) (index.Chunk, error) {
	m.beginValues()
	c, err := m.write(nil, page.EncodingDelta, m.pageEncoder(
		func(dst []byte, from, to int) []byte { return page.AppendDelta(dst, vals[from:to]) },
		func(dst []byte, from, to int) []byte { return page.AppendLooseDelta(dst, vals[from:to]) }))
	c.Min, c.Max = bounds(vals)
	return c, err
}

func bounds(vals []uint64) (lo, hi int64) {
	lo, hi = math.MaxInt64, math.MinInt64
	for _, v := range vals {
		lo, hi = min(lo, int64(v)), max(hi, int64(v))
	}
	return lo, hi
}

// numberTable finds the distinct numbers of a column.
type numberTable struct {
	direct []uint32 // by value - lo: 1 + code
	slots  []uint32 // 1 + index of dict
	dict   []uint64
	codes  []uint32
	order  []uint32
}

// dictionary returns the distinct values of vals, which lie between lo and hi,
// and puts their codes into codes. It is nil if there are more than limit.
func (t *numberTable) dictionary(vals []uint64, lo, hi int64, limit int) []uint64 {
	t.dict, t.codes = t.dict[:0], t.codes[:0]
	if span := uint64(hi) - uint64(lo); span < uint64(max(1024, 2*len(vals))) {
		return t.small(vals, uint64(lo), int(span)+1, limit)
	}
	t.resize(1024)
	var last uint64
	code := index.NoRow
	for _, v := range vals {
		if v != last || code == index.NoRow {
			if code = t.code(v); len(t.dict) > limit {
				return nil
			}
			last = v
		}
		t.codes = append(t.codes, code)
	}
	if len(t.dict) <= sortedDictionary {
		t.sort()
	}
	return t.dict
}

// small is the fast path of dictionary for values in the narrow range [lo, lo+n).
func (t *numberTable) small(vals []uint64, lo uint64, n, limit int) []uint64 {
	if cap(t.direct) < n {
		t.direct = make([]uint32, n)
	}
	direct := t.direct[:n]
	clear(direct)
	for _, v := range vals {
		direct[v-lo] = 1
	}
	for i, used := range direct {
		if used != 0 {
			t.dict = append(t.dict, lo+uint64(i))
			direct[i] = uint32(len(t.dict))
		}
	}
	if len(t.dict) > limit {
		return nil
	}
	codes := resized(t.codes, len(vals))
	for i, v := range vals {
		codes[i] = direct[v-lo] - 1
	}
	t.codes = codes
	return t.dict
}

func (t *numberTable) code(v uint64) uint32 {
	mask := uint64(len(t.slots) - 1)
	i := vector.HashNumber(v) & mask
	for ; t.slots[i] != 0; i = (i + 1) & mask {
		if c := t.slots[i] - 1; t.dict[c] == v {
			return c
		}
	}
	t.dict = append(t.dict, v)
	t.slots[i] = uint32(len(t.dict))
	if len(t.dict)*2 > len(t.slots) {
		t.resize(4 * len(t.slots))
		mask = uint64(len(t.slots) - 1)
		for c, v := range t.dict {
			i := vector.HashNumber(v) & mask
			for t.slots[i] != 0 {
				i = (i + 1) & mask
			}
			t.slots[i] = uint32(c + 1)
		}
	}
	return uint32(len(t.dict) - 1)
}

// resize replaces the slots with n empty ones.
func (t *numberTable) resize(n int) {
	if cap(t.slots) < n {
		t.slots = make([]uint32, n)
		return
	}
	t.slots = t.slots[:n]
	clear(t.slots)
}

// sort puts the dictionary into ascending order.
func (t *numberTable) sort() {
	if slices.IsSortedFunc(t.dict, compareSigned) {
		return
	}
	t.order = t.order[:0]
	for i := range t.dict {
		t.order = append(t.order, uint32(i))
	}
	slices.SortFunc(t.order, func(a, b uint32) int { return compareSigned(t.dict[a], t.dict[b]) })
	place := make([]uint32, len(t.dict))
	sorted := make([]uint64, len(t.dict))
	for i, c := range t.order {
		place[c], sorted[i] = uint32(i), t.dict[c]
	}
	copy(t.dict, sorted)
	for i, c := range t.codes {
		t.codes[i] = place[c]
	}
}

func compareSigned(a, b uint64) int {
	switch {
	case int64(a) < int64(b):
		return -1
	case int64(a) > int64(b):
		return 1
	}
	return 0
}
