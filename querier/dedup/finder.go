// Package dedup finds the spans that lie in more than one source of a query. A client's retry
// creates them, and so does an ingester that takes over from another.
//
// Of two equal spans, the one in the earlier part is the original and the other is the duplicate.
// Copies of a span that are not equal are listed for both sources. The outdated rows of a block are listed as
// copies that differ from themselves.
// The compactor's duplicate index covers most pairs of blocks. Other pairs that overlap in time are
// compared once (package storage/crossblock/duplicates), and the result is cached. If a query is
// sharded by trace or by row group, each shard compares only its own traces.
package dedup

import (
	"context"
	"errors"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// Finder finds the duplicates among some sources of a snapshot.
type Finder struct {
	// OfAllShards has Find compare sources even if another shard of the query has their duplicates.
	OfAllShards bool

	s          *snapshot.Snapshot
	redactions Redactions
	index      *duplicates.Index
	tables     []*duplicates.Table             // the compactor's, one for each tenant; nil until they are read
	hourly     map[ulid.ULID]*duplicates.Table // for a very large tenant, that of the hour of each block in scope

	scope     []int32
	parts     *partsByStart // of scope; nil until they are needed
	compared  map[*snapshot.Part]bool
	found     map[int32][]Found // by the source that has the duplicates
	differing map[int32][]Found // by each of the two sources
}

// Found are the spans of Part that are duplicates of spans in Earlier.
type Found struct {
	Part, Earlier *snapshot.Part
	*duplicates.Copies
}

// PartIn returns the one of the two parts that belongs to a source.
func (d Found) PartIn(source int32) *snapshot.Part {
	if d.Part.Source == source {
		return d.Part
	}
	return d.Earlier
}

// DifferingRows returns the differing copies in one of the two sources, as if they were duplicates of the other's.
func (d Found) DifferingRows(source int32) Found {
	if d.Part.Source == source {
		return Found{d.Part, d.Earlier, d.DifferingIn(true)}
	}
	return Found{d.Earlier, d.Part, d.DifferingIn(false)}
}

// IsOutdated reports whether the differing copies are the outdated rows of one part.
func (d Found) IsOutdated() bool { return d.Part == d.Earlier }

// NewFinder returns a Finder for the duplicates among the sources in scope.
func NewFinder(s *snapshot.Snapshot, scope []int32, r Redactions) *Finder {
	return &Finder{s: s, redactions: r, index: duplicates.NewIndex(s.Cache).Under(r.Digest()),
		scope: scope, compared: map[*snapshot.Part]bool{}, found: map[int32][]Found{}, differing: map[int32][]Found{}}
}

// All returns what was found so far, by the source that has the duplicates. Lists only grow.
func (f *Finder) All() map[int32][]Found { return f.found }

// Differing returns those of All that have differing copies, by each of their two sources, and what FindOutdated has added.
func (f *Finder) Differing() map[int32][]Found { return f.differing }

// Find compares some sources with all others in the scope. It finds both the duplicates that they
// have and the duplicates that others have of their spans.
func (f *Finder) Find(ctx context.Context, sources []int32) error {
	if f.parts == nil {
		f.ReadIndex(ctx)
		parts, err := f.s.Parts(ctx, f.scope)
		if err != nil {
			return err
		}
		f.parts = newPartsByStart(parts)
	}
	var todo []*snapshot.Part
	var unknown [][]*snapshot.Part
	for _, i := range sources {
		for _, p := range f.s.PartsOf(i) {
			if others := f.addKnown(p); len(others) > 0 {
				todo, unknown = append(todo, p), append(unknown, others)
			}
		}
	}
	if err := f.prefetchStarts(ctx, todo, unknown); err != nil {
		return err
	}
	for k, p := range todo {
		if err := f.compare(ctx, p, unknown[k], nil, f.add); err != nil {
			return err
		}
	}
	return nil
}

// FindOutdated adds the outdated rows of some sources to Differing.
func (f *Finder) FindOutdated(ctx context.Context, sources []int32) error {
	if found, err := f.s.AnyOutdated(ctx, sources); !found || err != nil {
		return err
	}
	for _, i := range sources {
		if f.s.Outdated(i) == nil || slices.ContainsFunc(f.differing[i], Found.IsOutdated) {
			continue
		}
		parts, err := f.s.Parts(ctx, []int32{i})
		if err != nil {
			return err
		}
		f.differing[i] = append(f.differing[i], Found{parts[0], parts[0], f.s.Outdated(i)})
	}
	return nil
}

// addKnown adds the results that exist for a part. It returns the parts that it must be compared with.
func (f *Finder) addKnown(p *snapshot.Part) (unknown []*snapshot.Part) {
	if f.compared[p] {
		return nil
	}
	f.compared[p] = true
	for _, o := range f.parts.near(p.Starts) {
		if !f.mayShare(p, o) || f.compared[o] {
			continue
		}
		earlier, later := inOrder(p, o)
		if !f.OfAllShards && !f.s.Owns(later.Source) { // another shard hides those duplicates
			continue
		}
		c, ok := f.known(earlier.Key, later.Key, f.asStored(p.Source, o.Source))
		if own := f.indexFor(later); !ok && own != f.index {
			c, ok = own.Get(earlier.Key, later.Key)
		}
		if ok {
			f.add(Found{later, earlier, c})
		} else {
			unknown = append(unknown, o)
		}
	}
	return unknown
}

// indexFor returns the cache for the duplicates that this shard finds in a part.
func (f *Finder) indexFor(later *snapshot.Part) *duplicates.Index {
	if run := f.s.RowGroupsOf(later.Source); !run.All() {
		return f.index.Under(cache.With(cache.With(f.redactions.Digest(), "row groups"), run))
	}
	return f.index.OfShard(f.s.Shard)
}

func (f *Finder) add(d Found) {
	if d.Copies != nil {
		f.found[d.Part.Source] = append(f.found[d.Part.Source], d)
	}
	if len(d.Differing()) > 0 {
		for _, i := range [...]int32{d.Part.Source, d.Earlier.Source} {
			f.differing[i] = append(f.differing[i], d)
		}
	}
}

// InTraces returns what Find and FindOutdated would find for a part in some of its traces, given by their hashes, and
// perhaps more. It compares no other traces, because proving two spans equal reads all columns of their pages. It needs
// Snapshot.Parts for all sources, and Snapshot.FindOutdated for that of the part.
func (f *Finder) InTraces(ctx context.Context, p *snapshot.Part, wanted map[uint64]bool) (out []Found, err error) {
	f.ReadIndex(ctx)
	add := func(d Found) {
		if d.Copies != nil {
			out = append(out, d)
		}
	}
	add(Found{p, p, f.s.Outdated(p.Source)})
	var unknown []*snapshot.Part
	for _, i := range f.s.All() {
		for _, o := range f.s.PartsOf(i) {
			if !f.mayShare(p, o) {
				continue
			}
			earlier, later := inOrder(p, o)
			if c, ok := f.known(earlier.Key, later.Key, f.asStored(p.Source, o.Source)); ok {
				add(Found{later, earlier, c})
			} else {
				unknown = append(unknown, o)
			}
		}
	}
	if len(unknown) > 0 {
		err = f.compare(ctx, p, unknown, wanted, add)
	}
	return out, err
}

// mayShare reports whether another part can be read and may have the same spans as p.
func (f *Finder) mayShare(p, other *snapshot.Part) bool {
	return other.Starts.Overlaps(p.Starts) && other.Source != p.Source && !f.s.Sources[other.Source].Failed
}

func inOrder(a, b *snapshot.Part) (earlier, later *snapshot.Part) {
	if a.Compare(b.Key) < 0 {
		return a, b
	}
	return b, a
}

// compare compares a part with others, and calls yield for each pair that could be read. If wanted
// is not nil it compares only those traces, and caches nothing. Otherwise it compares those of the query's shard.
func (f *Finder) compare(ctx context.Context, p *snapshot.Part, others []*snapshot.Part, wanted map[uint64]bool, yield func(Found)) error {
	s, shard := f.s, storage.Shard{}
	if wanted == nil {
		shard = s.Shard
	}
	others = slices.DeleteFunc(others, func(o *snapshot.Part) bool { return s.Sources[o.Source].Failed })
	if s.Sources[p.Source].Failed || len(others) == 0 {
		return nil
	}
	var own *duplicates.Hashes
	err := s.ReadOne(ctx, p.Source, func(ctx context.Context, src storage.Source) (err error) {
		own, err = f.hashesOf(ctx, p, src)
		return err
	})
	if err != nil || own == nil {
		return err
	}
	sources, shared := make([]int32, len(others)), make([][]duplicates.Shared, len(others))
	for k, o := range others {
		sources[k] = o.Source
	}
	err = s.Read(ctx, sources, func(ctx context.Context, k int, src storage.Source) error {
		theirs, err := f.hashesOf(ctx, others[k], src)
		if err != nil {
			return err
		}
		earlier, later := own, theirs
		if p.Compare(others[k].Key) > 0 {
			earlier, later = theirs, own
		}
		shared[k] = slices.DeleteFunc(earlier.In(later), func(t duplicates.Shared) bool { return wanted != nil && !wanted[later.List[t.Later]] })
		return nil
	})
	for k := 0; k < len(others) && err == nil; k++ {
		if s.Sources[sources[k]].Failed || s.Sources[p.Source].Failed {
			continue
		}
		earlier, later := inOrder(p, others[k])
		var found *duplicates.Copies
		var ok bool
		if found, ok, err = f.compareSpans(ctx, earlier, later, shared[k], shard); ok {
			switch yield(Found{later, earlier, found}); {
			case wanted != nil:
			case len(shared[k]) == 0: // that holds for all shards
				f.index.Put(earlier.Key, later.Key, nil)
			default:
				f.indexFor(later).Put(earlier.Key, later.Key, found)
			}
		}
	}
	return err
}

// hashesOf returns the hashes of all traces of a part, including those outside the query's shard,
// because they are cached for other queries.
func (f *Finder) hashesOf(ctx context.Context, p *snapshot.Part, src storage.Source) (*duplicates.Hashes, error) {
	return f.index.Hashes(ctx, p.Key, func(ctx context.Context) ([]uint64, error) {
		if p.Live() {
			t, err := f.s.Opened(p.Source).Batches[p.Batch].Traces(ctx)
			if err != nil {
				return nil, err
			}
			return duplicates.AppendHashes(make([]uint64, 0, len(t.IDs)), t), nil
		}
		ids, _, err := src.(*block.Part).TraceIDs(ctx)
		hashes := make([]uint64, len(ids))
		for i := range ids {
			hashes[i] = traceindex.Hash(&ids[i])
		}
		return hashes, err
	})
}

// compareSpans compares the spans of traces that two parts share. ok is false if one of them failed.
func (f *Finder) compareSpans(ctx context.Context, earlier, later *snapshot.Part, shared []duplicates.Shared, shard storage.Shard) (found *duplicates.Copies, ok bool, err error) {
	if len(shared) == 0 {
		return nil, true, nil
	}
	ctx, done := memory.Step(ctx)
	defer done()
	defer f.s.DoneWith(ctx, earlier.Source, later.Source)
	if shared, err = f.inOwnRowGroups(ctx, later, shared); err != nil || len(shared) == 0 {
		return nil, err == nil && !f.s.Sources[later.Source].Failed, err
	}
	c := duplicates.Comparison{Index: f.index, MaxSpans: f.s.MaxTraceSpans(), Shard: shard}
	if c.Earlier, err = f.open(ctx, earlier); c.Earlier == nil {
		return nil, false, err
	}
	if c.Later, err = f.open(ctx, later); c.Later == nil {
		return nil, false, err
	}
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	if found, err = c.Run(step, shared); err != nil {
		failed := later
		if side := new(duplicates.SideError); errors.As(err, &side) && !side.Later {
			failed = earlier
		}
		return nil, false, f.s.HandleError(ctx, step, failed.Source, err)
	}
	return found, true, nil
}

// open opens a part for comparing. It returns nil if the source fails.
func (f *Finder) open(ctx context.Context, p *snapshot.Part) (spans *duplicates.Spans, err error) {
	err = f.s.ReadOne(ctx, p.Source, func(ctx context.Context, src storage.Source) (err error) {
		var batches []storage.Batch
		if p.Live() {
			batches = []storage.Batch{identified(f.s.Opened(p.Source).Batches[p.Batch], src)}
		} else if batches, err = src.(storage.Scanner).Batches(ctx); err != nil { // of all shards
			return err
		}
		opened, err := duplicates.Open(ctx, p.Key, f.redacted(p.Source, batches))
		if err == nil {
			spans, opened.LastStart = opened, p.Starts.To
		}
		return err
	})
	return spans, err
}

// prefetchStarts opens the remote blocks that must be compared with other blocks, all at the same
// time, and prefetches their start times. The comparisons then run one after the other.
func (f *Finder) prefetchStarts(ctx context.Context, parts []*snapshot.Part, others [][]*snapshot.Part) error {
	var blocks []int32
	for k, p := range parts {
		for _, o := range others[k] {
			if !p.Live() && !o.Live() {
				blocks = append(blocks, p.Source, o.Source)
			}
		}
	}
	slices.Sort(blocks)
	blocks = slices.Compact(blocks)
	return f.s.Read(ctx, blocks, func(ctx context.Context, k int, src storage.Source) error {
		if src.(*block.Part).Block().Local() {
			return nil
		}
		o, err := f.s.Open(ctx, blocks[k])
		if err == nil {
			snapshot.NewPrefetch(o.Batches, func(context.Context, int) []storage.Field { return []storage.Field{{Of: storage.OfStart}} }).Start(ctx)
		}
		return err
	})
}
