// Package exactsum adds floating-point numbers without rounding. The result therefore does not depend on
// the order of the numbers, or on how they were divided among goroutines and processes. Compensated
// summation would still depend on the order.
package exactsum

import (
	"math"
	"math/big"
	"slices"
)

// Sum is an exact sum of finite numbers. Integers, such as nanoseconds, are added in an int64. Other
// numbers need an accumulator that covers the whole floating-point range. The zero value is ready to use.
type Sum struct {
	whole int64
	rest  *wideSum
}

// maxWhole bounds the terms that are added to the int64. maxSum bounds the int64 itself, so that two sums
// can be added without overflow.
const (
	maxWhole = 1 << 53
	maxSum   = 1 << 61
)

// Add adds a number, and reports whether the sum must now be charged WideBytes. An overflow of the int64
// is never charged, because whether it happens can depend on the order of the terms.
func (s *Sum) Add(v float64) (grown bool) {
	if math.Abs(v) < maxWhole {
		if n := int64(v); float64(n) == v {
			if s.whole += n; s.whole > maxSum || s.whole < -maxSum {
				s.spill()
			}
			return false
		}
	}
	grown = s.widen(true)
	s.rest.add(v)
	return grown
}

// AddProduct adds a times b without rounding, apart from bits below the smallest float. grown is as for
// Add. If the product is not finite, ok is false and nothing is added.
func (s *Sum) AddProduct(a, b float64) (grown, ok bool) {
	p := float64(a * b) // the conversion keeps the compiler from fusing the product with what follows
	if math.IsInf(p, 0) || math.IsNaN(p) {
		return false, false
	}
	grown = s.Add(p)
	return s.Add(math.FMA(a, b, -p)) || grown, true
}

// widen allocates the wide accumulator. If counts is true, it reports whether the accumulator is charged
// for the first time.
func (s *Sum) widen(counts bool) (grown bool) {
	if s.rest == nil {
		s.rest = new(wideSum)
	}
	grown = counts && !s.rest.counted
	s.rest.counted = s.rest.counted || counts
	return grown
}

// spill moves the int64 into the wide accumulator, in two halves that convert to floats without rounding.
func (s *Sum) spill() {
	s.widen(false)
	low := s.whole & (1<<32 - 1)
	s.rest.add(float64(low))
	s.rest.add(float64(s.whole - low))
	s.whole = 0
}

// Merge adds another sum. Its result is as for Add.
func (s *Sum) Merge(o *Sum) (grown bool) {
	if s.whole += o.whole; s.whole > maxSum || s.whole < -maxSum {
		s.spill()
	}
	if o.rest != nil {
		grown = s.widen(o.rest.counted)
		s.rest.merge(o.rest)
	}
	return grown
}

// Multiply multiplies the sum by n. That does not change IsWide.
func (s *Sum) Multiply(n uint32) {
	var product Sum
	for ; n > 0 && *s != (Sum{}); n >>= 1 {
		if n&1 != 0 {
			product.Merge(s)
		}
		var same Sum
		same.Merge(s)
		s.Merge(&same)
	}
	*s = product
}

// IsWide reports whether the sum is charged WideBytes, because it has had fractions or very large numbers.
func (s *Sum) IsWide() bool { return s.rest != nil && s.rest.counted }

// Export returns the sum in the form that processes exchange. digits is nil if whole is the entire sum.
func (s *Sum) Export() (whole int64, digits []int64, wide bool) {
	if s.rest != nil {
		s.rest.carry()
		digits = slices.Clone(s.rest.digits[:])
	}
	return s.whole, digits, s.IsWide()
}

// Import sets a zero sum to what Export returned. It returns false if the arguments are invalid.
func (s *Sum) Import(whole int64, digits []int64, wide bool) bool {
	if s.whole = whole; len(digits) > 0 {
		s.rest = &wideSum{counted: wide}
		digits = digits[copy(s.rest.digits[:], digits):]
	}
	return whole <= maxSum && whole >= -maxSum && len(digits) == 0
}

// DividedBy returns the float nearest to the sum divided by d.
func (s Sum) DividedBy(d uint64) float64 {
	const exact = 1 << 53 // a float64 represents every integer up to this
	if s.rest == nil && s.whole <= exact && s.whole >= -exact && d <= exact {
		return float64(s.whole) / float64(d)
	}
	return s.DividedByRat(new(big.Rat).SetUint64(d))
}

// DividedByRat is DividedBy for any divisor but 0.
func (s Sum) DividedByRat(d *big.Rat) float64 {
	rest := new(wideSum)
	if s.rest != nil {
		*rest = *s.rest
	}
	s.rest = rest
	s.spill()
	x := rest.rat()
	v, _ := x.Quo(x, d).Float64()
	return v
}

// wideSum is a fixed-point sum of floats. Digit i has the weight 2^(32·i - 1074). Until carry is called,
// digits may be negative or exceed 2^32.
type wideSum struct {
	digits [67]int64
	added  int // terms added since the last carry
	// counted is true once a fraction or a very large number has been added.
	counted bool
}

// WideBytes is the extra memory of a Sum that IsWide.
const WideBytes = 8 * 70

func (w *wideSum) add(v float64) {
	b := math.Float64bits(v)
	exponent, fraction := int(b>>52)&0x7ff, int64(b&(1<<52-1))
	if exponent == 0 {
		exponent = 1
	} else {
		fraction |= 1 << 52
	}
	at, shift := (exponent-1)>>5, (exponent-1)&31
	low, high := fraction&(1<<32-1)<<shift, fraction>>32<<shift
	parts := [3]int64{low & (1<<32 - 1), low>>32 + high&(1<<32-1), high >> 32}
	for i, p := range parts {
		if v < 0 {
			p = -p
		}
		w.digits[at+i] += p
	}
	if w.added++; w.added == 1<<29 {
		w.carry()
	}
}

// carry brings all digits but the last into [0, 2^32).
func (w *wideSum) carry() {
	for i := range len(w.digits) - 1 {
		w.digits[i+1] += w.digits[i] >> 32
		w.digits[i] &= 1<<32 - 1
	}
	w.added = 0
}

func (w *wideSum) merge(o *wideSum) {
	w.carry()
	for i, d := range o.digits {
		w.digits[i] += d
	}
	w.added = o.added + 1
	w.carry()
}

func (w *wideSum) rat() *big.Rat {
	first, last := 0, len(w.digits)-1
	for first < last && w.digits[first] == 0 {
		first++
	}
	for last > first && w.digits[last] == 0 {
		last--
	}
	n, digit := new(big.Int), new(big.Int)
	for i := last; i >= first; i-- {
		n.Add(n.Lsh(n, 32), digit.SetInt64(w.digits[i]))
	}
	unit := big.NewInt(1)
	if exponent := 32*first - 1074; exponent >= 0 {
		n.Lsh(n, uint(exponent))
	} else {
		unit.Lsh(unit, uint(-exponent))
	}
	return new(big.Rat).SetFrac(n, unit)
}
