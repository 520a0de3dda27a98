// Package distinct counts distinct values in bounded memory. A Set keeps the 64-bit hashes of up to MaxExact values,
// and then becomes a HyperLogLog sketch. Its count, its size and its encoding depend only on the values, and not on
// their order or on how they were divided among merged sets. Libraries of sketches do not promise that.
package distinct

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Processes exchange sets, so these constants and Hash must not change.
const (
	// MaxExact is the number of values up to which a count is exact. Their table is then as large as a sketch.
	MaxExact = 1500
	// precision is the number of bits that select a register. The standard error is 1.04 / √registers, or 0.8 %.
	precision = 14
	registers = 1 << precision
	// maxRank is the largest value of a register.
	maxRank = 64 - precision + 1
)

// setBytes is the size of a Set without its table and its sketch.
const setBytes = 48

// Hash returns the hash of a value's key, which is never 0.
func Hash(key []byte) uint64 { return max(xxhash.Sum64(key), 1) }

// Set is a set of hashes. The zero value is empty.
type Set struct {
	table  []uint64 // open addressing, with 0 in a free slot; nil once there is a sketch
	sketch *[registers]uint8
	n      int32 // the hashes in table
	// Sampled says that some values come from a sample, so that there may be others.
	Sampled bool
}

// Add adds a result of Hash.
func (s *Set) Add(hash uint64) {
	if s.sketch != nil {
		s.addToSketch(hash)
		return
	}
	if s.table == nil {
		s.table = make([]uint64, 2)
	}
	slot := s.slotOf(hash)
	if *slot != 0 {
		return
	}
	*slot = hash
	s.n++
	switch {
	case s.n > MaxExact:
		s.toSketch()
	case 4*int(s.n) > 3*len(s.table):
		s.grow()
	}
}

// slotOf returns the slot that has a hash, or else the free one in which it belongs.
func (s *Set) slotOf(hash uint64) *uint64 {
	mask := uint64(len(s.table) - 1)
	i := hash & mask
	for s.table[i] != 0 && s.table[i] != hash {
		i = (i + 1) & mask
	}
	return &s.table[i]
}

func (s *Set) grow() {
	old := s.table
	s.table = make([]uint64, 2*len(old))
	for _, hash := range old {
		if hash != 0 {
			*s.slotOf(hash) = hash
		}
	}
}

func (s *Set) toSketch() {
	s.sketch = new([registers]uint8)
	for _, hash := range s.table {
		if hash != 0 {
			s.addToSketch(hash)
		}
	}
	s.table = nil
	s.n = 0
}

func (s *Set) addToSketch(hash uint64) {
	register := &s.sketch[hash>>(64-precision)]
	rank := min(bits.LeadingZeros64(hash<<precision)+1, maxRank)
	*register = max(*register, uint8(rank))
}

// Merge adds the values of another set, which it does not change or retain.
func (s *Set) Merge(o *Set) {
	s.Sampled = s.Sampled || o.Sampled
	for _, hash := range o.table {
		if hash != 0 {
			s.Add(hash)
		}
	}
	if o.sketch == nil {
		return
	}
	if s.sketch == nil {
		s.toSketch()
	}
	for i, rank := range o.sketch {
		s.sketch[i] = max(s.sketch[i], rank)
	}
}

// IsEstimate reports whether the set has more than MaxExact values.
func (s *Set) IsEstimate() bool { return s.sketch != nil }

// Bytes returns the size of the set. It never shrinks as values are added.
func (s *Set) Bytes() int64 {
	if s.sketch != nil {
		return setBytes + registers
	}
	return setBytes + 8*int64(len(s.table))
}

// Count returns the number of values, which is a whole number. An estimate is above MaxExact.
func (s *Set) Count() float64 {
	if s.sketch == nil {
		return float64(s.n)
	}
	return max(math.Round(s.estimate()), MaxExact+1)
}

// estimate is the improved raw estimator of Otmar Ertl, which needs no table of corrections. It leaves out the term
// for full registers, which matters only near 2^64 values.
func (s *Set) estimate() float64 {
	var byRank [maxRank + 1]int
	for _, rank := range s.sketch {
		byRank[rank]++
	}
	sum := registers * sigma(float64(byRank[0])/registers)
	for rank := 1; rank <= maxRank; rank++ {
		sum += math.Ldexp(float64(byRank[rank]), -rank)
	}
	return registers * registers / (2 * math.Ln2 * sum)
}

// sigma returns x plus the sum of x^(2^k) · 2^(k-1) for all k from 1. It is infinite for 1.
func sigma(x float64) float64 {
	sum := x
	for k := 0; x > 0 && !math.IsInf(sum, 1); k++ {
		x *= x
		sum += math.Ldexp(x, k)
	}
	return sum
}

// The first byte of an encoded set has these flags. The registers or the ascending hashes follow.
const (
	flagSketch = 1 << iota
	flagSampled
)

// Encode returns the set in the form in which processes exchange it.
func (s *Set) Encode() []byte {
	out := []byte{0}
	if s.Sampled {
		out[0] |= flagSampled
	}
	if s.sketch != nil {
		out[0] |= flagSketch
		return append(out, s.sketch[:]...)
	}
	hashes := slices.DeleteFunc(slices.Clone(s.table), func(hash uint64) bool { return hash == 0 })
	slices.Sort(hashes)
	out = slices.Grow(out, 8*len(hashes))
	for _, hash := range hashes {
		out = binary.LittleEndian.AppendUint64(out, hash)
	}
	return out
}

// Decode reverses Encode. It returns nil for anything else.
func Decode(data []byte) *Set {
	if len(data) == 0 || data[0] > flagSketch|flagSampled {
		return nil
	}
	s := &Set{Sampled: data[0]&flagSampled != 0}
	body := data[1:]
	if data[0]&flagSketch != 0 {
		if len(body) != registers || slices.Max(body) > maxRank {
			return nil
		}
		s.sketch = new([registers]uint8(body))
		return s
	}
	if len(body)%8 != 0 || len(body) > 8*MaxExact {
		return nil
	}
	var last uint64
	for word := range slices.Chunk(body, 8) {
		hash := binary.LittleEndian.Uint64(word)
		if hash <= last {
			return nil
		}
		s.Add(hash)
		last = hash
	}
	return s
}
