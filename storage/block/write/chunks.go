package write

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
)

// chunkWriter writes one column of a row group as a chunk. It chooses whether to use a dictionary and
// splits the values into pages. Callers pass the non-null values and a Presence of their rows, which is
// nil for required columns.
type chunkWriter struct {
	file   *parquet.Writer
	rows   int
	pages  []int // ends of pages, in rows
	fields *indexer.Fields

	weightRows []uint32 // see indexer.RowGroup.Weights
	weights    []uint64

	bounds     valueBounds // of the current chunk
	unreadable []int       // the columns of the row group that need a readable copy
	// convert is set while a readable copy is written. It appends the readable form of a value.
	convert func(dst, value []byte) []byte

	remap      []uint32 // by code of a global dictionary: 1 + code of the local one
	local      []uint32 // global codes in the order of the local dictionary
	codes      []uint32 // local codes
	global     []uint32 // scratch for callers, like values and fixed
	hash       numberTable
	bits       indexer.Presence     // scratch of rowsOf
	prefetched [prefetchRows][]byte // scratch of appendValues
	touched    byte                 // keeps the compiler from removing the prefetching reads
	levels     []byte               // scratch of write
	values     []uint64
	fixed      []byte
}

// minPlainValues is the number of distinct values up to which a chunk always gets a dictionary, because
// the index uses dictionaries of that size for pruning.
const minPlainValues = index.MaxSmallValues

// plain says whether PLAIN is the better encoding for n byte strings.
func plain(distinct, n int) bool { return distinct > minPlainValues && distinct*2 > n }

// nulls writes a chunk without values. It always has a single page, regardless of the other columns.
func (m *chunkWriter) nulls(physical page.Physical) (index.Chunk, error) {
	w := m.file.Pages
	w.Begin(1)
	w.Body = page.AppendLevels(w.Body[:0], m.rowsOf(nil), m.rows)
	if physical == page.Int64 {
		w.Body = page.AppendDelta(w.Body, nil)
		w.Data(page.EncodingDelta, m.rows)
	} else {
		w.Data(page.EncodingPlain, m.rows)
	}
	c, err := m.file.EndChunk(m.rows)
	return index.Chunk{Nulls: c.Nulls + uint32(m.rows)}, err
}

// rowsOf converts a list of rows to a Presence, which is valid until the next call.
func (m *chunkWriter) rowsOf(rows []uint32) indexer.Presence {
	n := (m.rows + 7) / 8
	if cap(m.bits) < n {
		m.bits = make(indexer.Presence, n)
	}
	m.bits = m.bits[:n]
	clear(m.bits)
	for _, r := range rows {
		m.bits.Set(int(r))
	}
	return m.bits
}

// write writes the data pages. body must append the values [from, to) to a page body.
func (m *chunkWriter) write(rows indexer.Presence, encoding int32, body func(dst []byte, from, to int) []byte) (index.Chunk, error) {
	w := m.file.Pages
	start, from := 0, 0
	for _, end := range m.pages {
		w.Body = w.Body[:0]
		n := end - start
		if rows != nil {
			m.levels, n = rows.AppendRange(m.levels[:0], start, end)
			w.Body = page.AppendLevels(w.Body, m.levels, end-start)
		}
		w.Body = body(w.Body, from, from+n)
		w.Data(encoding, end-start)
		start, from = end, from+n
	}
	c, err := m.file.EndChunk(m.rows)
	c.Nulls = uint32(m.rows - from)
	return c, err
}

// beginValues begins a chunk that has values.
func (m *chunkWriter) beginValues() { m.file.Pages.Begin(len(m.pages)) }

func (m *chunkWriter) writeCodes(rows indexer.Presence, codes []uint32, distinct int) (index.Chunk, error) {
	width := page.CodeWidth(distinct)
	packed := func(dst []byte, from, to int) []byte { return page.AppendCodes(dst, codes[from:to], width) }
	if loose := page.LooseWidth(width); loose != width {
		return m.write(rows, page.EncodingRLEDictionary, m.pageEncoder(packed, func(dst []byte, from, to int) []byte {
			return page.AppendCodes(dst, codes[from:to], loose)
		}))
	}
	return m.write(rows, page.EncodingRLEDictionary, packed)
}

