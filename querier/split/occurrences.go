package split

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// This file finds the trace IDs that occur in more than one of several lists, which may hold millions. It
// compares IDs by their hashes (traceindex.Hash).

// occurrence says that one of the lists contains a trace.
type occurrence struct {
	hash uint64
	list int32
}

// occurrences are those of the traces that are in several lists, sorted by hash.
type occurrences struct {
	list   []occurrence
	hashes hashFilter // rules out most other traces quickly
}

func newOccurrences(list []occurrence) occurrences {
	p := occurrences{list: list}
	p.hashes.reset(len(list))
	for i := range list {
		p.hashes.add(list[i].hash)
	}
	return p
}

// of returns the occurrences of a trace, or nil if at most one list has it.
func (p *occurrences) of(hash uint64) []occurrence {
	if len(p.list) == 0 || !p.hashes.has(hash) {
		return nil
	}
	from, _ := slices.BinarySearchFunc(p.list, hash, func(o occurrence, h uint64) int { return cmp.Compare(o.hash, h) })
	to := from
	for to < len(p.list) && p.list[to].hash == hash {
		to++
	}
	return p.list[from:to]
}

// hasLike reports whether some trace has a hash that equals the given one in the bits of mask.
func (p *occurrences) hasLike(hash, mask uint64) bool {
	if len(p.list) == 0 || !p.hashes.has(hash) { // the filter uses fewer bits than mask
		return false
	}
	_, found := slices.BinarySearchFunc(p.list, hash&mask, func(o occurrence, h uint64) int { return cmp.Compare(o.hash&mask, h) })
	return found
}

// each calls yield for every trace in every list.
func (p *occurrences) each(yield func(hash uint64, list int) bool) {
	for _, o := range p.list {
		if !yield(o.hash, int(o.list)) {
			return
		}
	}
}

// renumbered maps the list numbers of occurrences through numbers, in place.
func renumbered(list []occurrence, numbers []int32) []occurrence {
	for i := range list {
		list[i].list = numbers[list[i].list]
	}
	return list
}

// mergeOccurrences merges two lists that are sorted by hash, and drops repeated entries.
func mergeOccurrences(a, b []occurrence) []occurrence {
	if len(b) == 0 {
		return a
	}
	out := make([]occurrence, 0, len(a)+len(b))
	for len(b) > 0 {
		hash := b[0].hash
		for ; len(a) > 0 && a[0].hash < hash; a = a[1:] {
			out = append(out, a[0])
		}
		from := len(out)
		for ; len(a) > 0 && a[0].hash == hash; a = a[1:] {
			out = append(out, a[0])
		}
		for ; len(b) > 0 && b[0].hash == hash; b = b[1:] {
			out = append(out, b[0])
		}
		slices.SortFunc(out[from:], func(x, y occurrence) int { return cmp.Compare(x.list, y.list) })
		out = out[:from+len(slices.Compact(out[from:]))]
	}
	return append(out, a...)
}

// appendHashes appends the hashes of the wanted IDs.
func appendHashes(ctx context.Context, out []uint64, ids []trace.ID, wanted func(*trace.ID, uint64) bool) ([]uint64, error) {
	for some := range slices.Chunk(ids, storage.StepsPerCheck) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for i := range some {
			if h := traceindex.Hash(&some[i]); wanted(&some[i], h) {
				out = append(out, h)
			}
		}
	}
	return out, nil
}

// sortHashes sorts a list and removes repeated hashes, in place.
func sortHashes(ctx context.Context, list []uint64) ([]uint64, error) {
	keys := make([]ctxsort.Key, len(list))
	for i, h := range list {
		keys[i].Key = h
	}
	keys, err := ctxsort.Keys(ctx, keys)
	for i := range keys {
		list[i] = keys[i].Key
	}
	return slices.Compact(list), err
}

// sortOccurrences sorts by hash, then list.
func sortOccurrences(ctx context.Context, list []occurrence) error {
	return ctxsort.Func(ctx, list, func(a, b occurrence) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash, b.hash)
		}
		return int(a.list - b.list)
	})
}

