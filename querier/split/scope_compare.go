package split

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/memory"
)

// This file compares the trace IDs of two groups of sources that may have hundreds of millions. One group goes into
// a Bloom filter, and the other is tested against it. Only the traces that pass are held, and compared exactly.

// filterBytes is the size of the filter for each trace. About one test in 2,000 is then a false positive.
const filterBytes = 4

// wordFilter is a Bloom filter that has all bits of a hash in one word. It is safe for concurrent use.
type wordFilter []atomic.Uint64

func (t wordFilter) bitsOf(hash uint64) (word *atomic.Uint64, bits uint64) {
	for shift := 0; shift < 36; shift += 6 {
		bits |= 1 << (hash >> shift & 63)
	}
	return &t[hash>>36*uint64(len(t))>>28], bits
}

// add adds a hash, and reports whether it may have been added before.
func (t wordFilter) add(hash uint64) bool {
	word, bits := t.bitsOf(hash)
	return word.Or(bits)&bits == bits
}

func (t wordFilter) has(hash uint64) bool {
	word, bits := t.bitsOf(hash)
	return word.Load()&bits == bits
}

// keepTraces reduces a list that is ordered by hash to the traces that are in one of some sources, in place.
func keepTraces(list []occurrence, sources map[int32]bool) []occurrence {
	out := list[:0]
	for n := 0; len(list) > 0; list = list[n:] {
		wanted := false
		for n = 0; n < len(list) && list[n].hash == list[0].hash; n++ {
			wanted = wanted || sources[list[n].list]
		}
		if wanted {
			out = append(out, list[:n]...)
		}
	}
	return out
}

// compare calls yield with the traces that one of some sources shares with one of some others, a part at a time.
// If the filter of the smaller side does not fit into memory, it reads the other side once for each pass.
func (f *Finder) compare(ctx context.Context, a, b []int32, yield func([]occurrence) error) error {
	a, b = f.s.Working(a), f.s.Working(b)
	slices.Sort(b)
	b = slices.Compact(b)
	if f.tracesIn(a) > f.tracesIn(b) {
		a, b = b, a
	}
	inA, inB := setOf(a), setOf(b)
	passes := slices.Collect(f.passes(a, filterBytes))
	if err := f.s.CheckReadLimit(0, int64(len(passes))*f.idBytesOf(b)); err != nil {
		return err
	}
	for _, pass := range passes {
		inPass := setOf(pass)
		list, err := f.comparePass(ctx, pass, slices.DeleteFunc(f.s.Working(b), func(i int32) bool { return inPass[i] }))
		if err == nil {
			err = yield(keepTraces(keepTraces(list, inA), inB))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func setOf(sources []int32) map[int32]bool {
	set := make(map[int32]bool, len(sources))
	for _, i := range sources {
		set[i] = true
	}
	return set
}

// comparePass returns the sorted occurrences of the traces that a source of a pass shares, with another of the
// pass or with one of some others.
func (f *Finder) comparePass(ctx context.Context, pass, others []int32) ([]occurrence, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	traces := f.tracesIn(pass)
	if err := memory.Of(ctx).Charge(filterBytes * int64(traces)); err != nil {
		return nil, err
	}
	filter := make(wordFilter, filterBytes*traces/8+1)
	repeated, err := f.hashesIn(ctx, pass, filter.add)
	if err != nil {
		return nil, err
	}
	found, err := f.hashesIn(ctx, others, filter.has)
	if err != nil {
		return nil, err
	}
	hashes := slices.Concat(append(repeated, found...)...)
	if err = memory.Of(ctx).Charge(fragmentBytes * int64(len(hashes))); err == nil {
		hashes, err = sortHashes(ctx, hashes)
	}
	if err != nil {
		return nil, err
	}
	lists, err := f.searchFor(ctx, pass, hashes)
	if err != nil {
		return nil, err
	}
	list, err := inSeveralLists(ctx, append(lists, found...))
	return renumbered(list, slices.Concat(pass, others)), err
}

// searchFor returns, for each source, those of some sorted hashes that it has.
func (f *Finder) searchFor(ctx context.Context, sources []int32, hashes []uint64) (lists [][]uint64, err error) {
	if len(hashes) == 0 {
		return make([][]uint64, len(sources)), nil
	}
	filter := filterOf(hashes)
	return f.hashesIn(ctx, sources, func(hash uint64) bool {
		if !filter.has(hash) {
			return false
		}
		_, found := slices.BinarySearch(hashes, hash)
		return found
	})
}
