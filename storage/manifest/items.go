package manifest

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage/block"
)

// items is a subset of a manifest: the contents of one chunk, or the items stored in the root itself. Each
// slice is sorted. An item is immutable, so a change replaces it with a new item.
type items struct {
	blocks           []*Entry
	removed, aborted []Removed
	streams          []Stream
	tombstones       []Tombstone
	pins             []Pin

	indexOnce sync.Once
	byTime    timeIndex
}

func (p *items) len() int {
	return len(p.blocks) + len(p.removed) + len(p.aborted) + len(p.streams) + len(p.tombstones) + len(p.pins)
}

func compareEntries(a, b *Entry) int {
	if a == b {
		return 0 // avoids dereferencing the pointers
	}
	return bytes.Compare(a.ID[:], b.ID[:])
}

func compareRemoved(a, b Removed) int { return bytes.Compare(a.ID[:], b.ID[:]) }

func compareStreams(a, b Stream) int { return block.CompareStreams(&a.Coverage, &b.Coverage) }

func compareTombstones(a, b Tombstone) int { return cmp.Compare(a.Seq, b.Seq) }

func comparePins(a, b Pin) int { return cmp.Compare(a.Name, b.Name) }

func equal[T comparable](a, b T) bool { return a == b }

func sameEntry(a, b *Entry) bool { return a == b || bytes.Equal(a.encode(), b.encode()) }

func sameStream(a, b Stream) bool {
	return compareStreams(a, b) == 0 && a.Version == b.Version && slices.Equal(a.Intervals, b.Intervals)
}

func sameTombstone(a, b Tombstone) bool { return a.Seq == b.Seq && a.ID == b.ID }

// add merges o into p in place. The slices of p must not be shared.
func (p *items) add(o *items) {
	p.blocks = merge(p.blocks, o.blocks, compareEntries)
	p.removed = merge(p.removed, o.removed, compareRemoved)
	p.aborted = merge(p.aborted, o.aborted, compareRemoved)
	p.streams = merge(p.streams, o.streams, compareStreams)
	p.tombstones = merge(p.tombstones, o.tombstones, compareTombstones)
	p.pins = merge(p.pins, o.pins, comparePins)
}

// merge merges the sorted slice add into the sorted slice list, in place. It is cheap when all of add
// sorts after list, as new blocks do.
func merge[T any](list, add []T, compare func(a, b T) int) []T {
	if len(add) == 0 {
		return list
	}
	from, _ := slices.BinarySearchFunc(list, add[0], compare)
	rest := slices.Clone(list[from:])
	list = slices.Grow(list[:from], len(rest)+len(add))
	for len(rest) > 0 && len(add) > 0 {
		next := &rest
		if compare(add[0], rest[0]) < 0 {
			next = &add
		}
		list = append(list, (*next)[0])
		*next = (*next)[1:]
	}
	return append(append(list, rest...), add...)
}

// cut removes the first n items from p and returns them.
func (p *items) cut(n int) *items {
	out := new(items)
	out.blocks, p.blocks, n = cut(p.blocks, n)
	out.removed, p.removed, n = cut(p.removed, n)
	out.aborted, p.aborted, n = cut(p.aborted, n)
	out.streams, p.streams, n = cut(p.streams, n)
	out.tombstones, p.tombstones, n = cut(p.tombstones, n)
	out.pins, p.pins, _ = cut(p.pins, n)
	return out
}

func cut[T any](list []T, n int) (first, rest []T, left int) {
	k := min(n, len(list))
	return list[:k:k], list[k:], n - k
}

// bitset is a set of item indexes. Index i is bit i%8 of byte i/8.
type bitset []byte

func (p bitset) has(i int) bool { return i/8 < len(p) && p[i/8]>>(i%8)&1 == 1 }

func (p bitset) count() (n int) {
	for _, b := range p {
		n += bits.OnesCount8(b)
	}
	return n
}

func (p *bitset) set(i int) {
	if n := i/8 + 1 - len(*p); n > 0 {
		*p = append(*p, make([]byte, n)...)
	}
	(*p)[i/8] |= 1 << (i % 8)
}

// without returns the items whose indexes are not in gone. The result shares memory with p.
func (p *items) without(gone bitset) *items {
	if len(gone) == 0 {
		return p
	}
	out, at := new(items), 0
	out.blocks, at = without(p.blocks, gone, at)
	out.removed, at = without(p.removed, gone, at)
	out.aborted, at = without(p.aborted, gone, at)
	out.streams, at = without(p.streams, gone, at)
	out.tombstones, at = without(p.tombstones, gone, at)
	out.pins, _ = without(p.pins, gone, at)
	return out
}

func without[T any](list []T, gone bitset, at int) (out []T, next int) {
	for i := 0; i < len(list); i++ {
		if n := at + i; n%8 == 0 && n/8 < len(gone) && gone[n/8] == 0xff {
			i += 7
		} else if !gone.has(n) {
			out = append(out, list[i])
		}
	}
	return out, at + len(list)
}

// split compares the items of a version with existing chunks. It returns, for each chunk, the indexes of
// the items that the version no longer has, and the version's items that are in no chunk.
func (p *items) split(chunks []Chunk) (gone []bitset, rest *items) {
	found := make(bitset, p.len()/8+1)
	for i := range chunks {
		c, l := chunks[i].items, lookup{found: found, before: chunks[i].dropped}
		seek(&l, c.blocks, p.blocks, compareEntries, sameEntry)
		seek(&l, c.removed, p.removed, compareRemoved, equal)
		l.seekOthers(c, p)
		gone = append(gone, l.gone)
	}
	return gone, p.without(found)
}

type lookup struct {
	found, gone bitset
	before      bitset // items that were already dropped and need no lookup
	at, now     int    // index of the current kind's first item, in the chunk and in the version
}

// seekOthers calls seek for the kinds of items that follow the blocks and the removed blocks.
func (l *lookup) seekOthers(chunk, now *items) {
	seek(l, chunk.aborted, now.aborted, compareRemoved, equal)
	seek(l, chunk.streams, now.streams, compareStreams, sameStream)
	seek(l, chunk.tombstones, now.tombstones, compareTombstones, sameTombstone)
	seek(l, chunk.pins, now.pins, comparePins, equal)
}

// seek matches a chunk's items of one kind against the version's items of that kind. An item of the
// version matches at most once. Most items are consecutive in both slices, so seek tries the next item
// before it searches.
func seek[T any](l *lookup, list, now []T, compare func(a, b T) int, same func(a, b T) bool) {
	k := 0
	for i, v := range list {
		if l.before.has(l.at + i) {
			l.gone.set(l.at + i)
			continue
		}
		there := k < len(now) && compare(now[k], v) == 0
		if !there {
			var step int
			step, there = slices.BinarySearchFunc(now[k:], v, compare)
			k += step
		}
		if there && same(now[k], v) && !l.found.has(l.now+k) {
			l.found.set(l.now + k)
			k++
		} else {
			l.gone.set(l.at + i)
		}
	}
	l.at, l.now = l.at+len(list), l.now+len(now)
}
