package parquet

import (
	"hash/crc32"
	"math"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
)

// PageWriter writes the pages of column chunks, one chunk at a time.
type PageWriter struct {
	out        *object.Writer
	compressor *zstd.Encoder
	Body       []byte // of the page being written
	// Incompressible disables compression for the chunk's data pages. The writer sets it when a page
	// barely shrinks, and callers set it when their values are tightly bit-packed.
	Incompressible bool
	page           []byte // header and compressed body

	chunk        index.Chunk
	compressed   int64 // of the chunk, headers included
	uncompressed int64
	encodings    map[int32]int32 // data pages of the chunk by encoding
	dictOffset   int64
	dataOffset   int64
}

func newPageWriter(out *object.Writer) *PageWriter {
	return &PageWriter{out: out, compressor: page.Compressors.Get().(*zstd.Encoder), encodings: map[int32]int32{}}
}

// Release returns the compressor to its pool. The writer must not be used afterwards.
func (w *PageWriter) Release() {
	page.Compressors.Put(w.compressor)
	w.compressor = nil
}

// Begin starts a chunk and reserves space for the given number of data pages.
func (w *PageWriter) Begin(pages int) {
	w.chunk = index.Chunk{Pages: make([]page.Place, 0, pages)}
	w.compressed, w.uncompressed, w.dictOffset, w.dataOffset, w.Incompressible = 0, 0, 0, 0, false
	clear(w.encodings)
}

// Dictionary writes body as the dictionary page of n values.
func (w *PageWriter) Dictionary(n int) {
	w.dictOffset = int64(w.out.Size)
	w.chunk.Dict = w.write(page.KindDictionary, page.EncodingPlain, n)
	w.chunk.DictValues = uint32(n)
}

// Data writes body as a data page of n rows.
func (w *PageWriter) Data(encoding int32, n int) {
	if w.dataOffset == 0 {
		w.dataOffset = int64(w.out.Size)
	}
	w.encodings[encoding]++
	w.chunk.Pages = append(w.chunk.Pages, w.write(page.KindData, encoding, n))
}

func (w *PageWriter) write(kind, encoding int32, n int) page.Place {
	const maxHeader = 48 // the header precedes the body but contains its size
	if cap(w.page) < maxHeader {
		w.page = make([]byte, 0, 64<<10)
	}
	var b []byte
	if len(w.Body) < page.MinCompressed || w.Incompressible && kind == page.KindData {
		b = page.AppendStored(w.page[:maxHeader], w.Body)
	} else {
		b = w.compressor.EncodeAll(w.Body, w.page[:maxHeader])
		w.Incompressible = kind == page.KindData && (len(b)-maxHeader)*keptDen > len(w.Body)*keptNum
	}
	w.page = b
	if len(w.Body) > math.MaxInt32 || len(b) > math.MaxInt32 {
		w.out.Err = object.Corruptf("page of %d bytes", len(w.Body)) // too large for a Parquet page header
		return page.Place{}
	}
	var head [maxHeader]byte
	h := page.AppendHeader(head[:0], &page.Header{Kind: kind, Encoding: encoding, Values: n, Uncompressed: len(w.Body),
		Compressed: len(b) - maxHeader, CRC: crc32.ChecksumIEEE(b[maxHeader:])})
	whole := b[maxHeader-len(h):]
	copy(whole, h)
	p := page.Place{Offset: w.out.Size, Size: uint32(len(whole))}
	w.compressed += int64(len(whole))
	w.uncompressed += int64(len(h) + len(w.Body))
	_, _ = w.out.Write(whole) // the object.Writer keeps the error
	return p
}

// If a compressed page keeps more than keptNum/keptDen of its size, the following pages of the column are
// not compressed. Compressing such columns would take a tenth of the CPU time of a block and save only
// 0.06 of 37 bytes per span.
const keptNum, keptDen = 13, 16
