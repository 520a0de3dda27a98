package columns

import (
	"encoding/binary"
	"unsafe"

	"github.com/clewtrace/clew/storage/trace"
)

const (
	traceChunkBits = 6 // small, because many tenants are
	traceChunk     = 1 << traceChunkBits
)

// traceTable finds traces by ID.
type traceTable struct {
	chunks []*[traceChunk]Trace
	n      int
	slots  []uint64 // hash << 32 | 1 + index; power of two, at most 3/4 full
}

func (t *traceTable) init() { t.slots = make([]uint64, 64) }

func (t *traceTable) at(i uint32) *Trace { return &t.chunks[i>>traceChunkBits][i&(traceChunk-1)] }

func (t *traceTable) bytes() int64 {
	return int64(len(t.chunks))*traceChunk*int64(unsafe.Sizeof(Trace{})) + int64(len(t.slots))*8
}

// hashID mixes both halves of the ID, because some clients fill only one half. Others use a big-endian
// counter, so only the highest bits of a half differ when it is read as little-endian. Multiplication only
// propagates bits upwards, which is why shifts come in between.
func hashID(id *trace.ID) uint64 {
	h := binary.LittleEndian.Uint64(id[:8])*0x9E3779B97F4A7C15 ^ binary.LittleEndian.Uint64(id[8:])
	h = (h ^ h>>33) * 0xFF51AFD7ED558CCD
	h = (h ^ h>>33) * 0xC4CEB9FE1A85EC53
	return h ^ h>>33
}

// place returns the slot that holds the ID, or the empty slot where it belongs.
func (t *traceTable) place(id *trace.ID) (slot *uint64, hash uint64) {
	hash, mask := hashID(id)&(1<<32-1), uint64(len(t.slots)-1)
	for i := hash & mask; ; i = (i + 1) & mask {
		if e := t.slots[i]; e == 0 || e>>32 == hash && t.at(uint32(e)-1).ID == *id {
			return &t.slots[i], hash
		}
	}
}

func (t *traceTable) find(id *trace.ID) (uint32, bool) {
	if slot, _ := t.place(id); *slot != 0 {
		return uint32(*slot) - 1, true
	}
	return 0, false
}

func (t *traceTable) intern(id *trace.ID) uint32 {
	slot, hash := t.place(id)
	if *slot != 0 {
		return uint32(*slot) - 1
	}
	n := uint32(t.n)
	if t.n>>traceChunkBits == len(t.chunks) {
		t.chunks = append(t.chunks, new([traceChunk]Trace))
	}
	t.at(n).ID = *id
	t.n++
	*slot = hash<<32 | uint64(n+1)
	if t.n*4 > len(t.slots)*3 {
		t.slots = doubled(t.slots)
	}
	return n
}
