// Package vector holds decoded columns and scans them for values:
//
//	row       0  1  2  3  4
//	Present   1  0  1  1  0    nil if all rows have a value
//	value     0     1  2       numbered without nulls: in Plain, or codes of Dict
//
// The packages read, merge and inspect fill vectors from pages.
package vector

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
)

// Values are values of one physical type, without nulls: what a PLAIN page or a
// dictionary holds.
type Values struct {
	Physical page.Physical
	N        int
	I32      []int32
	I64      []int64 // Int64, and Double as bits
	U8       []uint8 // Boolean
	fixed    []byte  // Fixed8, Fixed16
	// Data holds byte arrays as Parquet writes them: each value follows its 4-byte little-endian length.
	// Offs holds the offset of each value.
	Data []byte
	Offs []uint32
}

func (v *Values) reset(p page.Physical) {
	v.Physical, v.N = p, 0
	v.I32, v.I64, v.U8 = v.I32[:0], v.I64[:0], v.U8[:0]
	v.fixed, v.Data, v.Offs = v.fixed[:0], v.Data[:0], v.Offs[:0]
}

// Bytes returns byte array i, or fixed-size value i. The caller must not modify it.
func (v *Values) Bytes(i int) []byte {
	switch v.Physical {
	case page.ByteArray:
		off := v.Offs[i]
		end := off + binary.LittleEndian.Uint32(v.Data[off-4:])
		return v.Data[off:end:end]
	case page.Fixed8:
		return v.fixed[8*i : 8*i+8 : 8*i+8]
	case page.Fixed16:
		return v.fixed[16*i : 16*i+16 : 16*i+16]
	}
	return nil
}

// Bits returns number i: an Int32 or Int64 extended by its sign, a Double as
// its bits, a Boolean as 0 or 1.
func (v *Values) Bits(i int) uint64 {
	switch v.Physical {
	case page.Int32:
		return uint64(v.I32[i])
	case page.Int64, page.Double:
		return uint64(v.I64[i])
	case page.Boolean:
		return uint64(v.U8[i])
	}
	return 0
}

// Cost is the memory of v in bytes.
func (v *Values) Cost() int64 {
	return int64(4*cap(v.I32) + 8*cap(v.I64) + cap(v.U8) + cap(v.fixed) + cap(v.Data) + 4*cap(v.Offs))
}

// reserve preallocates space for n more values. The data of byte arrays grows page by page instead.
func (v *Values) reserve(n int) {
	switch v.Physical {
	case page.Int32:
		v.I32 = grow(v.I32, n)
	case page.Int64, page.Double:
		v.I64 = grow(v.I64, n)
	case page.Boolean:
		v.U8 = grow(v.U8, n)
	case page.Fixed8:
		v.fixed = grow(v.fixed, 8*n)
	case page.Fixed16:
		v.fixed = grow(v.fixed, 16*n)
	case page.ByteArray:
		v.Offs = grow(v.Offs, n)
	}
}

// populatedFrom is the length from which the memory pages of a new slice are faulted in all at once.
const populatedFrom = 16 << 10

// grow returns s with capacity for n more elements.
func grow[T any](s []T, n int) []T {
	if cap(s)-len(s) >= n {
		return s
	}
	size := n
	if len(s) > 0 { // s grows incrementally
		size = max(len(s)+n, cap(s)+cap(s)/2)
	}
	out := make([]T, len(s), size)
	if len(s) == 0 && size >= populatedFrom {
		prefetch.Pages(out)
	}
	copy(out, s)
	return out
}

// appendPlain appends n values from a PLAIN body and reports whether the body holds exactly n values. For
// byte arrays, body must be the end of v.Data.
func (v *Values) appendPlain(body []byte, n int) bool {
	switch v.Physical {
	case page.Int32:
		if len(body) != 4*n {
			return false
		}
		v.I32 = grow(v.I32, n)
		out := v.I32[len(v.I32) : len(v.I32)+n]
		for i := range out {
			out[i] = int32(binary.LittleEndian.Uint32(body[4*i:]))
		}
		v.I32 = v.I32[:len(v.I32)+n]
	case page.Int64, page.Double:
		if len(body) != 8*n {
			return false
		}
		v.I64 = grow(v.I64, n)
		out := v.I64[len(v.I64) : len(v.I64)+n]
		for i := range out {
			out[i] = int64(binary.LittleEndian.Uint64(body[8*i:]))
		}
		v.I64 = v.I64[:len(v.I64)+n]
	case page.Boolean:
		if len(body) != (n+7)/8 {
			return false
		}
		v.U8 = grow(v.U8, n)
		for i := range n {
			v.U8 = append(v.U8, body[i>>3]>>(i&7)&1)
		}
	case page.Fixed8, page.Fixed16:
		size := 8
		if v.Physical == page.Fixed16 {
			size = 16
		}
		if len(body) != size*n {
			return false
		}
		v.fixed = append(v.fixed, body...)
	case page.ByteArray:
		if !v.appendOffsets(len(v.Data)-len(body), n) {
			return false
		}
	default:
		return false
	}
	v.N += n
	return true
}

