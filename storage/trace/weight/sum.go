package weight

import (
	"cmp"
	"math/big"
	"math/bits"
)

// A weight is a multiple of 1/unit.
const (
	fractionBits = 32
	unit         = 1 << fractionBits
)

// Sum is an exact sum of weights: a 128-bit fixed-point number with 32 fractional bits, low word first. It
// has room for 2^40 spans of the largest weight. The zero value is 0.
type Sum [2]uint64

// SumOf converts a weight that Of returned, without rounding.
func SumOf(w float64) Sum {
	whole := uint64(w)
	return Sum{whole<<fractionBits | uint64((w-float64(whole))*unit), whole >> (64 - fractionBits)}
}

// Add adds another sum.
func (s *Sum) Add(o Sum) {
	low, carry := bits.Add64(s[0], o[0], 0)
	s[0], s[1] = low, s[1]+o[1]+carry
}

// Times returns the sum of n such sums.
func (s Sum) Times(n uint64) Sum {
	high, low := bits.Mul64(s[0], n)
	return Sum{low, high + s[1]*n}
}

// IsZero reports whether nothing has been added.
func (s Sum) IsZero() bool { return s == Sum{} }

// Compare returns -1, 0 or 1 if s is less than, equal to or greater than o.
func (s Sum) Compare(o Sum) int { return cmp.Or(cmp.Compare(s[1], o[1]), cmp.Compare(s[0], o[0])) }

// Float returns the sum as a number of spans.
func (s Sum) Float() float64 { return float64(s[1])*(1<<(64-fractionBits)) + float64(s[0])/unit }

// Whole returns the sum as an integer. ok is false if it has a fraction or is 2^32 or more.
func (s Sum) Whole() (n uint64, ok bool) { return s[0] >> fractionBits, s[1] == 0 && s[0]%unit == 0 }

// Rat returns the sum without rounding.
func (s Sum) Rat() *big.Rat {
	n := new(big.Int).SetUint64(s[1])
	n.Lsh(n, 64).Or(n, new(big.Int).SetUint64(s[0]))
	return new(big.Rat).SetFrac(n, big.NewInt(unit))
}
