package page

import (
	"encoding/binary"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// Code is the type of decoded dictionary codes. A column uses the smallest type that fits.
type Code interface{ ~uint8 | ~uint16 | ~uint32 }

// DecodeCodes fills dst from the body of a dictionary-encoded page: one byte of bit width, then runs. It
// returns false if the body is corrupt or a code is not less than limit.
func DecodeCodes[T Code](dst []T, src []byte, limit int) bool {
	return DecodeCodesAfter(dst, src, 0, limit)
}

// DecodeCodesAfter is DecodeCodes for the codes that follow the first skip codes.
func DecodeCodesAfter[T Code](dst []T, src []byte, skip, limit int) bool {
	if len(dst) == 0 {
		return true
	}
	if len(src) == 0 || src[0] > 32 {
		return false
	}
	width := uint(src[0])
	src = src[1:]
	if limit == 0 {
		return false
	}
	// A code that is wider than T could wrap around, so such a page is checked at full width first.
	checked := dst
	if wide := uint(bits.Len64(uint64(^T(0)))); width > wide && !narrow(src, skip+len(dst), width, limit) {
		return false
	}
	for len(dst) > 0 {
		head, n := binary.Uvarint(src)
		if n <= 0 {
			return false
		}
		src = src[n:]
		if head&1 == 0 {
			v, size := uint64(0), int(width+7)/8
			if size > len(src) {
				return false
			}
			for i := range size {
				v |= uint64(src[i]) << (8 * i)
			}
			src = src[size:]
			if v >= uint64(limit) {
				return false
			}
			run := int(min(head>>1, uint64(skip+len(dst))))
			if run == 0 {
				return false
			}
			skipped := min(run, skip)
			fill(dst[:run-skipped], T(v))
			dst, skip = dst[run-skipped:], skip-skipped
			continue
		}
		run := int(min(head>>1, uint64(skip+len(dst)+7)/8) * 8)
		if run == 0 {
			return false
		}
		take := min(run, skip+len(dst))
		if need := (take*int(width) + 7) / 8; need > len(src) {
			return false
		}
		skipped := min(take, skip)
		if skipped < take {
			unpackCodesAfter(dst[:take-skipped], src, skipped, width)
		}
		dst, skip = dst[take-skipped:], skip-skipped
		src = src[min(run*int(width)/8, len(src)):]
	}
	if uint64(limit) < 1<<width {
		if small, ok := any(checked).([]uint8); ok && limit < 1<<8 {
			return allBelow(small, limit)
		}
		top := T(0)
		for _, c := range checked {
			top = max(top, c)
		}
		return uint64(top) < uint64(limit)
	}
	return true
}

// allBelow reports whether all codes are less than limit, eight at a time.
func allBelow(codes []uint8, limit int) bool {
	const ones, highest = 0x0101010101010101, 0x8080808080808080
	rest := ones * uint64(256-limit) // adding this to a code that is too large causes a carry
	var carried uint64
	for ; len(codes) >= 8; codes = codes[8:] {
		x := binary.LittleEndian.Uint64(codes)
		carried |= x&rest | (x|rest)&(x&^highest+rest&^highest)
	}
	for _, c := range codes {
		if int(c) >= limit {
			return false
		}
	}
	return carried&highest == 0
}

// unpackBytes unpacks codes of at most 8 bits, eight at a time, and returns how many it unpacked.
func unpackBytes(dst []uint8, src []byte, width uint) (n int) {
	if width == 8 {
		return copy(dst, src) &^ 7
	}
	width &= 7
	four := uint64(1)<<(4*width) - 1
	two := (uint64(1)<<(2*width) - 1) * 0x0000000100000001
	one := (uint64(1)<<width - 1) * 0x0001000100010001
	for ; len(dst) >= 8 && len(src) >= 8; dst, src = dst[8:], src[width:] {
		x := binary.LittleEndian.Uint64(src)
		x = x&four | x>>(4*width)&four<<32
		x = x&two | x>>(2*width)&two<<16
		binary.LittleEndian.PutUint64(dst, x&one|x>>width&one<<8)
		n += 8
	}
	return n
}

// narrow reports whether all codes of a page are less than limit. It is for pages whose bit width exceeds
// the code type.
func narrow(src []byte, n int, width uint, limit int) bool {
	codes := make([]uint32, n)
	wide := append([]byte{byte(width)}, src...)
	return DecodeCodes(codes, wide, limit)
}

func fill[T any](dst []T, v T) {
	if len(dst) >= 8 {
		eight := [8]T{v, v, v, v, v, v, v, v}
		*(*[8]T)(dst[len(dst)-8:]) = eight
		for ; len(dst) > 8; dst = dst[8:] {
			*(*[8]T)(dst) = eight
		}
		return
	}
	for i := range dst {
		dst[i] = v
	}
}

// unpackCodesAfter is unpackCodes for the values that follow the first skip values. Only every eighth
// value is sure to begin at a byte.
func unpackCodesAfter[T Code](dst []T, src []byte, skip int, width uint) {
	src = src[skip/8*int(width):]
	if skip %= 8; skip > 0 {
		group := make([]T, min(8, skip+len(dst)))
		unpackCodes(group, src, width)
		dst = dst[copy(dst, group[skip:]):]
		src = src[min(int(width), len(src)):]
	}
	unpackCodes(dst, src, width)
}

// unpackCodes reads len(dst) values of width bits, least significant bit first. src must be long enough.
func unpackCodes[T Code](dst []T, src []byte, width uint) {
	if width == 0 {
		clear(dst)
		return
	}
	mask := uint64(1)<<width - 1
	off := 0
	switch small, isSmall := any(dst).([]uint8); {
	case isSmall && width <= 8:
		n := unpackBytes(small, src, width)
		dst, off = dst[n:], n/8*int(width)
	case width <= 8:
		for len(dst) >= 8 && len(src)-off >= 8 {
			x := binary.LittleEndian.Uint64(src[off:])
			d := (*[8]T)(dst)
			d[0] = T(x & mask)
			d[1] = T(x >> width & mask)
			d[2] = T(x >> (2 * width) & mask)
			d[3] = T(x >> (3 * width) & mask)
			d[4] = T(x >> (4 * width) & mask)
			d[5] = T(x >> (5 * width) & mask)
			d[6] = T(x >> (6 * width) & mask)
			d[7] = T(x >> (7 * width) & mask)
			dst, off = dst[8:], off+int(width)
		}
	case width <= 16:
		second, shift := int(4*width/8), 4*width%8
		for len(dst) >= 8 && len(src)-off >= second+8 {
			x := binary.LittleEndian.Uint64(src[off:])
			y := binary.LittleEndian.Uint64(src[off+second:]) >> shift
			d := (*[8]T)(dst)
			d[0] = T(x & mask)
			d[1] = T(x >> width & mask)
			d[2] = T(x >> (2 * width) & mask)
			d[3] = T(x >> (3 * width) & mask)
			d[4] = T(y & mask)
			d[5] = T(y >> width & mask)
			d[6] = T(y >> (2 * width) & mask)
			d[7] = T(y >> (3 * width) & mask)
			dst, off = dst[8:], off+int(width)
		}
	}
	bit := uint(0)
	for i := range dst {
		at := off + int(bit>>3)
		var x uint64
		if at+8 <= len(src) {
			x = binary.LittleEndian.Uint64(src[at:])
		} else {
			for k := len(src) - 1; k >= at; k-- {
				x = x<<8 | uint64(src[k])
			}
		}
		dst[i] = T(x >> (bit & 7) & mask)
		bit += width
	}
}

// DecodeLevels appends n definition levels of bit width 1 to present, which already holds rows bits. It
// returns the number of set levels and the bytes that follow the levels. ok is false if body is corrupt.
func DecodeLevels(present storage.Bitmap, rows, n int, body []byte) (set int, rest []byte, ok bool) {
	if len(body) < 4 {
		return 0, nil, false
	}
	size := binary.LittleEndian.Uint32(body)
	if uint64(size) > uint64(len(body)-4) {
		return 0, nil, false
	}
	src, rest := body[4:4+size], body[4+size:]
	for n > 0 {
		head, k := uint64(0), 1
		if len(src) > 0 && src[0] < 0x80 { // most runs are short
			head = uint64(src[0])
		} else {
			head, k = binary.Uvarint(src)
		}
		if k <= 0 || k >= len(src) && head&1 == 0 {
			return 0, nil, false
		}
		src = src[k:]
		if head&1 == 0 {
			run := int(min(head>>1, uint64(n)))
			v := src[0]
			src = src[1:]
			if run == 0 || v > 1 {
				return 0, nil, false
			}
			if v == 1 {
				present.SetRange(rows, rows+run)
				set += run
			}
			rows, n = rows+run, n-run
			continue
		}
		groups := min(head>>1, uint64(n+7)/8)
		if groups == 0 || groups > uint64(len(src)) {
			return 0, nil, false
		}
		packed := src[:groups]
		for ; len(packed) >= 8 && n >= 64; packed = packed[8:] {
			x := binary.LittleEndian.Uint64(packed)
			present[rows>>6] |= x << (rows & 63)
			if rows&63 != 0 {
				present[rows>>6+1] |= x >> (-rows & 63)
			}
			set += bits.OnesCount64(x)
			rows, n = rows+64, n-64
		}
		if take := min(8*len(packed), n); take > 0 { // less than a word is left
			x := firstBytes(packed) & (1<<take - 1)
			present[rows>>6] |= x << (rows & 63)
			if rows&63+take > 64 {
				present[rows>>6+1] |= x >> (-rows & 63)
			}
			set += bits.OnesCount64(x)
			rows, n = rows+take, n-take
		}
		src = src[groups:]
	}
	return set, rest, true
}

// firstBytes returns the first 8 bytes of b as a number. If b is shorter, the missing bytes are undefined.
func firstBytes(b []byte) uint64 {
	if cap(b) >= 8 {
		return binary.LittleEndian.Uint64(b[:8])
	}
	var all [8]byte
	copy(all[:], b)
	return binary.LittleEndian.Uint64(all[:])
}
