package columns

import (
	"bytes"
	"hash/maphash"
	"math/bits"

	"github.com/clewtrace/clew/internal/prefetch"
)

// internTable gives equal byte strings equal numbers, counted from 0.
type internTable struct {
	seed   maphash.Seed
	blobs  *arena
	values []Ref
	slots  []uint64 // hash << 32 | 1 + number; power of two, at most 3/4 full
}

func (t *internTable) init(seed maphash.Seed, blobs *arena) {
	t.seed, t.blobs = seed, blobs
	t.slots = make([]uint64, 16)
}

func (t *internTable) len() int { return len(t.values) }

func (t *internTable) value(i uint32) []byte { return t.blobs.get(t.values[i]) }

func (t *internTable) bytes() int64 { return int64(len(t.slots))*8 + int64(cap(t.values))*12 }

// hash returns the same hash in all tables of a Set.
func (t *internTable) hash(b []byte) uint32 { return uint32(maphash.Bytes(t.seed, b)) }

// place returns the slot that holds b, or the empty slot where b belongs.
func (t *internTable) place(b []byte, hash uint32) *uint64 {
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		if e := t.slots[i]; e == 0 || uint32(e>>32) == hash && bytes.Equal(t.value(uint32(e)-1), b) {
			return &t.slots[i]
		}
	}
}

// find returns the number of b, if it has one.
func (t *internTable) find(b []byte) (uint32, bool) {
	if e := *t.place(b, t.hash(b)); e != 0 {
		return uint32(e) - 1, true
	}
	return 0, false
}

// intern returns the number of b, giving it the next one if it is new.
func (t *internTable) intern(b []byte) uint32 { return t.internHashed(b, t.hash(b)) }

func (t *internTable) internHashed(b []byte, hash uint32) uint32 {
	slot := t.place(b, hash)
	if *slot != 0 {
		return uint32(*slot) - 1
	}
	n := t.put(b)
	*slot = uint64(hash)<<32 | uint64(n+1)
	if len(t.values)*4 > len(t.slots)*3 {
		t.slots = doubled(t.slots)
	}
	return n
}

// reindex builds the slots of a table that has dropped them.
func (t *internTable) reindex() {
	t.slots = make([]uint64, 16<<bits.Len(uint(len(t.values)/8)))
	for n := range uint32(len(t.values)) {
		hash := t.hash(t.value(n))
		*t.place(t.value(n), hash) = uint64(hash)<<32 | uint64(n+1)
	}
}

// put gives b the next number.
func (t *internTable) put(b []byte) uint32 {
	t.values = appendDoubling(t.values, t.blobs.put(b))
	return uint32(len(t.values) - 1)
}

// none marks the absence of a number.
const none = ^uint32(0)

// home returns the slot at which probing for a hash begins.
func home(slots []uint64, hash uint32) *uint64 { return &slots[hash&uint32(len(slots)-1)] }

// guess returns the number in the first slot that has the hash, or none. It does not compare values.
func guess(slots []uint64, hash uint32) uint32 {
	if len(slots) == 0 {
		return none
	}
	mask := uint32(len(slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		if e := slots[i]; uint32(e>>32) == hash || e == 0 {
			return uint32(e) - 1
		}
	}
}

// doubled rehashes the entries into a table of twice the size. The high half of an entry is its hash, and
// 0 marks an empty slot.
func doubled(old []uint64) []uint64 {
	slots := prefetch.Pages(make([]uint64, 2*len(old)))
	mask := uint64(len(slots) - 1)
	for _, e := range old {
		if e == 0 {
			continue
		}
		i := e >> 32 & mask
		for slots[i] != 0 {
			i = (i + 1) & mask
		}
		slots[i] = e
	}
	return slots
}

// Dict is the dictionary of one attribute's values. Equal values have equal codes as long as values tend
// to repeat. If they rarely repeat, hashing costs more than it saves, so the Dict stops deduplicating and
// gives each further value a new code.
type Dict struct {
	tab      internTable
	unhashed bool
}

const (
	unhashedAfter = 4096 // number of codes from which a Dict may stop hashing
	unhashedEvery = 256  // number of new codes between two such checks
)

func (d *Dict) init(seed maphash.Seed, blobs *arena) { d.tab.init(seed, blobs) }

func (d *Dict) bytes() int64 { return d.tab.bytes() }

// Len is the number of codes.
func (d *Dict) Len() int { return len(d.tab.values) }

// Value returns the bytes of a code. Do not write.
func (d *Dict) Value(code uint32) []byte { return d.tab.value(code) }

// Distinct reports whether equal values have equal codes.
func (d *Dict) Distinct() bool { return !d.unhashed }

// add returns the code of b. If check is true, the caller should compare the number of codes with the
// number of values, and decide whether to call stopHashing.
func (d *Dict) add(b []byte, hash uint32) (code uint32, check bool) {
	if d.unhashed {
		return d.tab.put(b), false
	}
	before := len(d.tab.values)
	code = d.tab.internHashed(b, hash)
	n := len(d.tab.values)
	return code, n > before && n >= unhashedAfter && n%unhashedEvery == 0
}

func (d *Dict) stopHashing() { d.unhashed, d.tab.slots = true, nil }

// codes calls yield with every code whose value is b.
func (d *Dict) codes(b []byte, yield func(uint32)) {
	if !d.unhashed {
		if c, ok := d.tab.find(b); ok {
			yield(c)
		}
		return
	}
	for i, r := range d.tab.values {
		if r.Len() == len(b) && bytes.Equal(d.tab.blobs.get(r), b) {
			yield(uint32(i))
		}
	}
}
