package split

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// Owner is a part together with the split traces whose latest fragment it has. Results about split
// traces are cached by owner, so a new block invalidates only those of the traces that it continues.
//
// The first batch of a live source owns the traces of all its batches. Late spans change nearly
// every batch between two queries, so separate results would cost more than they save.
//
// In a query that is sharded by block, the shards do not see the same live spans. Blocks then own their
// traces as if there were none. A trace of the shard that has live spans has a live owner in addition.
type Owner struct {
	Part *snapshot.Part
	// Digest identifies the traces and the parts that have each. For blocks it is part of the
	// storage format, because the names of stored corrections contain it.
	Digest uint64
	Starts snapshot.Extent // of all those parts

	indexed [][]uint64     // hashes of traces in indexed blocks; Owners.moved overrides them
	others  []uint64       // hashes of the other traces
	sources map[int32]bool // each trace is in at least one of them
	holders map[int32]bool // all sources that have one of the traces
}

// Owners are the owners of the split traces that have a fragment in some time range.
type Owners struct {
	Of map[*snapshot.Part]*Owner

	f      *Finder
	within storage.TimeRange
	share  *Share // nil: all traces
	digest func(*snapshot.Part) uint64
	moved  map[uint64]bool // traces that an unindexed source has too
}

// liveFragments says where live sources have a split trace.
type liveFragments struct {
	parts   []*snapshot.Part
	inRange bool // they may have spans of the time range
}

// Owners groups the split traces with a fragment in a time range by their owners. It needs Find, and
// Snapshot.Parts for all sources. If share is not nil, it takes only the traces of that. digest identifies
// what the query sees of a part.
func (f *Finder) Owners(ctx context.Context, within storage.TimeRange, share *Share, digest func(*snapshot.Part) uint64) (*Owners, error) {
	o := &Owners{map[*snapshot.Part]*Owner{}, f, within, share, digest, map[uint64]bool{}}
	var blocks []*snapshot.Part
	addBlock := func(source int32) {
		if source < 0 || f.s.Sources[source].Failed {
			return
		}
		if parts := f.s.PartsOf(source); len(parts) > 0 && !parts[0].Live() && !slices.Contains(blocks, parts[0]) {
			blocks = append(blocks, parts[0])
		}
	}
	for _, m := range f.index.Overlaps() {
		blocks = blocks[:0]
		for _, part := range m.Parts {
			addBlock(f.sourceOf[part])
		}
		if owner := o.add(blocks, liveFragments{}, m.Digest); owner != nil {
			owner.indexed = append(owner.indexed, m.Hashes)
		}
	}
	live, err := o.liveFragments(ctx)
	if err != nil {
		return nil, err
	}
	for rest := f.unindexed.list; len(rest) > 0; {
		hash := rest[0].hash & f.mask
		blocks = blocks[:0]
		f.eachIndexed(hash, addBlock)
		o.add(blocks, liveFragments{}, -traceindex.Digest(hash)) // it leaves its owner among the indexed blocks
		for ; len(rest) > 0 && rest[0].hash&f.mask == hash; rest = rest[1:] {
			addBlock(rest[0].list)
		}
		if f.index.Several(hash) {
			o.moved[hash] = true
		}
		if len(live[hash].parts) > 0 && f.s.ByBlock() {
			o.addTrace(hash, blocks, liveFragments{})
		}
		o.addTrace(hash, blocks, live[hash])
	}
	return o, nil
}

func (o *Owners) addTrace(hash uint64, blocks []*snapshot.Part, live liveFragments) {
	if owner := o.add(blocks, live, traceindex.Digest(hash)); owner != nil {
		owner.others = append(owner.others, hash)
	}
}

// add adds traces that the same parts have, given by the sum of their digests. It returns their
// owner, or nil if they do not matter for the time range.
func (o *Owners) add(blocks []*snapshot.Part, live liveFragments, digest uint64) *Owner {
	s, parts := o.f.s, append(blocks, live.parts...)
	if len(parts) < 2 || !live.inRange && !slices.ContainsFunc(blocks, func(p *snapshot.Part) bool { return s.HasSpansIn(p, o.within) }) {
		return nil
	}
	if o.share != nil && !o.share.has(blocks, live) {
		return nil
	}
	first, last := slices.MinFunc(parts, byAge), slices.MaxFunc(parts, byAge)
	last = s.PartsOf(last.Source)[0]
	owner := o.Of[last]
	if owner == nil {
		owner = &Owner{Part: last, Starts: last.Starts, sources: map[int32]bool{}, holders: map[int32]bool{}}
		o.Of[last] = owner
	}
	where := uint64(0)
	for _, p := range parts {
		where += o.digest(p)
		owner.Starts = owner.Starts.With(p.Starts)
		owner.holders[p.Source] = true
		if p != first { // the owner alone is not enough, because two traces may have the same hash
			owner.sources[p.Source] = true
		}
	}
	owner.Digest += digest * (where | 1)
	return owner
}

func byAge(a, b *snapshot.Part) int { return a.Compare(b.Key) }

// Len returns the number of the owner's traces, or a few more.
func (o *Owner) Len() int {
	n := len(o.others)
	for _, list := range o.indexed {
		n += len(list)
	}
	return n
}

// Holders returns the sources that have fragments of the owner's traces, in ascending order.
func (o *Owner) Holders() []int32 { return slices.Sorted(maps.Keys(o.holders)) }

// liveFragments returns the split traces of live sources, by hash. It uses the times of each trace
// and not those of its batch. Otherwise the late spans of a block, which lie in batches of a later
// time, would make every query about that later time read the block.
func (o *Owners) liveFragments(ctx context.Context) (map[uint64]liveFragments, error) {
	f, out := o.f, map[uint64]liveFragments{}
	for _, i := range f.s.Working(f.s.All()) {
		for _, p := range f.s.PartsOf(i) {
			if !p.Live() || len(f.unindexed.list) == 0 {
				break
			}
			t, err := f.s.Opened(i).Batches[p.Batch].Traces(ctx) // in memory by now
			if err != nil {
				return nil, err
			}
			for at := range t.IDs {
				if hash := traceindex.Hash(&t.IDs[at]); len(f.unindexed.of(hash)) > 0 && f.s.LiveShard().Has(&t.IDs[at]) {
					known, starts := out[hash&f.mask], snapshot.Extent{From: t.Start[at], To: t.End[at]}
					out[hash&f.mask] = liveFragments{append(known.parts, p), known.inRange || starts.In(o.within)}
				}
			}
		}
	}
	return out, nil
}

// OwnerOf returns the index of a trace's owner in a list of owners.
type OwnerOf func(*trace.ID) (k int, ok bool)

// Traces says which traces some owners have, and returns sources in which all of those are found.
func (o *Owners) Traces(owners []*Owner) (OwnerOf, []int32) {
	byHash, sources := map[uint64]int{}, map[int32]bool{}
	for k, owner := range owners {
		for _, hash := range slices.Concat(owner.indexed...) {
			if !o.moved[hash] {
				byHash[hash] = k
			}
		}
		for _, hash := range owner.others {
			byHash[hash] = k
		}
		maps.Copy(sources, owner.sources)
	}
	return func(id *trace.ID) (int, bool) {
		k, ok := byHash[traceindex.Hash(id)&o.f.mask]
		return k, ok
	}, slices.Sorted(maps.Keys(sources))
}
