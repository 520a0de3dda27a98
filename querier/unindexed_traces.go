package querier

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// The compactor's table lacks the newest blocks, and all that is live. What these blocks share with each other and
// with indexed ones is remembered until the blocks change. Live traces are compared for each query.

// comparedIDs are the sources of a plan that have not failed, by how their trace IDs are compared.
type comparedIDs struct {
	indexed, newer, live []int32
	digest               uint64 // of indexed and newer
}

// part names the part of a block that a source is; ok is false if it is live, or in another process.
func (s *source) part() (k partKey, ok bool) {
	if s.entry != nil {
		return partKey{s.entry.ID, s.outOfWindow}, true
	}
	if b, ok := s.Source.(*block.Part); ok { // no list has it yet
		return partKey{b.Block().Meta().Block, b.OutOfWindow()}, true
	}
	return k, false
}

func (p *plan) comparedIDs() (c comparedIDs) {
	for i := range p.sources {
		part, inBlock := p.sources[i].part()
		switch {
		case p.sources[i].failed:
		case !inBlock:
			c.live = append(c.live, int32(i))
		case p.split.indexed.has(i):
			c.indexed, c.digest = append(c.indexed, int32(i)), c.digest+maphash.Comparable(digestSeed, part)
		default:
			c.newer, c.digest = append(c.newer, int32(i)), c.digest-maphash.Comparable(digestSeed, part)
		}
	}
	return c
}

// compareUnindexed finds the traces of unindexed sources that another source has too.
func (scan *columnScan) compareUnindexed(ctx context.Context) error {
	c := scan.plan.comparedIDs()
	ofBlocks, err := scan.sharedByNewer(ctx, &c)
	if err != nil {
		return err
	}
	ofLive, err := scan.sharedByLive(ctx, &c)
	if err != nil {
		return err
	}
	scan.plan.split.unindexed = new(newOccurrences(mergeOccurrences(ofBlocks, ofLive)))
	return nil
}

// sharedByNewer returns the traces of unindexed blocks that another block has too, by source.
func (scan *columnScan) sharedByNewer(ctx context.Context, c *comparedIDs) ([]occurrence, error) {
	if len(c.newer) == 0 {
		return nil, nil
	}
	p, blocks := scan.plan, slices.Concat(c.newer, c.indexed)
	key := overlapKey{p.tenant, p.shard}
	known := p.querier.newerOverlaps.get(key)
	if known == nil || known.digest != c.digest || len(known.numbers) != len(blocks) {
		failures := p.failures
		list, err := scan.compareNewer(ctx, c)
		if err != nil {
			return nil, err
		}
		known = &blockOverlap{numbers: map[partKey]int32{}, traces: occurrences{list: slices.Clone(list)}, digest: c.digest}
		for n, i := range blocks {
			part, _ := p.sources[i].part()
			known.numbers[part] = int32(n)
		}
		if failures == p.failures && len(known.numbers) == len(blocks) { // else a block is there twice
			p.querier.newerOverlaps.put(key, known)
		}
		return renumbered(list, blocks), nil
	}
	sourceOf := make([]int32, len(blocks))
	for _, i := range blocks {
		part, _ := p.sources[i].part()
		sourceOf[known.numbers[part]] = i
	}
	return renumbered(slices.Clone(known.traces.list), sourceOf), nil
}

// compareNewer numbers the newer blocks first, then the indexed ones.
func (scan *columnScan) compareNewer(ctx context.Context, c *comparedIDs) ([]occurrence, error) {
	lists, err := scan.hashesIn(ctx, c.newer, func(uint64) bool { return true })
	if err != nil {
		return nil, err
	}
	found, err := scan.lookUp(ctx, c.newer, c.indexed)
	if err != nil {
		return nil, err
	}
	return inSeveralLists(ctx, narrowLongest(append(lists, found...)))
}

// sharedByLive returns the live traces that another source has too, by source.
func (scan *columnScan) sharedByLive(ctx context.Context, c *comparedIDs) ([]occurrence, error) {
	lists := make([][]uint64, len(c.live))
	err := scan.plan.readSources(ctx, c.live, func(ctx context.Context, k int, s storage.Source) (err error) {
		lists[k], err = scan.traceHashes(ctx, c.live[k], s)
		return err
	})
	if err != nil || !slices.ContainsFunc(lists, func(list []uint64) bool { return len(list) > 0 }) {
		return nil, err
	}
	var inNewer [][]uint64
	if len(c.newer) > 0 {
		if inNewer, err = scan.hashesIn(ctx, c.newer, filterOf(lists...).has); err != nil {
			return nil, err
		}
	}
	inIndexed, err := scan.lookUp(ctx, c.live, c.indexed)
	if err != nil {
		return nil, err
	}
	list, err := inSeveralLists(ctx, narrowLongest(slices.Concat(lists, inNewer, inIndexed)))
	return renumbered(list, slices.Concat(c.live, c.newer, c.indexed)), err
}

// hashesIn returns blockHashes of some sources.
func (scan *columnScan) hashesIn(ctx context.Context, blocks []int32, wanted func(hash uint64) bool) ([][]uint64, error) {
	lists := make([][]uint64, len(blocks))
	return lists, scan.plan.readSources(ctx, blocks, func(ctx context.Context, k int, s storage.Source) (err error) {
		lists[k], err = scan.blockHashes(ctx, s.(*block.Part), wanted)
		return err
	})
}
