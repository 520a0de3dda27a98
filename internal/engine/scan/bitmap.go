package scan

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// Union adds the rows of b to dst.
func Union(dst, b storage.Bitmap) {
	for i, w := range b {
		dst[i] |= w
	}
}

// Intersect removes from dst the rows that b lacks.
func Intersect(dst, b storage.Bitmap) {
	for i, w := range b {
		dst[i] &= w
	}
}

// Subtract removes the rows of b from dst.
func Subtract(dst, b storage.Bitmap) {
	for i, w := range b {
		dst[i] &^= w
	}
}

// NextRow returns the first row of b at or after from, or -1 if there is none.
func NextRow(b storage.Bitmap, from int) int {
	i := from >> 6
	if i >= len(b) {
		return -1
	}
	w := b[i] >> (from & 63)
	if w != 0 {
		return from + bits.TrailingZeros64(w)
	}
	for i++; i < len(b); i++ {
		if b[i] != 0 {
			return i<<6 | bits.TrailingZeros64(b[i])
		}
	}
	return -1
}

// CopyRange adds the rows of b in [from, to) to dst.
func CopyRange(dst, b storage.Bitmap, from, to int) {
	for w := from >> 6; w<<6 < to; w++ {
		dst[w] |= b[w] & storage.WordMask(w, from, to)
	}
}

// SelectRange adds to out the rows of in whose value is in [lo, hi]. The range must not be empty. The
// numbers may be all signed or all unsigned.
func SelectRange(ints []int64, lo, hi int64, in, out storage.Bitmap) {
	span := uint64(hi) - uint64(lo)
	for i, w := range in {
		if w == 0 {
			continue
		}
		if bits.OnesCount64(w) < 16 {
			for m := w; m != 0; m &= m - 1 {
				if uint64(ints[i<<6|bits.TrailingZeros64(m)])-uint64(lo) <= span {
					out[i] |= m & -m
				}
			}
			continue
		}
		out[i] |= w & storage.WordWithin(i, ints, lo, hi)
	}
}

// Zeroed returns a slice of n zero values, and reuses s if it is large enough.
func Zeroed[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	s = s[:n]
	clear(s)
	return s
}

// Resized is like Zeroed, but leaves the contents undefined.
func Resized(s []int32, n int) []int32 {
	if cap(s) < n {
		return make([]int32, n)
	}
	return s[:n]
}
