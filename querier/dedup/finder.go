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
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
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
	var unknown []pair
	for _, i := range sources {
		for _, p := range f.s.PartsOf(i) {
			unknown = f.addKnown(p, unknown)
		}
	}
	return f.compare(ctx, unknown, nil, f.add)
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

// addKnown adds the results that exist for a part. It appends to unknown the pairs that must be compared.
func (f *Finder) addKnown(p *snapshot.Part, unknown []pair) []pair {
	if f.compared[p] {
		return unknown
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
			unknown = append(unknown, pair{own: p, other: o})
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
	var unknown []pair
	for _, i := range f.s.All() {
		for _, o := range f.s.PartsOf(i) {
			if !f.mayShare(p, o) {
				continue
			}
			earlier, later := inOrder(p, o)
			if c, ok := f.known(earlier.Key, later.Key, f.asStored(p.Source, o.Source)); ok {
				add(Found{later, earlier, c})
			} else {
				unknown = append(unknown, pair{own: p, other: o})
			}
		}
	}
	err = f.compare(ctx, unknown, wanted, add)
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