// appendOffsets records the offsets of the n byte arrays in v.Data[base:].
func (v *Values) appendOffsets(base, n int) bool {
	if len(v.Data) > math.MaxUint32 || n > (len(v.Data)-base)/4 {
		return false
	}
	v.Offs = grow(v.Offs, n)
	data, offs := v.Data, v.Offs
	at := base
	for range n {
		if len(data)-at < 4 {
			return false
		}
		size := binary.LittleEndian.Uint32(data[at:])
		at += 4
		if uint64(size) > uint64(len(data)-at) {
			return false
		}
		offs = append(offs, uint32(at))
		at += int(size)
	}
	v.Offs = offs
	return at == len(data)
}

// Vector is one decoded column of consecutive rows. Its non-null values are numbered from 0, and Index
// maps a row to its value number.
type Vector struct {
	Rows    int
	Present storage.Bitmap // rows that have a value; nil: all
	rank    []uint32       // number of values before each word of Present
	N       int            // values
	Dict    *Values        // nil: the values themselves are plain
	codes8  []uint8        // if Dict has at most 1<<8 entries
	codes16 []uint16       // at most 1<<16
	codes32 []uint32
	Plain   Values
	bits    storage.Bitmap // backing memory of Present
	Scratch []byte
}

// Reset empties v and keeps its memory for reuse.
func (v *Vector) Reset(p page.Physical, dict *Values) {
	v.Rows, v.N, v.Present, v.bits, v.Dict = 0, 0, nil, v.bits[:0], dict
	v.codes8, v.codes16, v.codes32, v.rank = v.codes8[:0], v.codes16[:0], v.codes32[:0], v.rank[:0]
	v.Plain.reset(p)
}

// Index returns the number of the value of a row; ok is false for null.
func (v *Vector) Index(row int) (i int, ok bool) {
	if v.Present == nil {
		return row, true
	}
	w := v.Present[row>>6]
	bit := uint64(1) << (row & 63)
	if w&bit == 0 {
		return 0, false
	}
	return int(v.rank[row>>6]) + bits.OnesCount64(w&(bit-1)), true
}

// code returns the dictionary code of value i. v.Dict must not be nil.
func (v *Vector) code(i int) int {
	switch {
	case v.Dict.N <= 1<<8:
		return int(v.codes8[i])
	case v.Dict.N <= 1<<16:
		return int(v.codes16[i])
	}
	return int(v.codes32[i])
}

// Bytes returns value i of a column of byte arrays or fixed-size values.
func (v *Vector) Bytes(i int) []byte {
	if v.Dict != nil {
		return v.Dict.Bytes(v.code(i))
	}
	return v.Plain.Bytes(i)
}

// Number returns value i of a numeric or Boolean column. See Values.Bits.
func (v *Vector) Number(i int) uint64 {
	if v.Dict != nil {
		return v.Dict.Bits(v.code(i))
	}
	return v.Plain.Bits(i)
}

// Cost is the memory of v in bytes, without the dictionary.
func (v *Vector) Cost() int64 {
	return int64(8*cap(v.bits)+4*cap(v.rank)+cap(v.codes8)+2*cap(v.codes16)+4*cap(v.codes32)+cap(v.Scratch)) +
		v.Plain.Cost() + 256
}

// Seal ends appending and builds the index from rows to values.
func (v *Vector) Seal() {
	if v.N == v.Rows {
		v.Present = nil
		return
	}
	v.Present = v.bits
	v.rank = grow(v.rank[:0], len(v.Present))
	n := uint32(0)
	for _, w := range v.Present {
		v.rank = append(v.rank, n)
		n += uint32(bits.OnesCount64(w))
	}
}

// Shrink frees unused memory. Call it before caching v.
func (v *Vector) Shrink() {
	v.Scratch = nil
	if v.Present == nil {
		v.bits, v.rank = nil, nil
	}
	if c := &v.Plain; cap(c.Data)-len(c.Data) > len(c.Data)/8 {
		c.Data = append(make([]byte, 0, len(c.Data)), c.Data...)
	}
}
