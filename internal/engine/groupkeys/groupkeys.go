// Package groupkeys numbers the groups of by(). A group is a few bytes in a flat table, and becomes a list of values
// only when it is shown.
package groupkeys

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
)

// Key identifies a group.
type Key struct {
	// Text has the datum.AppendKey of each of its values.
	Text string
	// Hash is the same in all processes, which divide queries by it (traceql.GroupRange). It ignores the order of the
	// values and those that are nil, so series that arithmetic matches have the same.
	Hash uint64
}

// Builder makes keys. The zero value is ready to use.
type Builder struct {
	text []byte
	from int // where the current key begins
	hash uint64
}

// Reset begins another key, and overwrites the earlier ones.
func (b *Builder) Reset() {
	b.text = b.text[:0]
	b.Next()
}

// Next begins another key. The earlier ones stay valid.
func (b *Builder) Next() {
	b.from = len(b.text)
	b.hash = 0
}

// Bytes returns the length of the keys since Reset.
func (b *Builder) Bytes() int { return len(b.text) }

// Add appends a value to the key.
func (b *Builder) Add(v *traceql.Value) {
	from := len(b.text)
	b.text = datum.AppendKey(b.text, v)
	if traceql.Type(b.text[from]) != traceql.Nil {
		b.hash += xxhash.Sum64(b.text[from:])
	}
}

// Key returns the key, which is valid until the next Reset.
func (b *Builder) Key() Key { return Key{textOf(b.text[b.from:]), b.hash} }

// Of is Reset, Add for each value, and Key.
func (b *Builder) Of(values []traceql.Value) Key {
	b.Reset()
	for i := range values {
		b.Add(&values[i])
	}
	return b.Key()
}

// OfTexts overwrites the earlier keys, and appends to a list those of some groups that are each one string. It copies
// all texts before it hashes any, because a processor is slow to read what it has just written in pieces.
func (b *Builder) OfTexts(list []Key, texts []string) []Key {
	b.Reset()
	var ends [MaxPrefetched]int
	all := b.text
	for i, text := range texts {
		all = datum.AppendTextKey(all, text)
		ends[i] = len(all)
	}
	b.text = all
	for _, end := range ends[:len(texts)] {
		text := all[b.from:end]
		list = append(list, Key{textOf(text), xxhash.Sum64(text)})
		b.from = end
	}
	return list
}

func textOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Table numbers keys from 0, in the order in which they are added. The zero value is empty. It has no pointers for the
// garbage collector to follow.
type Table struct {
	entries []entry
	texts   []byte // of all keys, in their order
	// slots is a hash table with linear probing. A slot has the upper half of a mixed hash, and 1 + the number.
	slots []uint64
	shift uint // turns a mixed hash into an index of slots

	prefetched byte // keeps the compiler from removing the loads of Prefetch
}

type entry struct {
	hash uint64
	end  int // of its text
}

// mixer keeps the senders of spans from choosing values that crowd into the same slots.
var mixer = rand.Uint64() | 1

const (
	numberBits = 1<<32 - 1
	// keyBytes is the size of a key in a table, without its text. The slots are between a quarter and half full.
	keyBytes = int(unsafe.Sizeof(entry{})) + 3*8
)

// Len returns the number of keys.
func (t *Table) Len() int { return len(t.entries) }

// At returns the key with a number. It stays valid.
func (t *Table) At(n int) Key {
	from := 0
	if n > 0 {
		from = t.entries[n-1].end
	}
	e := t.entries[n]
	return Key{textOf(t.texts[from:e.end]), e.hash}
}

// All yields the keys with their numbers.
func (t *Table) All(yield func(int, Key) bool) {
	for n := range t.entries {
		if !yield(n, t.At(n)) {
			return
		}
	}
}

// Texts returns the texts of all keys, one after another. They must not be modified.
func (t *Table) Texts() []byte { return slices.Clip(t.texts) }

// Bytes estimates the size of the table.
func (t *Table) Bytes() int64 { return int64(len(t.texts) + keyBytes*len(t.entries)) }

// SpareBytes returns the room for further texts.
func (t *Table) SpareBytes() int64 { return int64(cap(t.texts) - len(t.texts)) }

// Trim frees what only Number needs, which must not be called afterwards.
func (t *Table) Trim() {
	t.entries = slices.Clone(t.entries)
	t.texts = slices.Clone(t.texts)
	t.slots = nil
}

// Prefetch loads the memory that Number needs for some keys. In a large table, each lookup waits for three loads in
// turn. Here those of different keys overlap.
func (t *Table) Prefetch(keys []Key) {
	const minKeys = 4096 // a smaller table is in the processor's cache
	if len(t.entries) < minKeys {
		return
	}
	var slots [MaxPrefetched]uint64
	for i, k := range keys {
		slots[i] = t.slots[k.Hash*mixer>>t.shift]
	}
	for i, k := range keys {
		if slots[i] != 0 && slots[i]&^numberBits == k.Hash*mixer&^numberBits {
			t.prefetched += t.texts[t.entries[uint32(slots[i])-1].end-1]
		}
	}
}

// MaxPrefetched is the most keys that Prefetch and Builder.OfTexts take.
const MaxPrefetched = 64

// Number returns the number of a key. It adds a copy of a key that is new.
func (t *Table) Number(k Key) (n int32, isNew bool) {
	if 2*len(t.entries) >= len(t.slots) {
		t.grow()
	}
	at := t.slotOf(k)
	if t.slots[at] != 0 {
		return int32(t.slots[at]) - 1, false
	}
	if len(k.Text) > cap(t.texts)-len(t.texts) {
		const maxDoubled = 8 << 20 // append alone would copy the texts more often
		t.texts = slices.Grow(t.texts, max(len(k.Text), min(len(t.texts), maxDoubled)))
	}
	t.texts = append(t.texts, k.Text...)
	t.entries = append(t.entries, entry{k.Hash, len(t.texts)})
	t.slots[at] = k.Hash*mixer&^numberBits | uint64(len(t.entries))
	return int32(len(t.entries) - 1), true
}

// Find returns the number of a key, if the table has it. It must not be called after Trim.
func (t *Table) Find(k Key) (n int32, ok bool) {
	if len(t.entries) == 0 {
		return 0, false
	}
	slot := t.slots[t.slotOf(k)]
	return int32(slot) - 1, slot != 0
}

// slotOf returns the index of the slot that has a key, or else of the empty one where it belongs.
func (t *Table) slotOf(k Key) uint64 {
	mixed := k.Hash * mixer
	tag := mixed &^ numberBits
	at := mixed >> t.shift
	for ; t.slots[at] != 0; at = (at + 1) & uint64(len(t.slots)-1) {
		if slot := t.slots[at]; slot&^numberBits == tag && t.At(int(uint32(slot))-1).Text == k.Text {
			break
		}
	}
	return at
}

// grow doubles the slots. Their order follows the tags, so this reads and writes memory in sequence.
func (t *Table) grow() {
	old := t.slots
	t.slots = make([]uint64, max(2*len(old), 8))
	t.shift = uint(bits.LeadingZeros64(uint64(len(t.slots) - 1)))
	t.entries = slices.Grow(t.entries, len(t.slots)/2-len(t.entries))
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		at := slot >> t.shift
		for t.slots[at] != 0 {
			at = (at + 1) & uint64(len(t.slots)-1)
		}
		t.slots[at] = slot
	}
}
