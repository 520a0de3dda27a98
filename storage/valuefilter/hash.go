// Package valuefilter implements the value filter of a block: Bloom filters that say which row groups
// cannot contain a value.
//
//	spans ──> Hasher ──> Builder ──> section of the index ──> Piece ──┐
//	query ──> Wanted ─────────────────────────────────────────────────┴──> Groups
//
// The filter ignores attribute keys, types and case. It may therefore report a value that a query does not
// match, but it never rules out one that does. storage/FORMAT.md specifies the hashes and the layout.
package valuefilter

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"unicode"
	"unicode/utf8"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// Hash identifies a value in a filter. Values that some kind of query treats as equal have the same Hash,
// such as 7, 7.0 and "7", or "AB", "ab" and the byte 0xab.
type Hash uint32

func mix(x uint64) uint64 {
	x = (x ^ x>>32 ^ 0x9e3779b97f4a7c15) * 0xd6e8feb86659fd93
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	return x ^ x>>32
}

// HashNumber returns the hash of a number. Integers must be converted, as TraceQL does when it compares
// them with doubles.
func HashNumber(f float64) Hash {
	bits := math.Float64bits(f)
	switch {
	case f == 0:
		bits = 0
	case math.IsNaN(f):
		bits = 0x7ff8000000000001
	}
	return Hash(mix(bits) >> 32)
}

// Hasher hashes strings and bytes. The zero value is ready to use. It is not safe for concurrent use.
type Hasher struct{ buf []byte }

// Text returns the hash of a string.
func (h *Hasher) Text(s string) Hash {
	if f, ok := integer(s); ok {
		return HashNumber(f)
	}
	h.buf = appendFolded(h.buf[:0], s)
	return Hash(xxhash.Sum64(h.buf) >> 32)
}

// Bytes returns the hash of a byte value or a span ID.
func (h *Hasher) Bytes(b []byte) Hash {
	h.buf = hex.AppendEncode(h.buf[:0], b)
	if f, ok := integer(unsafe.String(unsafe.SliceData(h.buf), len(h.buf))); ok {
		return HashNumber(f)
	}
	return Hash(xxhash.Sum64(h.buf) >> 32)
}

// spanID is a faster Bytes for span IDs.
func (h *Hasher) spanID(id *trace.SpanID) Hash {
	const ones = 0x0101010101010101
	var digits [16]byte
	letters := uint64(0)
	for half := range 2 {
		w := uint64(binary.LittleEndian.Uint32(id[4*half:]))
		w = (w | w<<16) & 0x0000ffff0000ffff
		w = (w | w<<8) & 0x00ff00ff00ff00ff
		w = (w>>4 | w<<8) & (0x0f * ones) // one digit in each byte
		letter := (w + 6*ones) >> 4 & ones
		letters |= letter
		binary.LittleEndian.PutUint64(digits[8*half:], w+'0'*ones+letter*('a'-'0'-10))
	}
	if letters == 0 {
		return h.Bytes(id[:])
	}
	return Hash(xxhash.Sum64(digits[:]) >> 32)
}

// integer parses 1 to 19 digits with an optional minus sign.
func integer(s string) (f float64, ok bool) {
	sign := 1.0
	if s != "" && s[0] == '-' {
		sign, s = -1, s[1:]
	}
	if s == "" || len(s) > 19 {
		return 0, false
	}
	n := uint64(0)
	for i := range len(s) {
		digit := s[i] - '0'
		if digit > 9 {
			return 0, false
		}
		n = 10*n + uint64(digit)
	}
	return sign * float64(n), true
}

// appendFolded appends s with fold applied to each character. It converts ASCII eight bytes at a time.
func appendFolded(dst []byte, s string) []byte {
	const ones = 0x0101010101010101
	dst = slices.Grow(dst, len(s))
	for len(s) >= 8 {
		w := uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 | uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
		if w&(0x80*ones) != 0 {
			break
		}
		upper := (w + (0x80-'A')*ones) &^ (w + (0x7f-'Z')*ones) & (0x80 * ones)
		dst, s = binary.LittleEndian.AppendUint64(dst, w|upper>>2), s[8:]
	}
	for _, r := range s {
		if r < utf8.RuneSelf {
			dst = append(dst, byte(lowerASCII(r)))
		} else {
			dst = utf8.AppendRune(dst, fold(r))
		}
	}
	return dst
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

// fold returns the same character for all cases of a Latin, Greek or Cyrillic letter. It leaves other
// scripts alone, because new versions of Unicode still add case pairs to them, and stored hashes must not
// depend on the version of Go.
func fold(r rune) rune {
	if r >= 0x530 && (r < 0x1e00 || r > 0x1eff) {
		return r
	}
	least := r
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		least = min(least, other)
	}
	return lowerASCII(least)
}

// foldsAlike reports whether every string that storage.Sought matches with s has the hash of s. Sought
// requires equal lengths in bytes. So if no character of s has a shorter case, longer cases cannot match.
func foldsAlike(s string) bool {
	for _, r := range s {
		if r == utf8.RuneError { // it matches every invalid byte
			return false
		}
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			if longer := utf8.RuneLen(other) - utf8.RuneLen(r); longer < 0 || longer == 0 && fold(other) != fold(r) {
				return false
			}
		}
	}
	return true
}
