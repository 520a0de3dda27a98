package querier

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// What links lead to is looked for in the sources within their reach: in what is live, then in each block once
// for the links of all. While live spans are within reach, the piece of a block changes with each of them. So
// long its links are remembered, with what they lead to within the block, which is most of it. Other blocks are
// not searched for their own links first: merges divide the traces of an hour among several, and links lie
// in nearly every page, so that all pages would be read twice.

// linking is a set whose links are followed. What they lead to depends on the sets within their reach.
type linking struct {
	piece
	of    *spanSet
	links *minutes.Links // of a block near live spans, with what they lead to within it
}

func (l *linking) correction() correction { return correction{l.piece, l.of, l.of.starts} }

// addLinks adds the calls that only links tell of.
func (c *minuteCount) addLinks(ctx context.Context) error {
	var unknown []*linking
	var reach *setsByTime
	for _, set := range c.scan.allSets {
		if c.plan.sources[set.source].failed || !c.inRange(set) {
			continue
		}
		if _, none := c.counted(piece{set: set.Key, kind: noLinksPiece}); none {
			continue
		}
		if reach == nil {
			reach = c.setsByTime()
		}
		p := piece{set.Key, linksPiece, reach.digest(minutes.LinkReach(set.starts.from, set.starts.to))}
		if v, ok := c.find(p, set.starts); !ok {
			unknown = append(unknown, &linking{piece: p, of: set})
		} else if err := c.add(ctx, v); err != nil {
			return err
		}
	}
	unknown, err := addNoted(ctx, c, unknown, (*linking).correction)
	if err != nil {
		return err
	}
	return inWaves(ctx, c, "calls that links tell of", unknown, func(l *linking) int32 { return l.of.source }, func(wave []*linking) error {
		return c.followLinks(ctx, wave)
	})
}

// followLinks makes the pieces of some sets, and adds them.
func (c *minuteCount) followLinks(ctx context.Context, wave []*linking) error {
	ctx, done := memory.Step(ctx)
	defer done()
	failed, tooLarge := c.plan.failures, c.plan.tooLargeTraces
	if err := c.gatherLinks(ctx, wave); err != nil {
		return err
	}
	if c.notes == nil { // else it is noted that there are none
		wave = slices.DeleteFunc(slices.Clone(wave), func(l *linking) bool { return l.links.Bytes() == 0 })
	}
	var all minutes.Links
	tables := make([]*minutes.Table, len(wave))
	for k, l := range wave {
		if tables[k] = minutes.NewTable(c.fine.View); l.links.Bytes() == 0 {
			continue
		}
		from, err := c.copiedLinks(ctx, l)
		if err != nil {
			return err
		}
		err = c.scan.readSet(ctx, l.of, func(ctx context.Context, s storage.Source) error {
			if len(from) == 0 {
				all.Take(l.links, nil, tables[k])
				return nil
			}
			copied, err := c.copiedRows(ctx, l.of, s, from)
			all.Take(l.links, copied, tables[k])
			return err
		})
		if err != nil {
			return err
		}
	}
	split := func(id *trace.ID) bool { return c.plan.split.has(traceindex.Hash(id)) }
	all.Count(split)
	all.Sort()
	if err := c.findLinked(ctx, &all, true); err != nil {
		return err
	}
	all.Count(split)
	if err := c.findLinked(ctx, &all, false); err != nil {
		return err
	}
	all.Count(nil)
	for k, l := range wave {
		if err := c.addCorrection(ctx, l.correction(), tables[k], failed == c.plan.failures && tooLarge == c.plan.tooLargeTraces); err != nil {
			return err
		}
	}
	return nil
}

// gatherLinks reads the links of sets. Their memory is charged to ctx.
func (c *minuteCount) gatherLinks(ctx context.Context, wave []*linking) error {
	var unknown []*linking
	var sources []int32
	held := memory.Of(ctx)
	for _, l := range wave {
		if l.links = c.rememberedLinks(l.of); l.links == nil {
			l.links, unknown, sources = new(minutes.Links), append(unknown, l), append(sources, l.of.source)
		} else if err := held.Charge(l.links.Bytes()); err != nil { // they are copied
			return err
		}
	}
	return c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
		l := unknown[k]
		err := c.eachBatch(memory.With(ctx, held), "read links", l.of, s, ofAll(minutes.LinkFields), l.links, func(ctx context.Context, n int, b storage.Batch) error {
			rows, err := c.keptRows(ctx, b)
			if err != nil {
				return err
			}
			return l.links.Gather(ctx, n, b, rows)
		})
		switch {
		case err != nil:
			return err
		case l.links.Bytes() == 0:
			c.keepCounted(piece{set: l.of.Key, kind: noLinksPiece}, nil)
		case !l.of.live() && c.reachesLive(l.of):
			l.links.Sort()
			if err := c.findIn(ctx, l.links, l.of.source, s, l.of.starts); err != nil {
				return err
			}
			if c.cache != nil && l.links.Bytes() <= c.cache.largest() {
				c.cache.put(&keptCounts{key: c.linksKey(l.of), links: l.links})
			}
		}
		return nil
	})
}