// keepRepeated reduces a sorted list to the traces that occur in several lists, once for each list. Traces
// with equal hashes are taken for one; the join later shows that they differ.
func keepRepeated(list []occurrence) []occurrence {
	list = slices.Compact(list)
	out := list[:0]
	for i, o := range list {
		if len(out) > 0 && out[len(out)-1].hash == o.hash || i+1 < len(list) && list[i+1].hash == o.hash {
			out = append(out, o)
		}
	}
	return out
}

// narrowLongest speeds up inSeveralLists when one list has most of the traces. It removes from that list
// most of the traces that no other list has.
func narrowLongest(lists [][]uint64) [][]uint64 {
	longest, all := 0, 0
	for k, list := range lists {
		if all += len(list); len(list) > len(lists[longest]) {
			longest = k
		}
	}
	if all == 0 || 2*len(lists[longest]) < all {
		return lists
	}
	others := filterOf(slices.Concat(lists[:longest], lists[longest+1:])...)
	lists[longest] = slices.DeleteFunc(lists[longest], func(h uint64) bool { return !others.has(h) })
	return lists
}

// inSeveralLists returns the sorted occurrences of the hashes that are in more than one list. It first
// partitions the hashes so that each partition fits the CPU's L1 cache. A hashFilter then rules out most
// hashes that occur once, and only the rest are sorted.
func inSeveralLists(ctx context.Context, lists [][]uint64) (out []occurrence, err error) {
	n := 0
	for _, list := range lists {
		n += len(list)
	}
	parts := make([][]occurrence, 1)
	for len(parts) < maxIDParts && n/len(parts) > idPart {
		parts = make([][]occurrence, 2*len(parts))
	}
	mask := uint64(len(parts) - 1)
	for k, list := range lists {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		for _, h := range list {
			part := &parts[h&mask]
			if *part == nil {
				*part = make([]occurrence, 0, n/len(parts)*9/8+16)
			}
			*part = append(*part, occurrence{h, int32(k)})
		}
	}
	var seen, again hashFilter
	for _, part := range parts {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		seen.reset(len(part))
		again.reset(len(part))
		for i := range part {
			if !seen.add(part[i].hash) {
				again.add(part[i].hash)
			}
		}
		for i := range part {
			if again.has(part[i].hash) {
				out = append(out, part[i])
			}
		}
	}
	if err := sortOccurrences(ctx, out); err != nil {
		return nil, err
	}
	return keepRepeated(out), nil
}

const (
	// idPart is the size of a partition, unless that would give more than maxIDParts.
	idPart     = 4 << 10
	maxIDParts = 256
)

// hashFilter is a set of hashes that may give false positives.
type hashFilter struct {
	bits  []uint64
	shift uint
}

// filterOf returns the set of all hashes in some lists.
func filterOf(lists ...[]uint64) *hashFilter {
	t, n := new(hashFilter), 0
	for _, list := range lists {
		n += len(list)
	}
	t.reset(n)
	for _, list := range lists {
		for _, h := range list {
			t.add(h)
		}
	}
	return t
}

// reset empties the filter and sizes it for n hashes, at 32 to 64 bits each. About one lookup in 40 is
// then a false positive.
func (t *hashFilter) reset(n int) {
	words := 1
	t.shift = 58
	for words < n/2 {
		words *= 2
		t.shift--
	}
	if cap(t.bits) < words {
		t.bits = make([]uint64, words)
	}
	t.bits = t.bits[:words]
	clear(t.bits)
}

// add adds a hash and reports whether it was new.
func (t *hashFilter) add(h uint64) bool {
	w, bit := &t.bits[h>>t.shift>>6], uint64(1)<<(h>>t.shift&63)
	if *w&bit != 0 {
		return false
	}
	*w |= bit
	return true
}

func (t *hashFilter) has(h uint64) bool { return t.bits[h>>t.shift>>6]>>(h>>t.shift&63)&1 != 0 }
