package thin

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
)

// LostEdges implements retention.Judge.
//
// An edge can depend on other traces, through links and messages, so the removed traces alone do not say what
// is lost. LostEdges subtracts the two service graphs instead. Each is a sum of terms, and it computes only
// the terms that the other graph does not have. Of the split traces, both graphs count only those that Select
// has judged, because the others are the same in both.
func (j *Judge) LostEdges(ctx context.Context, before, after *manifest.State) (rollups.Packed, error) {
	if !j.linked {
		before, after = j.affected(before, after), j.affected(after, before)
	}
	sum := func(state *manifest.State, wanted func(cache.Digest) bool) (edges rollups.Packed, err error) {
		err = j.run(ctx, state, func(ctx context.Context, s *view.Set) (err error) {
			if err := s.Split.Focus(ctx, j.focus, nil); err != nil {
				return err
			}
			s.Split.SuspectAll() // links lead to traces outside the focus
			edges, err = rollup.SumEdges(ctx, s, wanted)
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
// Without span links, no other block has a part in the difference of the two service graphs.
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
		linked, known := s.HasLinks[src.Entry.ID]
		if !known {
			err := s.set.ReadOne(ctx, int32(i), func(ctx context.Context, p storage.Source) (err error) {
				linked, err = hasLinks(ctx, p.(*block.Part).Block())
				return err
			})
			if err != nil || src.Failed {
				return true, err
			}
			if s.HasLinks != nil {
				s.HasLinks[src.Entry.ID] = linked
			}
		}
		if linked {
			return true, nil
		}
	}
	return false, nil
}

func hasLinks(ctx context.Context, b *block.Block) (bool, error) {
	raw, err := b.Sections(ctx, 1<<block.SectionLinked)
	if err != nil {
		return false, b.IndexError(err)
	}
	links, _ := binary.Uvarint(raw[block.SectionLinked]) // the section starts with their number
	return links > 0, nil
}
