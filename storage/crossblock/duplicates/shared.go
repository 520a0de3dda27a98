package duplicates

import (
	"cmp"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
)

// Shared is a trace that is in two sources, given by its index in each. Traces are matched by hash. A
// collision is harmless, because the comparison then finds that the traces differ.
type Shared struct{ Earlier, Later uint32 }

// Hashes holds the trace ID hashes of a source in source order, with a filter that rejects most other
// hashes.
type Hashes struct {
	List   []uint64
	filter filter
	sorted func() *buckets
}

// NewHashes indexes list, and retains it.
func NewHashes(list []uint64) *Hashes {
	h := &Hashes{List: list, filter: newFilter(len(list)), sorted: sync.OnceValue(func() *buckets { return newBuckets(list) })}
	for _, hash := range list {
		h.filter.add(hash)
	}
	return h
}

// bytes returns the memory in use after the first lookup has built the buckets.
func (h *Hashes) bytes() int { return 14*len(h.List) + 8*len(h.filter.bits) + 200 }

// In returns the traces that are also in later, in later's order. Its cost depends on the shorter list,
// which matters because a live batch is compared with a block again whenever it grows.
func (h *Hashes) In(later *Hashes) (out []Shared) {
	if len(later.List) <= len(h.List) {
		h.find(later.List, func(own, other uint32) { out = append(out, Shared{own, other}) })
		return out
	}
	later.find(h.List, func(own, other uint32) { out = append(out, Shared{other, own}) })
	slices.SortFunc(out, func(a, b Shared) int { return cmp.Or(cmp.Compare(a.Later, b.Later), cmp.Compare(a.Earlier, b.Earlier)) })
	return out
}

// find yields the index pairs of equal hashes, ordered by the index in others and then by the index in h.
func (h *Hashes) find(others []uint64, yield func(own, other uint32)) {
	for _, other := range h.filter.in(others) {
		for _, own := range h.sorted().of(others[other]) {
			if h.List[own] == others[other] {
				yield(own, other)
			}
		}
	}
}

// buckets is a hash table of indexes into a list of hashes, with a few indexes per bucket.
type buckets struct {
	places []uint32
	first  []uint32 // start of each bucket in places, followed by the total
	shift  uint
}

// spread is a random multiplier, so that a client cannot craft traces that all fall into one bucket.
var spread = rand.Uint64() | 1

func newBuckets(list []uint64) *buckets {
	size := bits.Len(uint(len(list) / 4))
	b := &buckets{make([]uint32, len(list)), make([]uint32, 1<<size+1), 64 - uint(size)}
	for _, hash := range list {
		b.first[b.number(hash)]++
	}
	for n := 1; n < len(b.first); n++ {
		b.first[n] += b.first[n-1]
	}
	for place, hash := range slices.Backward(list) {
		first := &b.first[b.number(hash)]
		*first--
		b.places[*first] = uint32(place)
	}
	return b
}

func (b *buckets) number(hash uint64) uint64 { return hash * spread >> b.shift }

// of returns the ascending indexes at which the list may have the hash.
func (b *buckets) of(hash uint64) []uint32 {
	n := b.number(hash)
	return b.places[b.first[n]:b.first[n+1]]
}

// filter is an approximate set of hashes with a false positive rate of 1 in 20.
type filter struct {
	bits  []uint64 // 16 to 32 bits per hash
	shift uint
}

func newFilter(n int) filter {
	f, words := filter{shift: 58}, 1
	for words < n/4 {
		words *= 2
		f.shift--
	}
	f.bits = make([]uint64, words)
	return f
}

func (f *filter) add(h uint64) { f.bits[h>>f.shift>>6] |= 1 << (h >> f.shift & 63) }

// in returns the indexes of the hashes in list that may be in the set.
func (f *filter) in(list []uint64) (out []uint32) {
	for i, h := range list {
		if at := h >> f.shift; f.bits[at>>6]>>(at&63)&1 != 0 {
			out = append(out, uint32(i))
		}
	}
	return out
}
