package thin

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
)

// LostEdges implements retention.Judge.
//
// An edge can depend on other traces, through links and messages, so the removed traces alone do not say what
// is lost. The edges of links are computed apart from the others (links.go). If that is not possible, LostEdges
// compares the service graphs of all blocks, and the result holds only until the next thinning.
func (j *Judge) LostEdges(ctx context.Context, before, after *manifest.State) (loss retention.Loss, err error) {
	if j.linked && !j.cutsTraces {
		if j.links, err = j.readLinks(ctx, before); err != nil && !errors.Is(err, errTooManyLinks) && !errors.Is(err, errLinkedCopies) {
			return loss, err
		}
	}
	if loss.Exclusive = j.cutsTraces || j.linked && j.links == nil; !j.linked || j.links != nil {
		before, after = j.affected(before, after), j.affected(after, before)
	}
	if loss.Edges, err = j.subtractGraphs(ctx, before, after, j.links == nil); err != nil || j.links == nil {
		return loss, err
	}
	j.withoutLinks = loss.Edges
	return j.lossWithLinks(), nil
}

// Rebase implements retention.Judge.
func (j *Judge) Rebase(ctx context.Context, now *manifest.State) (loss retention.Loss, err error) {
	// Spans that have arrived since Select are late, and no part of the removed traces.
	known := *now
	known.Blocks = slices.DeleteFunc(slices.Clone(now.Blocks), func(e *manifest.Entry) bool { return e.Level == 0 && e.Committed > j.newest })
	ok, err := j.rebase(ctx, j.links, &known)
	if err == nil && !ok {
		j.links = nil // its memory is needed
		j.links, err = j.readLinks(ctx, &known)
	}
	if err != nil {
		return loss, err
	}
	return j.lossWithLinks(), nil
}

func (j *Judge) lossWithLinks() retention.Loss {
	t := rollups.NewTable(rollups.Finest)
	t.Add(j.withoutLinks)
	t.Add(j.links.Lost(j.links.gone))
	return retention.Loss{Edges: t.Pack(), Needs: j.links.blocks()}
}

// subtractGraphs returns the edges that one manifest has and another lacks. Each service graph is a sum of terms,
// and it computes only the terms that the other graph does not have. Of the split traces, both graphs count only
// those that Select has judged, because the others are the same in both.
func (j *Judge) subtractGraphs(ctx context.Context, before, after *manifest.State, withLinks bool) (rollups.Packed, error) {
	sum := func(state *manifest.State, wanted func(cache.Digest) bool) (edges rollups.Packed, err error) {
		err = j.run(ctx, state, func(ctx context.Context, s *view.Set) (err error) {
			if err := s.Split.Focus(ctx, j.focus, nil); err != nil {
				return err
			}
			s.Split.SuspectAll() // links lead to traces outside the focus
			edges, err = rollup.SumEdges(ctx, s, withLinks, wanted)
			return err
		})
		return edges, err
	}
	inBefore, inAfter := map[cache.Digest]bool{}, map[cache.Digest]bool{}
	if _, err := sum(before, func(term cache.Digest) bool { inBefore[term] = true; return false }); err != nil {
		return nil, err
	}
	gained, err := sum(after, func(term cache.Digest) bool { inAfter[term] = true; return !inBefore[term] })
	if err != nil {
		return nil, err
	}
	lost, err := sum(before, func(term cache.Digest) bool { return !inAfter[term] })
	if err != nil {
		return nil, err
	}
	t := rollups.NewTable(rollups.Finest)
	t.Add(lost)
	t.Subtract(gained)
	return t.Pack(), nil
}

// affected reduces a manifest to the blocks that another one lacks, and those that share a judged trace.
// Apart from span links, no other block has a part in the difference of the two service graphs.
func (j *Judge) affected(s, other *manifest.State) *manifest.State {
	out := *s
	out.Blocks = slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return other.Block(e.ID) != nil && !j.focus.Shares(e.ID) })
	return &out
}

// nearLinks reports whether a block has span links that may lead to, or compete with, the spans of some blocks.
func (s *selector) nearLinks(ctx context.Context, blocks []*manifest.Entry) (bool, error) {
	const reach = uint64(2 * (rollups.LinkBefore + rollups.ClaimAfter))
	var extents []snapshot.Extent
	for i := range s.set.Sources {
		if src := &s.set.Sources[i]; slices.Contains(blocks, src.Entry) {
			from, to := src.Bounds.MinStart, src.Bounds.MaxStart
			extents = append(extents, snapshot.Extent{From: from - min(from, reach), To: max(to, to+reach)})
		}
	}
	for i := range s.set.Sources {
		src := &s.set.Sources[i]
		if !slices.ContainsFunc(extents, snapshot.StartsOf(&src.Bounds).Overlaps) {
			continue
		}
		if links, err := s.linksIn(ctx, int32(i)); err != nil || links > 0 || src.Failed {
			return true, err
		}
	}
	return false, nil
}

// linksIn returns the number of span links in the block of a source.
func (s *selector) linksIn(ctx context.Context, source int32) (links int, err error) {
	id := s.set.Sources[source].Entry.ID
	if links, known := s.Links[id]; known {
		return links, nil
	}
	err = s.set.ReadOne(ctx, source, func(ctx context.Context, p storage.Source) error {
		targets, _, err := linksOf(ctx, p.(*block.Part).Block())
		links = len(targets)
		return err
	})
	if err == nil && !s.set.Sources[source].Failed && s.Links != nil {
		s.Links[id] = links
	}
	return links, err
}

// limitByLinks leaves the last blocks of the job to the next thinning, if the links of all would not fit into some
// bytes. The first block always stays.
func (s *selector) limitByLinks(ctx context.Context, bytes int64) error {
	for n, e := range s.Blocks {
		links, err := s.linksIn(ctx, s.set.Add(e, e.Normal.Traces == 0))
		if bytes -= int64(links) * bytesPerLink; err != nil || bytes < 0 {
			s.Blocks = s.Blocks[:max(n, 1)]
			return err
		}
	}
	return nil
}
