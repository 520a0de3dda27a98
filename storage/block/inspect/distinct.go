package inspect

import (
	"maps"
)

// distinct counts distinct values by their hashes. The count is exact up to ExactDistinct. Above that it
// samples the hashes that end in shift zero bits, which is accurate to a few percent.
type distinct struct {
	shift  uint
	hashes map[uint64]struct{}
}

// ExactDistinct is the largest number of distinct values that is counted exactly.
const ExactDistinct = 2048

func (d *distinct) add(hash uint64) {
	if d.skips(hash) {
		return
	}
	if d.hashes == nil {
		d.hashes = map[uint64]struct{}{}
	}
	d.hashes[hash] = struct{}{}
	for len(d.hashes) > ExactDistinct {
		d.shift++
		maps.DeleteFunc(d.hashes, func(h uint64, _ struct{}) bool { return d.skips(h) })
	}
}

func (d *distinct) skips(hash uint64) bool { return hash&(1<<d.shift-1) != 0 }

// count returns the estimated number of distinct values, capped at the total number of values.
func (d *distinct) count(values uint64) uint64 { return min(uint64(len(d.hashes))<<d.shift, values) }
