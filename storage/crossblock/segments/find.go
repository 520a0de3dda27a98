package segments

import (
	"context"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"
)

// Place says that a part of a block has a trace with some hash (traceindex.Hash). The block may have left the
// manifest.
type Place struct {
	Hash        uint64
	Block       ulid.ULID
	OutOfWindow bool
}

const (
	// lookups is how many requests Find sends at a time.
	lookups = 32
	// maxGap is the number of pages that Find reads in vain to save a request.
	maxGap = 16
)

// places converts keys, and skips those of blocks that the index does not cover.
func (x *Index) places(keys []entry) (out []Place) {
	for _, k := range sortEntries(keys) {
		if id, ok := x.byNumber()[uint32(k.value/2)]; ok && x.covers(uint32(k.value/2)) {
			out = append(out, Place{k.position, id, k.value%2 == 1})
		}
	}
	return out
}

// Find returns the places of the traces with some sorted hashes, ordered by hash. It reads one page of each
// segment for each hash.
func (x *Index) Find(ctx context.Context, hashes []uint64) ([]Place, error) {
	keys, err := x.find(ctx, hashes)
	return x.places(keys), err
}

func (x *Index) find(ctx context.Context, hashes []uint64) ([]entry, error) {
	wanted := make([]entry, len(hashes))
	for i, h := range hashes {
		wanted[i].position = h
	}
	var mu sync.Mutex
	var keys []entry
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(lookups)
	for i := range x.Segments {
		t := &x.Segments[i].Keys
		for rest := hashes; len(rest) > 0 && ctx.Err() == nil; {
			n := 1
			for n < len(rest) && t.pageOf(rest[n])-t.pageOf(rest[n-1]) <= maxGap && t.pageOf(rest[n])-t.pageOf(rest[0]) < 4*maxGap {
				n++
			}
			in := interval{rest[0], rest[n-1]}
			rest = rest[n:]
			g.Go(func() error {
				return x.read(ctx, t, in, func(page []entry) {
					page = sameTraces(page, wanted)
					mu.Lock()
					defer mu.Unlock()
					keys = append(keys, page...)
				})
			})
		}
	}
	if err := ctx.Err(); err != nil { // some lookups may not have started
		g.Go(func() error { return err })
	}
	err := g.Wait()
	return keys, err
}

// FindBytes estimates how much Find reads for a number of hashes. It is at most the size of all keys.
func (x *Index) FindBytes(hashes int) (n int64) {
	for i := range x.Segments {
		t := &x.Segments[i].Keys
		pages := t.Pages * len(t.Sizes)
		n += int64(float64(t.bytes()) * float64(min(hashes, pages)) / float64(pages))
	}
	return n
}

// SharedBy returns all places of the traces that a part of a covered block shares with another part, ordered
// by hash. Its cost depends on that block, and not on the size of the index.
func (x *Index) SharedBy(ctx context.Context, id ulid.ULID, outOfWindow bool) ([]Place, error) {
	number, _ := x.numberOf(id)
	part := 2 * number
	if outOfWindow {
		part++
	}
	in := interval{pairOf(part, 0, 0).position, pairOf(part, manyParts, 0).position}
	pairs, err := x.collect(ctx, nil, x.pairTables(x.segmentOf(number)), in, x.livePairs)
	if err != nil {
		return nil, err
	}
	return x.placesOfPairs(ctx, pairs)
}

func (x *Index) pairTables(firstSegment int) (list []*table) {
	for i := firstSegment; i < len(x.Segments); i++ {
		list = append(list, &x.Segments[i].Pairs)
	}
	return list
}

func (x *Index) placesOfPairs(ctx context.Context, pairs []entry) ([]Place, error) {
	var keys []entry
	var wide []uint64
	for _, pair := range pairs {
		if part, other := partsOf(pair); other == manyParts {
			wide = append(wide, pair.value)
		} else {
			keys = append(keys, entry{pair.value, uint64(part)}, entry{pair.value, uint64(other)})
		}
	}
	slices.Sort(wide)
	more, err := x.find(ctx, slices.Compact(wide))
	return x.places(append(keys, more...)), err
}
