package quantiles

import (
	"math"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/storage/rollups"
)

// maxFew is how many numbers a Histogram holds without an allocation.
const maxFew = 11

// Histogram counts numbers by bin. Counts may have fractions. The zero value is empty. Methods that add to it return
// by how many bytes it has grown.
type Histogram struct {
	few  [maxFew]Bin // a bin for each number, in any order
	n    uint16      // how much of few is used
	many *counts     // replaces few
}

// counts has a count for each bin of a range, which grows as needed.
type counts struct {
	first int
	small []uint8
	large []float64 // replaces small after a count above 255, or one with a fraction
	zeros float64   // the count of bin 0, which is far from all others
}

// IsEmpty reports whether nothing has been added.
func (h *Histogram) IsEmpty() bool { return h.n == 0 && h.many == nil }

// Bytes returns the memory that the histogram refers to.
func (h *Histogram) Bytes() int64 {
	if h.many == nil {
		return 0
	}
	return int64(int(unsafe.Sizeof(counts{})) + len(h.many.small) + 8*len(h.many.large))
}

// AddOne counts one number.
func (h *Histogram) AddOne(b Bin) (grown int64) {
	if c := h.many; c != nil {
		at := uint(int(b) - c.first)
		if at < uint(len(c.small)) && c.small[at] < math.MaxUint8 {
			c.small[at]++
			return 0
		}
		if at < uint(len(c.large)) {
			c.large[at]++
			return 0
		}
	} else if h.n < maxFew {
		h.few[h.n] = b
		h.n++
		return 0
	}
	return h.Add(b, 1)
}

// AddEach counts each bin in the histogram that has the same place in of.
func AddEach(list []Histogram, of []int32, bins []Bin) (grown int64) {
	bins = bins[:len(of)]
	for i, n := range of {
		h := &list[n]
		if c := h.many; c != nil { // the most common case saves a call
			at := uint(int(bins[i]) - c.first)
			if at < uint(len(c.small)) && c.small[at] < math.MaxUint8 {
				c.small[at]++
				continue
			}
		}
		grown += h.AddOne(bins[i])
	}
	return grown
}

// Add counts n numbers, which must be more than 0.
func (h *Histogram) Add(b Bin, n float64) (grown int64) {
	if h.many == nil && n <= float64(maxFew-h.n) && isWhole(n) {
		for range int(n) {
			h.few[h.n] = b
			h.n++
		}
		return 0
	}
	before := h.Bytes()
	if h.many == nil {
		h.spread()
	}
	h.many.add(b, n)
	return h.Bytes() - before
}

func isWhole(n float64) bool { return n == float64(int64(n)) }

// spread replaces few with many.
func (h *Histogram) spread() {
	h.many = new(counts)
	few := h.few[:h.n]
	if len(few) > 0 && slices.Min(few) > 0 {
		h.many.cover(int(slices.Min(few)), int(slices.Max(few))+1)
	}
	for _, b := range few {
		h.many.add(b, 1)
	}
	h.n = 0
}

func (c *counts) end() int { return c.first + len(c.small) + len(c.large) }

func (c *counts) add(b Bin, n float64) {
	if b == 0 {
		c.zeros += n
		return
	}
	if int(b) < c.first || int(b) >= c.end() {
		c.cover(int(b), int(b)+1)
	}
	at := int(b) - c.first
	if c.large == nil {
		if sum := float64(c.small[at]) + n; sum <= math.MaxUint8 && isWhole(n) {
			c.small[at] = uint8(sum)
			return
		}
		c.enlarge()
	}
	c.large[at] += n
}

func (c *counts) enlarge() {
	c.large = make([]float64, len(c.small))
	for i, n := range c.small {
		c.large[i] = float64(n)
	}
	c.small = nil
}

// cover extends the range to the bins [from, to), and a little further, so that it seldom has to grow again.
func (c *counts) cover(from, to int) {
	first := from
	end := to
	isNew := c.end() == c.first
	if !isNew {
		first = min(from, c.first)
		end = max(to, c.end())
	}
	margin := min((end-first)/3, Slices)
	if isNew || from < c.first {
		first = max(first-margin, 1)
	}
	if isNew || to > c.end() {
		end = min(end+margin, bins)
	}
	if c.large != nil {
		c.large = moved(c.large, c.first-first, end-first)
	} else {
		c.small = moved(c.small, c.first-first, end-first)
	}
	c.first = first
}

