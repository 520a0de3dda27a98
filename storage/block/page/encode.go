package page

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// The functions in this file encode the uncompressed bodies of Parquet data pages. Each appends to dst.

// AppendLevels appends the definition levels of n rows: a 4-byte length followed by runs of bits. A row
// has a value if its bit is set in present. The bits after the last row are zero.
func AppendLevels(dst []byte, present []byte, n int) []byte {
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	bytes := (n + 7) / 8
	last := byte(1)<<(n&7) - 1 // a full last byte
	if n&7 == 0 {
		last = 0xff
	}
	full := func(i int) bool { return present[i] == 0xff || i == bytes-1 && present[i] == last }
	literal := 0
	for i := 0; i < bytes; {
		if i > 0 {
			i = skipLiteral(present[:bytes], i)
		}
		j := i
		bit := byte(0)
		switch {
		case present[i] == 0:
			for j++; j+8 <= bytes && binary.LittleEndian.Uint64(present[j:j+8]) == 0; j += 8 {
			}
			for ; j < bytes && present[j] == 0; j++ {
			}
		case full(i):
			bit = 1
			for j++; j < bytes && full(j); j++ {
			}
		}
		if j-i < 3 && (j < bytes || i > 0) { // a run shorter than three bytes saves nothing
			i = max(j, i+1)
			continue
		}
		dst = appendLiteralBits(dst, present[literal:i])
		dst = binary.AppendUvarint(dst, uint64(min(j*8, n)-i*8)<<1)
		dst = append(dst, bit)
		i, literal = j, j
	}
	dst = appendLiteralBits(dst, present[literal:bytes])
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// skipLiteral returns the first position at or after i where three bytes are all zeros or all ones. If
// there is none, it returns a position near the end.
func skipLiteral(b []byte, i int) int {
	const low, high, six = 0x7f7f7f7f7f7f7f7f, 0x8080808080808080, 1<<48 - 1
	zeros := func(w uint64) uint64 { return ^(w&low + low | w) & high } // a bit for each byte that is 0
	for ; i+8 < len(b); i += 6 {
		w := binary.LittleEndian.Uint64(b[i : i+8])
		if runs := (zeros(w|w>>8|w>>16) | zeros(^(w & (w >> 8) & (w >> 16)))) & six; runs != 0 {
			return i + bits.TrailingZeros64(runs)>>3
		}
	}
	return i
}

func appendLiteralBits(dst, bits []byte) []byte {
	if len(bits) == 0 {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(bits))<<1|1)
	return append(dst, bits...)
}

// CodeWidth returns the number of bits needed for codes below n.
func CodeWidth(n int) uint { return max(1, uint(bits.Len(uint(n-1)))) }

// LooseWidth rounds width up to 4, 8 or 16 bits where needed, so that the compressor sees equal codes as
// equal bytes.
func LooseWidth(width uint) uint {
	switch {
	case width == 3:
		return 4
	case width > 4 && width < 8:
		return 8
	case width > 8 && width < 16:
		return 16
	}
	return width
}

// AppendCodes appends dictionary codes of the given width: the width, then runs
// of equal codes and runs of packed ones.
func AppendCodes(dst []byte, codes []uint32, width uint) []byte {
	dst = append(dst, byte(width))
	literal := 0
	for from := 0; from+8 <= len(codes); { // packed runs are whole groups of 8
		g := (*[8]uint32)(codes[from:])
		c := g[0]
		if (c^g[1])|(c^g[2])|(c^g[3])|(c^g[4])|(c^g[5])|(c^g[6])|(c^g[7]) != 0 {
			from += 8
			continue
		}
		j := from + 8
		for j < len(codes) && codes[j] == c {
			j++
		}
		dst = appendPacked(dst, codes[literal:from], width)
		dst = binary.AppendUvarint(dst, uint64(j-from)<<1)
		for k := uint(0); k < width; k += 8 {
			dst = append(dst, byte(c>>k))
		}
		from, literal = j, j
	}
	return appendPacked(dst, codes[literal:], width)
}

func appendPacked(dst []byte, codes []uint32, width uint) []byte {
	if len(codes) == 0 {
		return dst
	}
	groups := (len(codes) + 7) / 8
	dst = binary.AppendUvarint(dst, uint64(groups)<<1|1)
	end := len(dst) + groups*int(width)
	if width <= 16 {
		dst, codes = appendGroups(dst, codes, width), codes[len(codes)&^7:]
	}
	acc, n := uint64(0), uint(0)
	for _, c := range codes {
		acc |= uint64(c) << n
		if n += width; n >= 32 {
			dst = binary.LittleEndian.AppendUint32(dst, uint32(acc))
			acc, n = acc>>32, n-32
		}
	}
	for ; len(dst) < end; acc >>= 8 {
		dst = append(dst, byte(acc))
	}
	return dst
}

