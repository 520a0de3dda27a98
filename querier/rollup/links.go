package rollup

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// The targets of span links are looked up in the sources within reach: first in live spans, then
// in each block once for the links of all parts.
//
// While live spans are within reach of a block, its correction changes with every push. Its links
// are therefore cached together with their targets inside the block, which are most of them. Other
// blocks are not searched for their own links first. Merges divide the traces of an hour among
// several blocks and links lie in nearly every page, so all pages would be read twice.

// linking is a part whose links are followed.
type linking struct {
	correction
	view  view.View // of the part
	links *rollups.Links
}

// cachedLinks has the links of blocks near live spans, and an empty entry for parts without links.
var cachedLinks = cache.Kind[*rollups.Links]{Name: "links", Size: (*rollups.Links).Bytes}

func (q *query) linksKey(v view.View) cache.Key {
	return q.key(&q.fine, v.WithShard(cache.With(cache.DigestOf(v.Part.Key), q.set.PartDigest(v.Part))))
}

// corrects reports whether the corrections of a part are added now, by this shard.
func (q *query) corrects(p *snapshot.Part) bool {
	if q.share != nil {
		return q.share.Has(p.Source)
	}
	return q.set.CorrectsLinksOf(p.Source)
}

// startLinks starts to add the calls that only links show, as far as they are cached or stored. The caller must call
// wait, which returns the parts for addLinks.
func (q *query) startLinks(ctx context.Context) (wait func() ([]*linking, error)) {
	var list []*linking
	var reach *partsByTime
	for _, p := range q.parts {
		if !q.set.HasSpansIn(p, q.within) || !q.corrects(p) {
			continue
		}
		v := q.set.ViewOf(p)
		links, _ := cachedLinks.Get(q.cache, q.linksKey(v))
		if links != nil && links.Bytes() == 0 {
			continue
		}
		if reach == nil {
			reach = q.partsByTime()
		}
		list = append(list, &linking{q.correctionOf(corrections.Links, p, reach.digest(reachOf(p)), p.Starts), v, links})
	}
	of := func(l *linking) correction { return l.correction }
	list, err := addCached(ctx, q, list, of)
	if err != nil {
		return func() ([]*linking, error) { return nil, err }
	}
	return startStored(ctx, q, list, of)
}

// addLinks follows the links of some parts.
func (q *query) addLinks(ctx context.Context, list []*linking) error {
	for _, l := range list {
		q.requestAhead([]int32{l.part.Source}, q.allFields())
	}
	return view.InRounds(ctx, q.set, "calls that links tell of", list, func(l *linking) int32 { return l.part.Source }, func(round []*linking) error {
		return q.followLinks(ctx, round)
	})
}

// followLinks computes and adds the corrections of some parts.
func (q *query) followLinks(ctx context.Context, round []*linking) error {
	ctx, done := memory.Step(ctx)
	defer done()
	complete := q.set.Watch()
	if err := q.readLinks(ctx, round); err != nil {
		return err
	}
	if q.notes == nil { // the compactor also stores that there are none
		round = slices.DeleteFunc(slices.Clone(round), func(l *linking) bool { return l.links.Bytes() == 0 })
	}
	var all rollups.Links
	tables := make([]*rollups.Table, len(round))
	for k, l := range round {
		tables[k] = rollups.NewTable(q.fine.View)
		if err := q.takeCounted(ctx, &all, l, tables[k]); err != nil {
			return err
		}
	}
	all.Sort()
	assembled, err := q.findTargetsWithCopies(ctx, &all)
	if err != nil {
		return err
	}
	if err := q.findClaims(ctx, &all, round); err != nil {
		return err
	}
	for _, l := range round {
		l.links = nil // its memory is released with the round
	}
	isSplit := func(id *trace.ID) bool { return q.set.Split.MayBeSplit(traceindex.Hash(id)) }
	all.Count(isSplit)
	if err := q.findTargets(ctx, &all, true, assembled); err != nil {
		return err
	}
	all.Count(isSplit)
	if err := q.findTargets(ctx, &all, false, assembled); err != nil {
		return err
	}
	all.Count(nil)
	for k, l := range round {
		if err := q.addCorrection(ctx, l.correction, tables[k], complete()); err != nil {
			return err
		}
	}
	return nil
}

