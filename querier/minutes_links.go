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
)

// linking is a set whose links are followed. What they lead to depends on the sets within their reach.
type linking struct {
	piece
	of    *spanSet
	links minutes.Links
}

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
	return inWaves(ctx, c, "calls that links tell of", unknown, func(wave []*linking) error { return c.followLinks(ctx, wave) })
}

// followLinks makes the pieces of some sets, and adds them.
func (c *minuteCount) followLinks(ctx context.Context, wave []*linking) error {
	ctx, done := memory.Step(ctx)
	defer done()
	failed, tooLarge := c.plan.failures, c.plan.tooLargeTraces
	wave, err := c.gatherLinks(ctx, wave)
	if err != nil || len(wave) == 0 {
		return err
	}
	var all minutes.Links
	tables := make([]*minutes.Table, len(wave))
	for k, l := range wave {
		tables[k] = minutes.NewTable(c.fine.View)
		from, err := c.copiedLinks(ctx, l)
		if err != nil {
			return err
		}
		err = c.scan.readSet(ctx, l.of, func(ctx context.Context, s storage.Source) error {
			if len(from) == 0 {
				all.Take(&l.links, nil, tables[k])
				return nil
			}
			copied, err := c.copiedRows(ctx, l.of, s, from)
			all.Take(&l.links, copied, tables[k])
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := c.findLinked(ctx, &all); err != nil {
		return err
	}
	all.Count()
	for k, l := range wave {
		if err := c.add(ctx, c.finish(l.piece, l.of.starts, tables[k], failed == c.plan.failures && tooLarge == c.plan.tooLargeTraces)); err != nil {
			return err
		}
	}
	return nil
}

// gatherLinks reads the links of sets, and returns those that have some. Their memory is charged to ctx.
func (c *minuteCount) gatherLinks(ctx context.Context, wave []*linking) ([]*linking, error) {
	sources := make([]int32, len(wave))
	for k, l := range wave {
		sources[k] = l.of.source
	}
	held := memory.Of(ctx)
	err := c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
		l := wave[k]
		err := c.eachBatch(memory.With(ctx, held), "read links", l.of, s, minutes.LinkFields, &l.links, func(ctx context.Context, n int, b storage.Batch) error {
			rows, err := c.keptRows(ctx, b)
			if err != nil {
				return err
			}
			return l.links.Gather(ctx, n, b, rows)
		})
		if err == nil && l.links.Bytes() == 0 {
			c.keepCounted(piece{set: l.of.Key, kind: noLinksPiece}, nil)
		}
		return err
	})
	return slices.DeleteFunc(slices.Clone(wave), func(l *linking) bool { return l.links.Bytes() == 0 }), err
}

// findLinked looks for the spans that links lead to, in all sources within their reach.
func (c *minuteCount) findLinked(ctx context.Context, links *minutes.Links) error {
	var reach extent
	reach.from, reach.to = links.Reach()
	starts := map[int32]extent{} // by their sets, not their bounds: what is live has grown since those
	for _, set := range c.scan.allSets {
		if !c.plan.sources[set.source].failed && set.starts.overlaps(reach) {
			if known, ok := starts[set.source]; ok {
				starts[set.source] = known.with(set.starts)
			} else {
				starts[set.source] = set.starts
			}
		}
	}
	sources := slices.Sorted(maps.Keys(starts))
	defer c.plan.forgetTraces(ctx, sources...)
	return c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
		of := starts[sources[k]]
		ids := slices.DeleteFunc(links.Traces(of.from, of.to), func(id trace.ID) bool { return c.plan.excludes(&id) })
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
		return c.eachPlace(ctx, sources[k], s, ordinals, minutes.TargetFields, func(ctx context.Context, b storage.Batch, places []uint32) error {
			return links.Find(ctx, b, places)
		})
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