func (c *minuteCount) linksKey(set *spanSet) countsKey {
	return countsKey{tenant: c.tenant, query: c.fine.name, piece: piece{set: set.Key, kind: ownLinksPiece}}
}

// rememberedLinks returns those of a block; nil if they are not known. They are forgotten when they are
// needed for the last time.
func (c *minuteCount) rememberedLinks(set *spanSet) *minutes.Links {
	if c.cache == nil || set.live() {
		return nil
	}
	e := c.cache.get(c.linksKey(set))
	if e == nil {
		return nil
	}
	if !c.reachesLive(set) {
		c.cache.forget(e.key)
	}
	return e.links
}

// reachesLive reports whether the links of a set may lead to live spans.
func (c *minuteCount) reachesLive(set *spanSet) bool {
	var reach extent
	reach.from, reach.to = minutes.LinkReach(set.starts.from, set.starts.to)
	return slices.ContainsFunc(c.scan.allSets, func(o *spanSet) bool { return o.live() && o.starts.overlaps(reach) })
}

// findLinked looks for the spans that links lead to, in all sources within their reach that are live, or in
// all others.
func (c *minuteCount) findLinked(ctx context.Context, links *minutes.Links, live bool) error {
	if links.Bytes() == 0 {
		return nil
	}
	var reach extent
	reach.from, reach.to = links.Reach()
	starts := map[int32]extent{} // by their sets, not their bounds: what is live has grown since those
	for _, set := range c.scan.allSets {
		if set.live() == live && !c.plan.sources[set.source].failed && set.starts.overlaps(reach) {
			if known, ok := starts[set.source]; ok {
				starts[set.source] = known.with(set.starts)
			} else {
				starts[set.source] = set.starts
			}
		}
	}
	sources, err := c.plan.keepWithSpansIn(ctx, slices.Sorted(maps.Keys(starts)), storage.TimeRange{Start: reach.from, End: reach.to + 1}, mayLack)
	if err != nil {
		return err
	}
	return c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
		return c.findIn(ctx, links, sources[k], s, starts[sources[k]])
	})
}

// findIn looks for the spans that links lead to in source i, whose spans start within an extent.
func (c *minuteCount) findIn(ctx context.Context, links *minutes.Links, i int32, s storage.Source, starts extent) error {
	ids := slices.DeleteFunc(links.Traces(starts.from, starts.to), func(id trace.ID) bool { return c.plan.excludes(&id) })
	if len(ids) == 0 {
		return nil
	}
	places, err := s.Locate(ctx, ids)
	var ordinals []uint32
	for _, at := range places {
		if at.Found {
			ordinals = append(ordinals, at.Ordinal)
		}
	}
	if err != nil || len(ordinals) == 0 {
		return err
	}
	own, err := c.scan.open(ctx, i, s)
	if err != nil {
		return err
	}
	var unlisted []uint32
	err = own.eachBatchOf(ctx, ordinals, nil, func(n int, places []uint32) error {
		ctx, done := memory.Step(ctx)
		defer done()
		left, err := links.FindListed(ctx, own.batches[n], places)
		if err != nil || len(left) == 0 {
			return err
		}
		t, err := storage.TraceIDsOf(ctx, own.batches[n])
		for i := 0; err == nil && i < len(left); i++ {
			unlisted = append(unlisted, t.OrdinalOf(left[i]))
		}
		return err
	})
	if err != nil {
		return err
	}
	return own.eachBatchOf(ctx, unlisted, minutes.TargetFields, func(n int, places []uint32) error {
		ctx, leave := c.plan.limiter.enter(ctx, own.batches[n])
		defer leave()
		b, _, places, err := c.scan.excerpt(ctx, own, n, places, minutes.TargetFields)
		if err != nil {
			return err
		}
		return links.Find(ctx, b, places)
	})
}

// setsByTime tells which sets have spans of a time, as the sum of their digests.
type setsByTime struct{ firsts, lasts []timedSum }

// timedSum is the sum of the digests of the sets whose first or last start is up to a time.
type timedSum struct{ time, sum uint64 }

func (c *minuteCount) setsByTime() *setsByTime {
	s := &setsByTime{[]timedSum{{}}, []timedSum{{}}}
	for _, set := range c.scan.allSets {
		if !c.plan.sources[set.source].failed {
			d := set.digest()
			s.firsts, s.lasts = append(s.firsts, timedSum{set.starts.from, d}), append(s.lasts, timedSum{set.starts.to, d})
		}
	}
	for _, list := range [][]timedSum{s.firsts, s.lasts} {
		slices.SortFunc(list[1:], func(a, b timedSum) int { return cmp.Compare(a.time, b.time) })
		for i := 1; i < len(list); i++ {
			list[i].sum += list[i-1].sum
		}
	}
	return s
}

// digest stands for the sets with starts from one time to another: those that begin up to its end, without
// those that are over before it.
func (s *setsByTime) digest(from, to uint64) uint64 {
	begun := sort.Search(len(s.firsts)-1, func(i int) bool { return s.firsts[i+1].time > to })
	over := sort.Search(len(s.lasts)-1, func(i int) bool { return s.lasts[i+1].time >= from })
	return s.firsts[begun].sum - s.lasts[over].sum
}