// takeCounted adds the links of a part to others, without those of duplicates. The links of a merged span take the place
// of those of its copies, in the first part whose copy is among the rollups.LinkingRows.
func (q *query) takeCounted(ctx context.Context, to *rollups.Links, l *linking, into *rollups.Table) error {
	elsewhere, differing, err := q.set.CountedElsewhere(ctx, l.part, l.links.Linking())
	if err != nil {
		return err
	}
	to.Take(l.links, elsewhere, into)
	return q.set.EachMergedIn(ctx, l.part, differing, rollups.LinkingRows, func(ctx context.Context, b storage.Batch) error {
		var links rollups.Links
		err := links.Gather(ctx, 0, b, storage.FullBitmap(b.Rows()))
		to.Take(&links, nil, into)
		return err
	})
}

// findTargetsWithCopies looks for the targets of links in the traces that have differing copies, and returns these traces.
func (q *query) findTargetsWithCopies(ctx context.Context, links *rollups.Links) (ids []trace.ID, err error) {
	if links.Bytes() == 0 {
		return nil, nil
	}
	sources, _, err := q.withinReach(ctx, links, func(*snapshot.Part) bool { return true })
	if err == nil {
		ids, err = q.set.TracesWithCopiesIn(ctx, links.Traces(0, math.MaxUint64), sources)
	}
	if err != nil {
		return nil, err
	}
	for k := range ids {
		links.Forget(&ids[k]) // readLinks may have found a copy
	}
	return ids, q.set.EachAssembled(ctx, ids, sources, func(ctx context.Context, b storage.Batch) error {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return err
		}
		places := make([]uint32, len(t.IDs))
		for at := range places {
			places[at] = uint32(at)
		}
		return links.Find(ctx, b, places)
	})
}

// findClaims shows the create and receive spans of a round the links of all parts around them. It holds the
// links of one other part at a time.
func (q *query) findClaims(ctx context.Context, all *rollups.Links, round []*linking) error {
	from, to, needed := all.ClaimReach()
	if !needed {
		return nil
	}
	all.Claim(all)
	known := map[*snapshot.Part]bool{}
	for _, l := range round {
		known[l.part] = l.view.Shard().All()
	}
	for _, p := range q.parts {
		if known[p] || q.set.Sources[p.Source].Failed || !p.Starts.Overlaps(snapshot.Extent{From: from, To: to}) {
			continue
		}
		other := &linking{part: p, view: q.set.ViewOf(p).OfAllShards()}
		other.links, _ = cachedLinks.Get(q.cache, q.linksKey(other.view))
		step, done := memory.Step(ctx)
		err := q.readLinks(step, []*linking{other})
		if err == nil {
			var counted rollups.Links
			err = q.takeCounted(step, &counted, other, nil)
			all.Claim(&counted)
		}
		if done(); err != nil {
			return err
		}
	}
	return nil
}

// readLinks reads the links of the parts for which they were not cached. It charges them to ctx.
func (q *query) readLinks(ctx context.Context, round []*linking) error {
	var unknown []*linking
	var views []view.View
	held := memory.Of(ctx)
	for _, l := range round {
		if l.links == nil {
			l.links, unknown, views = new(rollups.Links), append(unknown, l), append(views, l.view)
		} else if err := held.Charge(l.links.Bytes()); err != nil { // they are copied
			return err
		}
	}
	return q.set.ReadViews(ctx, views, func(ctx context.Context, k int) error {
		l := unknown[k]
		if err := q.each(memory.With(ctx, held), views[k], "read links", q.prefetched(rollups.LinkFields, rollups.AllLinkFields(q.set.Derived)), l.links, l.links.Gather); err != nil {
			return err
		}
		if l.links.Bytes() > 0 {
			if l.part.Live() || !q.reachesLive(l.part) {
				return nil
			}
			l.links.Sort()
			if err := q.findIn(ctx, l.links, views[k], l.part.Starts, false, nil); err != nil {
				return err
			}
		}
		if l.links.Bytes() <= q.maxSize {
			cachedLinks.Put(q.cache, q.linksKey(l.view), l.links)
		}
		return nil
	})
}

// reachOf returns when the spans start on which the links of a part may depend.
func reachOf(p *snapshot.Part) snapshot.Extent { return reachFrom(p.Starts) }

func reachFrom(starts snapshot.Extent) (reach snapshot.Extent) {
	reach.From, reach.To = rollups.LinkReach(starts.From, starts.To)
	return reach
}

