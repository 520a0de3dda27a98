package valuefilter

import (
	"math/bits"
	"math/rand/v2"
)

// hashSet is a set of hashes with open addressing. A map would be too slow for
// ingestion.
type hashSet struct {
	slots []Hash // 0 is an empty slot; the length is a power of two
	zero  bool   // the set contains the hash 0
	n     int
}

// keptSlots is the largest table that is reused after reset.
const keptSlots = 1 << 20

// slotFactor is odd and random, so that no choice of values can make their slots collide. Filters do not
// depend on it.
var slotFactor = rand.Uint64() | 1

// addAll adds hashes, and stops once the set has more than most.
func (s *hashSet) addAll(list []Hash, most int) {
	if s.n > most {
		return
	}
	for 5*(s.n+len(list)) >= 3*len(s.slots) {
		s.grow()
	}
	for _, h := range list {
		s.add(h)
	}
}

func (s *hashSet) add(h Hash) {
	if h == 0 {
		if !s.zero {
			s.zero, s.n = true, s.n+1
		}
		return
	}
	slots := s.slots
	at, _ := bits.Mul64(uint64(h)*slotFactor, uint64(len(slots)))
	for ; slots[at] != h; at = (at + 1) & uint64(len(slots)-1) {
		if slots[at] == 0 {
			slots[at] = h
			s.n++
			return
		}
	}
}

func (s *hashSet) grow() {
	old := *s
	*s = hashSet{slots: make([]Hash, max(2*len(old.slots), 4096))}
	for _, h := range old.drain() {
		s.add(h)
	}
}

// drain returns the hashes in the memory of the table. The set is unusable until reset.
func (s *hashSet) drain() []Hash {
	n := 0
	for _, h := range s.slots {
		s.slots[n] = h
		n += int((uint64(h) + 1<<32 - 1) >> 32) // 1 unless h is 0; a branch would be unpredictable
	}
	if s.zero {
		return append(s.slots[:n], 0)
	}
	return s.slots[:n]
}

func (s *hashSet) reset() {
	if len(s.slots) > keptSlots {
		s.slots = nil
	}
	clear(s.slots)
	s.zero, s.n = false, 0
}