// appendGroups packs each complete group of 8 codes into width bytes. width is at most 16.
func appendGroups(dst []byte, codes []uint32, width uint) []byte {
	at := len(dst)
	dst = slices.Grow(dst, len(codes)/8*int(width)+16)
	buf := dst[:cap(dst)]
	f := uint64(1) << width // multiplying is cheaper than shifting by a variable
	f2 := f * f
	for ; len(codes) >= 8; codes, at = codes[8:], at+int(width) {
		lo := uint64(codes[0]) + uint64(codes[1])*f + (uint64(codes[2])+uint64(codes[3])*f)*f2
		hi := uint64(codes[4]) + uint64(codes[5])*f + (uint64(codes[6])+uint64(codes[7])*f)*f2
		out := buf[at : at+16]
		binary.LittleEndian.PutUint64(out, lo|hi<<(4*width))
		binary.LittleEndian.PutUint64(out[8:], hi>>(64-4*width))
	}
	return dst[:at]
}

const (
	deltaBlock = 128
	deltaMini  = 32
)

// AppendDelta appends values in DELTA_BINARY_PACKED with the minimal bit width.
func AppendDelta(dst []byte, vals []uint64) []byte { return appendDelta(dst, vals, false) }

// AppendLooseDelta is like AppendDelta, but compresses better when few deltas are large. Each delta takes
// whole bytes and is offset by a power of two, so all small deltas have the same upper bytes.
func AppendLooseDelta(dst []byte, vals []uint64) []byte { return appendDelta(dst, vals, true) }

func appendDelta(dst []byte, vals []uint64, loose bool) []byte {
	dst = binary.AppendUvarint(dst, deltaBlock)
	dst = binary.AppendUvarint(dst, deltaBlock/deltaMini)
	dst = binary.AppendUvarint(dst, uint64(len(vals)))
	if len(vals) == 0 {
		return binary.AppendVarint(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(vals[0]))
	var deltas [deltaBlock]uint64
	last := vals[0]
	for vals = vals[1:]; len(vals) > 0; {
		n := min(len(vals), deltaBlock)
		least := int64(vals[0] - last)
		most := least
		for i, v := range vals[:n] {
			deltas[i] = v - last
			least, most = min(least, int64(deltas[i])), max(most, int64(deltas[i]))
			last = v
		}
		wide := uint(0) // minimum width of the deltas in this block
		if loose {
			wide = (uint(bits.Len64(uint64(max(most, ^least)))) + 8) &^ 7 // including the sign
			least = -1 << (wide - 1)
		}
		vals = vals[n:]
		dst = binary.AppendVarint(dst, least)
		at := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		for k := 0; k*deltaMini < n; k++ {
			mini := deltas[k*deltaMini : min((k+1)*deltaMini, n)]
			all := uint64(0)
			for i := range mini {
				mini[i] -= uint64(least)
				all |= mini[i]
			}
			width := max(uint(bits.Len64(all)), wide)
			dst[at+k] = byte(width)
			dst = appendBits(dst, mini, width, deltaMini*int(width)/8)
		}
	}
	return dst
}

// appendBits packs values of width bits into size bytes.
func appendBits(dst []byte, vals []uint64, width uint, size int) []byte {
	end := len(dst) + size
	acc, n := uint64(0), uint(0)
	for _, v := range vals {
		acc |= v << n
		if n += width; n >= 64 {
			dst = binary.LittleEndian.AppendUint64(dst, acc)
			n -= 64
			acc = v >> (width - n) // 0 if n == 0, because v has width bits
		}
	}
	for ; len(dst) < end; acc >>= 8 {
		dst = append(dst, byte(acc))
	}
	return dst
}

// AppendPlain32 appends numbers of 4 bytes.
func AppendPlain32(dst []byte, vals []uint64) []byte {
	for _, v := range vals {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(v))
	}
	return dst
}

// AppendPlain64 appends numbers of 8 bytes.
func AppendPlain64(dst []byte, vals []uint64) []byte {
	for _, v := range vals {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	return dst
}

// AppendPlainBytes appends a length-prefixed byte string.
func AppendPlainBytes(dst, val []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(val))), val...)
}

// AppendPlainFunc is like AppendPlainBytes for the bytes that value appends.
func AppendPlainFunc(dst []byte, value func(dst []byte) []byte) []byte {
	at := len(dst)
	dst = value(append(dst, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// AppendPlainBools appends one bit per value. Any non-zero value is true.
func AppendPlainBools(dst []byte, vals []uint32) []byte {
	acc, n := byte(0), 0
	for _, v := range vals {
		if v != 0 {
			acc |= 1 << n
		}
		if n++; n == 8 {
			dst = append(dst, acc)
			acc, n = 0, 0
		}
	}
	if n > 0 {
		dst = append(dst, acc)
	}
	return dst
}
