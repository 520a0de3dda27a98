package importer

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// manifestAge is how old the manifest may be by which spans are filtered. Later tombstones apply too,
	// because the blocks are committed as having applied none.
	manifestAge = 5 * time.Second
	// tombstoneCacheBytes is the memory for the IDs of large deletions.
	tombstoneCacheBytes = 64 << 20
)

// filter decides which spans and attributes may enter the store.
type filter struct {
	o                             *Options
	retainedFrom, now, recentFrom uint64
	wanted                        Range
	attributes                    *limits.Rules // nil: the limits change nothing

	// From the manifest.
	version, lastTombstone uint64
	deletedBefore          uint64
	thinned                ranges
	deleted                *deletion.Set
	redactions             redaction.List
	cache                  *cache.Cache
}

func newFilter(o *Options) *filter {
	f := &filter{o: o, now: Nanos(o.Now), recentFrom: Always.To, cache: cache.New(tombstoneCacheBytes, nil)}
	spans := retention.Policy{Default: o.Policy.Default} // without the retention of rollups
	for _, l := range o.Policy.Lists {
		spans.Lists = append(spans.Lists, retention.Rules{List: l.List})
	}
	if longest := spans.Longest(); longest != retention.Forever {
		f.retainedFrom = Nanos(o.Now.Add(-longest))
	}
	if !o.RecentFrom.IsZero() {
		f.recentFrom = Nanos(o.RecentFrom)
	}
	f.wanted = o.Range.intersect(Range{f.retainedFrom, min(f.now, f.recentFrom)})
	if rules := o.Limits.Rules(); rules != nil {
		f.attributes = new(*rules)
		f.attributes.MaxAge, f.attributes.MaxAhead = 0, 0 // they limit how late live spans may be
	}
	return f
}

// refresh follows the deletions and the thinning that run during the import.
func (f *filter) refresh(ctx context.Context) error {
	s, err := f.o.Manifests.Read(ctx, f.o.Tenant, manifestAge)
	if err != nil || s.Version == f.version {
		return err
	}
	return f.follow(s)
}

func (f *filter) follow(s *manifest.State) (err error) {
	f.version, f.deletedBefore, f.thinned = s.Version, deletedBefore(s), thinnedIn(s)
	if f.deleted == nil || s.LastTombstone != f.lastTombstone {
		f.lastTombstone, f.deleted = s.LastTombstone, deletion.Deleted(f.o.Store, f.cache, f.o.Tenant, s.Tombstones, 0)
		f.redactions, err = deletion.Redactions(f.o.Store, f.cache, f.o.Tenant, s.Tombstones, 0)
	}
	return err
}

// deletedBefore returns the time before which spans belong to a tenant that was deleted.
func deletedBefore(s *manifest.State) uint64 {
	if t := deletion.StoredBefore(s.Tombstones); t > 0 {
		return uint64(t) + 1
	}
	return 0
}

// thinnedIn returns the times of which retention rules have removed spans. Rollups and weights still count
// those spans, and cannot tell that an imported span is one of them.
func thinnedIn(s *manifest.State) ranges {
	const minute = uint64(time.Minute) // the resolution of rollups
	var list []Range
	for _, e := range s.Blocks {
		if p := e.Normal; p.MaxEnd > 0 && (e.RollupsOnly() || e.Removed > 0 || e.Share() < retention.All) {
			list = append(list, Range{p.MinStart / minute * minute, p.MaxStart/minute*minute + minute})
		}
	}
	return union(list...)
}

// closedIn returns the times to which no span may be added.
func closedIn(s *manifest.State) ranges {
	return union(append(thinnedIn(s), Range{0, deletedBefore(s)})...)
}

// closed is closedIn for the manifest that the filter follows.
func (f *filter) closed() ranges {
	return union(append(slices.Clone(f.thinned), Range{0, f.deletedBefore})...)
}

// excludes reports whether a span's start time keeps it out.
func (f *filter) excludes(start uint64) (Reason, bool) {
	switch {
	case !f.o.Range.has(start) && f.o.Range != Always:
		return OutsideRange, true
	case start < f.retainedFrom:
		return PastRetention, true
	case start >= f.now:
		return Future, true
	case start >= f.recentFrom:
		return Recent, true
	case start < f.deletedBefore:
		return TenantDeleted, true
	}
	return Thinned, f.thinned.has(start)
}

// excludesAll reports whether one reason keeps out all spans of some times.
func (f *filter) excludesAll(times Range) (Reason, bool) {
	asked := times.intersect(f.o.Range)
	if asked.Empty() {
		return OutsideRange, true
	}
	first, excluded := f.excludes(asked.From)
	last, alsoExcluded := f.excludes(asked.To - 1)
	return first, excluded && alsoExcluded && first == last && (first != Thinned || f.thinned.covers(asked))
}
