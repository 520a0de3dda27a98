package copies

import (
	"cmp"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
)

// Shared is a trace that two sources have, given by its places there. Traces whose hashes are
// equal are taken for one: their spans show that they differ.
type Shared struct{ Earlier, Later uint32 }

// Hashes are those of the traces of a source, in their order, with a filter that rules most
// others out.
type Hashes struct {
	List   []uint64
	filter filter
	sorted func() *buckets
}

// NewHashes returns Hashes of a list, which it keeps.
func NewHashes(list []uint64) *Hashes {
	h := &Hashes{List: list, filter: newFilter(len(list)), sorted: sync.OnceValue(func() *buckets { return newBuckets(list) })}
	for _, hash := range list {
		h.filter.add(hash)
	}
	return h
}

// bytes is the memory that they take once they were asked.
func (h *Hashes) bytes() int { return 14*len(h.List) + 8*len(h.filter.bits) + 200 }

// In returns the traces that later has too, in its order. It costs by the shorter of the two: a live
// batch is compared anew with a block whenever it has grown.
func (h *Hashes) In(later *Hashes) (out []Shared) {
	if len(later.List) <= len(h.List) {
		h.find(later.List, func(own, other uint32) { out = append(out, Shared{own, other}) })
		return out
	}
	later.find(h.List, func(own, other uint32) { out = append(out, Shared{other, own}) })
	slices.SortFunc(out, func(a, b Shared) int { return cmp.Or(cmp.Compare(a.Later, b.Later), cmp.Compare(a.Earlier, b.Earlier)) })
	return out
}

// find yields the places of equal hashes, ascending by that in others, then by its own.
func (h *Hashes) find(others []uint64, yield func(own, other uint32)) {
	for _, other := range h.filter.in(others) {
		for _, own := range h.sorted().of(others[other]) {
			if h.List[own] == others[other] {
				yield(own, other)
			}
		}
	}
}

// buckets has the places of hashes, a few in each.
type buckets struct {
	places []uint32
	first  []uint32 // in places, by bucket, and behind the last
	shift  uint
}

// spread is random, so that nobody can send traces that all fall into one bucket.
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

// of returns the places that may have a hash, ascending.
func (b *buckets) of(hash uint64) []uint32 {
	n := b.number(hash)
	return b.places[b.first[n]:b.first[n+1]]
}

// filter is a set of hashes of which one in 20 is taken for another.
type filter struct {
	bits  []uint64 // 16 for each hash, or up to twice as many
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

// in returns the places of those of a list that may be in the set.
func (f *filter) in(list []uint64) (out []uint32) {
	for i, h := range list {
		if at := h >> f.shift; f.bits[at>>6]>>(at&63)&1 != 0 {
			out = append(out, uint32(i))
		}
	}
	return out
}