// pageEncoder returns an encoder that uses loose for pages that will be compressed, and packed for all
// others.
func (m *chunkWriter) pageEncoder(packed, loose func(dst []byte, from, to int) []byte) func(dst []byte, from, to int) []byte {
	return func(dst []byte, from, to int) []byte {
		if !m.file.Pages.Incompressible {
			if b := loose(dst, from, to); len(b) >= page.MinCompressed {
				return b
			}
		}
		return packed(dst, from, to)
	}
}

// coded writes byte strings that are codes of a global dictionary of n values. Equal values
// must have equal codes.
func (m *chunkWriter) coded(rows indexer.Presence, codes []uint32, n int, value func(code uint32) []byte) (index.Chunk, error) {
	if len(codes) == 0 {
		return m.nulls(page.ByteArray)
	}
	var local []uint32
	if n <= sortedDictionary {
		local = m.renumberSparse(codes, n)
	} else {
		local = m.numberMany(codes, n)
	}
	if plain(len(m.local), len(codes)) {
		return m.plainCoded(rows, codes, value)
	}
	m.beginValues()
	w := m.file.Pages
	w.Body = m.appendValues(w.Body[:0], m.local, value)
	size := len(w.Body) - 4*len(m.local) // without their lengths
	w.Dictionary(len(m.local))
	c, err := m.writeCodes(rows, local, len(m.local))
	if len(m.local) <= index.MaxSmallValues && size <= index.MaxSmallBytes {
		c.Small = index.NewTexts(len(m.local), func(i int) []byte { return value(m.local[i]) })
	}
	return c, err
}

// plainCoded writes the values of codes without a dictionary.
func (m *chunkWriter) plainCoded(rows indexer.Presence, codes []uint32, value func(code uint32) []byte) (index.Chunk, error) {
	m.beginValues()
	return m.write(rows, page.EncodingPlain, func(dst []byte, from, to int) []byte {
		return m.appendValues(dst, codes[from:to], value)
	})
}

// appendValues appends the values of codes in PLAIN. The values are scattered in memory, so it prefetches
// them into the CPU cache, as gatherer.fetch does for rows.
func (m *chunkWriter) appendValues(dst []byte, codes []uint32, value func(code uint32) []byte) []byte {
	for some := range slices.Chunk(codes, prefetchRows) {
		vals := m.prefetched[:len(some)]
		for i, c := range some {
			vals[i] = value(c)
		}
		m.touched += touch(vals)
		for _, v := range vals {
			at := len(dst)
			if m.convert == nil {
				dst = page.AppendPlainBytes(dst, v)
			} else {
				dst = page.AppendPlainFunc(dst, func(dst []byte) []byte { return m.convert(dst, v) })
			}
			if m.bounds.isText {
				m.bounds.addText(dst[at+4:]) // without its length
			}
		}
	}
	return dst
}

// texts writes byte strings that have no dictionary codes yet.
func (m *chunkWriter) texts(rows indexer.Presence, vals [][]byte, coded bool) (index.Chunk, error) {
	if len(vals) == 0 {
		return m.nulls(page.ByteArray)
	}
	if coded {
		number := map[string]uint32{}
		var distinct [][]byte
		codes := make([]uint32, len(vals))
		for i, v := range vals {
			c, ok := number[string(v)]
			if !ok {
				c = uint32(len(distinct))
				number[string(v)] = c
				distinct = append(distinct, v)
			}
			codes[i] = c
		}
		return m.coded(rows, codes, len(distinct), func(c uint32) []byte { return distinct[c] })
	}
	m.beginValues()
	return m.write(rows, page.EncodingPlain, func(dst []byte, from, to int) []byte {
		for _, v := range vals[from:to] {
			dst = page.AppendPlainBytes(dst, v)
		}
		return dst
	})
}

// fixedSize writes values of size bytes each.
func (m *chunkWriter) fixedSize(rows indexer.Presence, data []byte, size int) (index.Chunk, error) {
	if len(data) == 0 {
		return m.nulls(page.Fixed8)
	}
	m.beginValues()
	return m.write(rows, page.EncodingPlain, func(dst []byte, from, to int) []byte {
		return append(dst, data[from*size:to*size]...)
	})
}

func (m *chunkWriter) bools(rows indexer.Presence, vals []uint32) (index.Chunk, error) {
	if len(vals) == 0 {
		return m.nulls(page.Boolean)
	}
	m.beginValues()
	return m.write(rows, page.EncodingPlain, func(dst []byte, from, to int) []byte { return page.AppendPlainBools(dst, vals[from:to]) })
}
