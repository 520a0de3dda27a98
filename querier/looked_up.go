package querier

import (
	"context"
	"maps"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/traceindex"
)

// lookedUp is which indexed blocks have traces of unindexed sources, such as what is live. Of
// live columns most batches are there the next time: a query looks up what is new.
type lookedUp struct {
	index any                  // what knows the indexed blocks
	sets  map[traceSet]bool    // whose traces were looked up
	found map[partKey][]uint64 // by part of a block: hashes of traces that it has, and maybe of others
	n     int                  // of them
}

// traceSet names some traces: those of a set of spans, or those of live columns with some ordinals, which
// late spans do not change.
type traceSet struct {
	copies.Key
	first, n uint32
}

// maxLookedUp is how many traces are remembered for a tenant, each of which takes 8 bytes, and
// maxLookedUpSets in how many sets. More are forgotten and looked up again.
const (
	maxLookedUp     = 256 << 10
	maxLookedUpSets = 16 << 10
)

// lookUpCache has them by tenant and shard.
type lookUpCache struct {
	mu sync.Mutex
	of map[overlapKey]*lookedUp
}

// maxLookUps bounds the tenants and shards. When there are more, all are forgotten.
const maxLookUps = 16

// get returns what is known of an index; it never changes.
func (c *lookUpCache) get(k overlapKey, index any) *lookedUp {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.of[k]; l != nil && l.index == index {
		return l
	}
	return &lookedUp{index: index}
}

func (c *lookUpCache) put(k overlapKey, l *lookedUp) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil || len(c.of) >= maxLookUps && c.of[k] == nil {
		c.of = map[overlapKey]*lookedUp{}
	}
	c.of[k] = l
}

// with returns the same with more sets, and what was found of them.
func (l *lookedUp) with(sets map[traceSet]bool, found map[partKey][]uint64) *lookedUp {
	out := &lookedUp{index: l.index, sets: sets, found: found}
	for _, list := range found {
		out.n += len(list)
	}
	if l.n+out.n > maxLookedUp || len(l.sets)+len(sets) > maxLookedUpSets {
		return out
	}
	out.sets, out.found = maps.Clone(sets), maps.Clone(found)
	maps.Copy(out.sets, l.sets)
	for k, list := range l.found {
		out.found[k] = append(list[:len(list):len(list)], found[k]...)
	}
	out.n += l.n
	return out
}

// newHashes returns the hashes of those traces of an unindexed source that were not looked up, and
// adds the sets that have them to sets.
func (scan *columnScan) newHashes(ctx context.Context, i int32, s storage.Source, known *lookedUp, sets map[traceSet]bool, mu *sync.Mutex) (out []uint64, err error) {
	note := func(k traceSet) {
		mu.Lock()
		defer mu.Unlock()
		sets[k] = true
	}
	if b, ok := s.(*block.Part); ok {
		k := traceSet{Key: blockKey(b)}
		if known.sets[k] {
			return nil, nil
		}
		note(k)
		return scan.blockHashes(ctx, b, func(uint64) bool { return true })
	}
	own, err := scan.open(ctx, i, s)
	if err != nil {
		return nil, err
	}
	for _, b := range own.batches {
		t, err := b.Traces(ctx)
		if err != nil {
			return nil, err
		}
		k := traceSet{Key: copies.Key{Mark: t.Mark}}
		if t.Source != 0 && t.Ordinals == nil {
			k = traceSet{copies.Key{Mark: t.Source}, t.Ordinal, uint32(len(t.IDs))}
		}
		if t.Mark != 0 && known.sets[k] {
			continue
		}
		note(k)
		for at := range t.IDs {
			if scan.plan.shard.Has(&t.IDs[at]) {
				out = append(out, traceindex.Hash(&t.IDs[at]))
			}
		}
	}
	return out, nil
}

// lookUp returns for each indexed source which traces of the unindexed ones it has, and maybe
// others.
func (scan *columnScan) lookUp(ctx context.Context, unindexed, indexed []int32) ([][]uint64, error) {
	p := scan.plan
	key := overlapKey{p.tenant, p.shard}
	known := p.querier.lookUps.get(key, p.split.index)
	var mu sync.Mutex
	lists, sets := make([][]uint64, len(unindexed)), map[traceSet]bool{}
	err := p.readSources(ctx, unindexed, func(ctx context.Context, k int, s storage.Source) (err error) {
		lists[k], err = scan.newHashes(ctx, unindexed[k], s, known, sets, &mu)
		return err
	})
	if err != nil {
		return nil, err
	}
	out, err := scan.findInIndexed(ctx, unindexed, lists, indexed)
	if err != nil {
		return nil, err
	}
	found := map[partKey][]uint64{}
	for k, i := range indexed {
		part := partKey{p.sources[i].entry.ID, p.sources[i].outOfWindow}
		if len(out[k]) > 0 {
			found[part] = out[k]
		}
		out[k] = append(out[k][:len(out[k]):len(out[k])], known.found[part]...)
	}
	if len(sets) > 0 && p.failures == 0 { // also a source that has failed before may lack here
		p.querier.lookUps.put(key, known.with(sets, found))
	}
	return out, nil
}
