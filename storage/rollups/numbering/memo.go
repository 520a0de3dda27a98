package numbering

import (
	"math/rand/v2"

	"github.com/clewtrace/clew/internal/grow"
)

// Memo is a hash map for keys that are looked up for every span. The caller supplies a cheap hash.
type Memo[K comparable, V any] struct {
	slots   []uint32 // 1 + an index into Entries; the length is a power of two, and at most a quarter are used
	Entries []memoEntry[K, V]
}

type memoEntry[K comparable, V any] struct {
	Key   K
	hash  uint32
	Value V
}

// mixer is random, so that a client cannot craft spans whose hashes collide.
var mixer = rand.Uint64() | 1

// Mix adds two numbers to a hash.
func Mix(hash uint64, a, b int32) uint64 {
	hash = (hash ^ uint64(uint32(a))<<32 ^ uint64(uint32(b))) * mixer
	return (hash ^ hash>>32) * 0x9e3779b97f4a7c15
}

// Of returns a pointer to the value of a key, and adds a zero value for a new key. The pointer is valid
// until the next call.
func (m *Memo[K, V]) Of(key K, hash uint64) (value *V, known bool) {
	if 4*len(m.Entries) >= len(m.slots) {
		m.grow()
	}
	high, mask := uint32(hash>>32), uint32(len(m.slots)-1)
	at := high & mask
	for ; m.slots[at] != 0; at = (at + 1) & mask {
		if e := &m.Entries[m.slots[at]-1]; e.hash == high && e.Key == key {
			return &e.Value, true
		}
	}
	m.Entries = append(grow.Doubling(m.Entries, 1), memoEntry[K, V]{Key: key, hash: high})
	m.slots[at] = uint32(len(m.Entries))
	return &m.Entries[len(m.Entries)-1].Value, false
}

func (m *Memo[K, V]) grow() {
	m.slots = make([]uint32, max(256, 4*len(m.slots)))
	mask := uint32(len(m.slots) - 1)
	for i := range m.Entries {
		at := m.Entries[i].hash & mask
		for m.slots[at] != 0 {
			at = (at + 1) & mask
		}
		m.slots[at] = uint32(i + 1)
	}
}
