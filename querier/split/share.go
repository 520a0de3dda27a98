package split

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
)

// Share is some of the sources of a time range, with the split traces that a Scoped query corrects for them.
// Each trace is in exactly one share of one shard, and that shard can tell so from its own sources:
//
//   - A trace belongs to the latest of its blocks that overlap the range.
//   - If it is in a live batch that overlaps the range, it belongs to the live sources instead.
//   - In a query that is sharded by block, a trace with any live spans belongs to both. See Owner.
//
// The rule uses only the manifest, because shards may have different versions of the index.
type Share struct {
	Sources []int32

	f       *Finder
	within  storage.TimeRange
	sources map[int32]bool
	ofLive  bool // it has the traces of the live sources
	isWhole bool // there is no other share, in any shard
}

// Has reports whether a source is one of Sources.
func (sh *Share) Has(source int32) bool { return sh.sources[source] }

// has reports whether the share has a trace with some fragments.
func (sh *Share) has(blocks []*snapshot.Part, live liveFragments) bool {
	if slices.ContainsFunc(live.parts, func(p *snapshot.Part) bool { return sh.f.s.ByBlock() || p.Starts.In(sh.within) }) {
		return sh.ofLive
	}
	var last *snapshot.Part
	for _, p := range blocks {
		if p.Starts.In(sh.within) && (last == nil || byAge(last, p) < 0) {
			last = p
		}
	}
	return last != nil && sh.Has(last.Source)
}

// EachShare finds the split traces of a time range, and calls do for one share at a time. It stops if a source
// fails. If the Finder is not Scoped, it calls do once, with nil.
//
// If only is not nil, the shares have only these blocks, and their traces are searched only in the unindexed
// blocks that overlap them in time. That is for the compactor: what it stores is named by the traces and the
// blocks that it has seen, so a query that sees more does not use it.
func (f *Finder) EachShare(ctx context.Context, within storage.TimeRange, only []int32, do func(*Share) error) error {
	if !f.Scoped(ctx) {
		if err := f.Find(ctx, nil); err != nil {
			return err
		}
		return do(nil)
	}
	s, failures := f.s, f.s.Failures()
	var blocks, live, otherLive []int32
	var near func(int32) bool
	if blocks = only; only == nil {
		blocks = s.AddOverlapping(snapshot.ExtentOf(within))
	} else {
		around := setOf(s.AddAround(only, nearby, nearby))
		near = func(i int32) bool { return around[i] }
	}
	if _, err := s.Parts(ctx, s.Live()); err != nil {
		return err
	}
	for _, i := range s.Working(s.Live()) {
		if slices.ContainsFunc(s.PartsOf(i), func(p *snapshot.Part) bool { return p.Starts.In(within) }) {
			live = append(live, i)
		} else {
			otherLive = append(otherLive, i)
		}
	}
	rest := slices.Concat(live, s.Owned(s.Working(blocks)))
	for first := true; first || len(rest) > 0 && failures == s.Failures(); first = false {
		if !first && s.NearlyOver(ctx) {
			s.NameMissing(storage.Failure("calls between blocks", storage.ErrAskAgain))
			return nil
		}
		f.forget(ctx)
		n, err := f.extend(ctx, rest, len(live), near)
		if err == nil && first && s.ByBlock() {
			err = f.addLate(ctx, otherLive, s.Working(blocks))
		}
		if err == nil {
			err = do(&Share{rest[:n], f, within, setOf(rest[:n]), first, first && n == len(rest) && !s.ByBlock() && only == nil})
		}
		if err != nil {
			return err
		}
		rest, live = rest[n:], nil
	}
	return nil
}

// addLate adds the traces that some live sources share with some blocks, which are not in the scope. Those
// are few, so it finds them by comparing, and then looks up only them.
func (f *Finder) addLate(ctx context.Context, live, blocks []int32) error {
	if len(live) == 0 || len(blocks) == 0 {
		return nil
	}
	if f.lookUpIsCheaper(live, blocks) {
		_, err := f.extend(ctx, live, len(live), nil)
		return err
	}
	var hashes []uint64
	err := f.compare(ctx, live, blocks, func(list []occurrence) error {
		for _, o := range list {
			hashes = append(hashes, o.hash)
		}
		f.scope.pending = append(f.scope.pending, list...)
		return nil
	})
	if err == nil {
		hashes, err = sortHashes(ctx, hashes)
	}
	var near []int32
	for n := 0; n < len(f.segmented) && err == nil; n++ {
		if x := f.segmented[n].index; x != nil {
			places, failure, e := f.findWithinLimits(ctx, x, hashes)
			f.eachPlace(n, places, f.hold)
			if failure != nil {
				near = append(near, f.doWithoutIndex(ctx, n, blocks, failure)...)
			}
			err = e
		}
	}
	if err != nil || len(hashes) == 0 {
		return err
	}
	sources := slices.Concat(f.unindexedSources(nil), near)
	lists, err := f.searchFor(ctx, sources, hashes)
	if err != nil {
		return err
	}
	for k, list := range lists {
		for _, hash := range list {
			f.hold(hash, sources[k])
		}
	}
	return f.settle(ctx)
}

// Complete returns those of some owners for which a correction of all their traces may replace that of the traces
// in the share, and finds their other traces. These have no spans in the range, so it does not matter that
// their unindexed fragments stay unknown.
//
// An owner outside the range may have traces of several shares. Otherwise, the owners with the most traces are
// taken, but no more than the share has sources, so that paused traces do not multiply the memory.
func (sh *Share) Complete(ctx context.Context, owners []*Owner) (complete []*Owner, err error) {
	var outside []int32
	slices.SortFunc(owners, func(a, b *Owner) int { return cmp.Or(cmp.Compare(b.Len(), a.Len()), byAge(a.Part, b.Part)) })
	for _, o := range owners {
		switch i := o.Part.Source; {
		case sh.Has(i):
			complete = append(complete, o)
		case sh.isWhole && len(outside) < max(len(sh.Sources), sh.f.s.Concurrency) && !sh.f.isUnindexed(i):
			complete, outside = append(complete, o), append(outside, i)
		}
	}
	for group := range slices.Chunk(outside, sh.f.s.Concurrency) {
		if len(sh.f.unindexed.list)+len(sh.f.scope.pending) >= 2*sh.f.fullAt() {
			break // the digests of the other owners match no stored correction
		}
		sh.f.scope.partial = true
		if _, err := sh.f.addShared(ctx, group); err != nil {
			return nil, err
		}
	}
	return complete, sh.f.settle(ctx)
}