// leadEdges lets a request for edges hand over its blocks. Their shards cannot follow links into live spans.
func leadEdges(ctx context.Context, s *view.Set, req *rollups.Request) {
	s.BeforeHandover(func(h *plan.Handover, sources []int32) error {
		if req.ScansSpans() || s.Split.Scoped(ctx) { // corrections need whole blocks, and their split traces
			return snapshot.ErrCannotLead
		}
		return s.TakeLinks(h, sources, reachFrom, plan.EdgesCost.Span)
	})
}

// reachesLive reports whether the links of a part may lead to live spans.
func (q *query) reachesLive(p *snapshot.Part) bool {
	reach := reachOf(p)
	return slices.ContainsFunc(q.parts, func(o *snapshot.Part) bool { return o.Live() && o.Starts.Overlaps(reach) })
}

// findTargets looks for the targets of links, either in all live sources within reach or in all blocks. It skips some
// ascending traces.
func (q *query) findTargets(ctx context.Context, links *rollups.Links, live bool, skipped []trace.ID) error {
	if links.Bytes() == 0 {
		return nil
	}
	sources, starts, err := q.withinReach(ctx, links, func(p *snapshot.Part) bool { return p.Live() == live })
	if err != nil {
		return err
	}
	return q.set.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		return q.findIn(ctx, links, q.set.View(sources[k]), starts[sources[k]], live, skipped)
	})
}

// withinReach returns the sources of the wanted parts that may have targets of links, and when those parts' spans start.
func (q *query) withinReach(ctx context.Context, links *rollups.Links, wanted func(*snapshot.Part) bool) (sources []int32, starts map[int32]snapshot.Extent, err error) {
	var reach snapshot.Extent
	reach.From, reach.To = links.Reach()
	starts = map[int32]snapshot.Extent{} // from the parts, because a live source has grown since its bounds were taken
	for _, p := range q.parts {
		if wanted(p) && !q.set.Sources[p.Source].Failed && p.Starts.Overlaps(reach) {
			known, ok := starts[p.Source]
			if starts[p.Source] = p.Starts; ok {
				starts[p.Source] = known.With(p.Starts)
			}
		}
	}
	sources, err = q.set.KeepWithSpansIn(ctx, slices.Sorted(maps.Keys(starts)), storage.TimeRange{Start: reach.From, End: reach.To + 1}, snapshot.Encloses)
	return sources, starts, err
}

// findIn is findTargets for a source whose spans start within an extent.
func (q *query) findIn(ctx context.Context, links *rollups.Links, v view.View, starts snapshot.Extent, live bool, skipped []trace.ID) error {
	ordinals, err := v.Ordinals(ctx, slices.DeleteFunc(links.Traces(starts.From, starts.To), func(id trace.ID) bool {
		_, found := slices.BinarySearchFunc(skipped, id, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
		return found
	}))
	if err != nil || len(ordinals) == 0 {
		return err
	}
	usual := rollups.BlockTargetFields
	if live {
		usual = rollups.TargetFields
	}
	return v.EachExcerpt(ctx, ordinals, q.prefetched(usual(q.set.Derived), rollups.AllLinkFields(q.set.Derived)), links.Find)
}

// partsByTime gives the sum of the digests of the parts that have spans in any extent.
type partsByTime struct{ firsts, lasts []timedSum }

// timedSum is the sum of the digests of the parts whose first or last start is at or before a time.
type timedSum struct{ time, sum uint64 }

func (q *query) partsByTime() *partsByTime {
	s := &partsByTime{[]timedSum{{}}, []timedSum{{}}}
	for _, p := range q.parts {
		if !q.set.Sources[p.Source].Failed {
			d := q.set.PartDigest(p)
			s.firsts, s.lasts = append(s.firsts, timedSum{p.Starts.From, d}), append(s.lasts, timedSum{p.Starts.To, d})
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

// digest identifies the parts that overlap an extent: those that begin before its end, less those
// that end before its beginning.
func (s *partsByTime) digest(e snapshot.Extent) uint64 {
	begun := sort.Search(len(s.firsts)-1, func(i int) bool { return s.firsts[i+1].time > e.To })
	over := sort.Search(len(s.lasts)-1, func(i int) bool { return s.lasts[i+1].time >= e.From })
	return s.firsts[begun].sum - s.lasts[over].sum
}