// moved returns a slice of length n that has list at an offset.
func moved[T any](list []T, offset, n int) []T {
	out := make([]T, n)
	if len(list) > 0 {
		copy(out[offset:], list)
	}
	return out
}

// All yields the bins that have numbers, and their counts. It may yield a bin several times.
func (h *Histogram) All(yield func(Bin, float64) bool) {
	for _, b := range h.few[:h.n] {
		if !yield(b, 1) {
			return
		}
	}
	c := h.many
	if c == nil || c.zeros != 0 && !yield(0, c.zeros) {
		return
	}
	for i, n := range c.small {
		if n != 0 && !yield(Bin(c.first+i), float64(n)) {
			return
		}
	}
	for i, n := range c.large {
		if n != 0 && !yield(Bin(c.first+i), n) {
			return
		}
	}
}

// Merge adds another histogram, and keeps no reference to it.
func (h *Histogram) Merge(o *Histogram) (grown int64) {
	if o.many == nil {
		for _, b := range o.few[:o.n] {
			grown += h.AddOne(b)
		}
		return grown
	}
	before := h.Bytes()
	if h.many == nil {
		own := *h
		from := o.many
		*h = Histogram{many: &counts{from.first, slices.Clone(from.small), slices.Clone(from.large), from.zeros}}
		h.Merge(&own)
	} else {
		h.many.merge(o.many)
	}
	return h.Bytes() - before
}

func (c *counts) merge(o *counts) {
	c.zeros += o.zeros
	if o.end() == o.first {
		return
	}
	if o.first < c.first || o.end() > c.end() {
		c.cover(o.first, o.end())
	}
	offset := o.first - c.first
	done := 0
	if c.large == nil && o.large == nil {
		done = addSmall(c.small[offset:], o.small)
		if done == len(o.small) {
			return
		}
	}
	if c.large == nil {
		c.enlarge()
	}
	for i := done; i < len(o.small); i++ {
		c.large[offset+i] += float64(o.small[i])
	}
	for i, n := range o.large {
		c.large[offset+i] += n
	}
}

// addSmall adds counts until a sum does not fit, and returns how many it has added.
func addSmall(to, from []uint8) int {
	to = to[:len(from)]
	for i, n := range from {
		sum := to[i] + n
		if sum < n {
			return i
		}
		to[i] = sum
	}
	return len(from)
}

// Multiply has every number count n times.
func (h *Histogram) Multiply(n uint32) (grown int64) {
	var product Histogram
	for b, count := range h.All {
		product.Add(b, count*float64(n))
	}
	grown = product.Bytes() - h.Bytes()
	*h = product
	return grown
}

// Count returns the sum of all counts.
func (h *Histogram) Count() float64 {
	c := h.many
	if c == nil {
		return float64(h.n)
	}
	whole := 0
	for _, n := range c.small {
		whole += int(n)
	}
	sum := c.zeros + float64(whole)
	for _, n := range c.large {
		sum += n
	}
	return sum
}

// Quantile returns the bin of a quantile. count is the result of Count, and must not be 0.
func (h *Histogram) Quantile(q, count float64) Bin {
	rank := rollups.Rank(q, count)
	c := h.many
	switch {
	case c == nil:
		return h.nthOfFew(max(int(math.Ceil(rank)), 1))
	case c.zeros > 0 && rank <= c.zeros:
		return 0
	case c.large != nil:
		return Bin(c.first + placeOfRank(c.large, rank-c.zeros, 0))
	}
	left := max(int(math.Ceil(rank-c.zeros)), 1)
	for i, n := range c.small {
		left -= int(n)
		if left <= 0 {
			return Bin(c.first + i)
		}
	}
	return 0 // there are only zeros
}

// nthOfFew returns the bin of the n-th smallest number, from 1.
func (h *Histogram) nthOfFew(n int) Bin {
	if n >= int(h.n) {
		return slices.Max(h.few[:h.n])
	}
	sorted := h.few
	slices.Sort(sorted[:h.n])
	return sorted[n-1]
}

// placeOfRank returns the index at which the sum of the counts reaches a rank, or else that of the last count.
// Counts up to noise are taken for 0.
func placeOfRank(counts []float64, rank, noise float64) (place int) {
	for i, n := range counts {
		if n <= noise {
			continue
		}
		place = i
		rank -= n
		if rank <= 0 {
			break
		}
	}
	return place
}
