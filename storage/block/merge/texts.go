package merge

import (
	"hash/maphash"

	"github.com/clewtrace/clew/internal/grow"
)

// textTable interns byte strings during a merge: equal strings get the same number.
type textTable struct {
	values [][]byte
	slots  []uint64 // upper half of the hash | 1 + number; power of two, at most half full
	chunk  []byte   // memory of the next values
	bytes  int
}

var textSeed = maphash.MakeSeed()

func newTextTable() *textTable { return &textTable{slots: make([]uint64, 64)} }

// successor returns an empty table that reuses the memory of t, which must not be used again. It is another
// table, so that the codes that pageDictionary has cached do not apply to it.
func (t *textTable) successor() *textTable {
	clear(t.values)
	clear(t.slots)
	return &textTable{values: t.values[:0], slots: t.slots}
}

// Len implements dictionary.
func (t *textTable) Len() int { return len(t.values) }

// Value implements dictionary.
func (t *textTable) Value(code uint32) []byte { return t.values[code] }

// Distinct implements dictionary.
func (t *textTable) Distinct() bool { return true }

// number returns the number of b. It copies b if b is new.
func (t *textTable) number(b []byte) uint32 {
	h := maphash.Bytes(textSeed, b)
	mask := uint64(len(t.slots) - 1)
	i := h & mask
	for ; t.slots[i] != 0; i = (i + 1) & mask {
		if t.slots[i]>>32 == h>>32 {
			if n := uint32(t.slots[i]) - 1; string(t.values[n]) == string(b) {
				return n
			}
		}
	}
	n := uint32(len(t.values))
	t.slots[i] = h>>32<<32 | uint64(n+1)
	if cap(t.chunk)-len(t.chunk) < len(b) {
		t.chunk = make([]byte, 0, max(len(b), min(64<<10, 1<<10+t.bytes)))
	}
	at := len(t.chunk)
	t.chunk = append(t.chunk, b...)
	t.values = append(grow.Doubling(t.values, 1), t.chunk[at:len(t.chunk):len(t.chunk)])
	t.bytes += len(b)
	if 2*len(t.values) > len(t.slots) {
		t.grow()
	}
	return n
}

func (t *textTable) grow() {
	t.slots = make([]uint64, 4*len(t.slots))
	mask := uint64(len(t.slots) - 1)
	for n, v := range t.values {
		h := maphash.Bytes(textSeed, v)
		i := h & mask
		for t.slots[i] != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = h>>32<<32 | uint64(n+1)
	}
}

// append appends the numbers of n values of a column, starting at value from. Each dictionary value is
// looked up only once per input row group.
func (t *textTable) append(dst []uint32, v *pageColumn, from, n int) []uint32 {
	at := len(dst)
	dst = grow.Doubling(dst, n)[:at+n]
	out := dst[at:]
	if v.Dict == nil {
		for i := range out {
			out[i] = t.number(v.Plain.Bytes(from + i))
		}
		return dst
	}
	d := v.codes
	if d.of != t {
		d.of = t
		if d.codes == nil {
			d.codes = make([]uint32, d.N)
		}
		clear(d.codes)
	}
	v.TranslateCodes(out, from, d.codes, t.number)
	return dst
}
