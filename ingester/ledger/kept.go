package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/block"
)

// Kept is a portion that is in the WAL but not in live columns.
type Kept struct {
	Seq          uint64
	At           wal.Position  // position of its record
	Size         int64         // size of its record in bytes
	arrivedAt    time.Duration // age of the ledger when the portion arrived
	builder      int8          // rank of the builder, or noOwner if none has confirmed
	builderSince time.Duration // age of the ledger when the builder confirmed
	// earlier is the rank of a follower that precedes this one and also has the portion. earlierSince is
	// the age of the ledger when that follower confirmed it.
	earlier      int8
	earlierSince time.Duration
}

const noOwner = -1

// records holds kept portions sorted by sequence number. Portions arrive almost in order.
type records []Kept

func (r records) search(seq uint64) (int, bool) {
	if n := len(r); n == 0 || r[n-1].Seq < seq {
		return n, false
	}
	return slices.BinarySearchFunc(r, seq, func(k Kept, seq uint64) int { return cmp.Compare(k.Seq, seq) })
}

func (r *records) insert(k Kept) {
	if i, found := r.search(k.Seq); !found {
		*r = slices.Insert(*r, i, k)
	}
}

// each calls fn for each portion that is in seqs.
func (r records) each(seqs block.Intervals, fn func(k *Kept)) {
	for _, v := range seqs {
		for i, _ := r.search(v.From); i < len(r) && r[i].Seq <= v.To; i++ {
			fn(&r[i])
		}
	}
}

// remove removes and returns the portions that are in seqs.
func (r *records) remove(seqs block.Intervals) (out []Kept) {
	r.each(seqs, func(k *Kept) { out = append(out, *k) })
	if gone := out; len(gone) > 0 { // often a single portion out of very many
		from, _ := r.search(out[0].Seq)
		to, _ := r.search(out[len(out)-1].Seq)
		left := slices.DeleteFunc((*r)[from:to+1:to+1], func(k Kept) bool {
			found := len(gone) > 0 && gone[0].Seq == k.Seq
			if found {
				gone = gone[1:]
			}
			return found
		})
		*r = slices.Delete(*r, from+len(left), to+1)
	}
	return out
}
