package thin

import (
	"context"

	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
)

// LostEdges implements retention.Judge.
//
// An edge can depend on other traces, through links and messages, so the removed traces alone do not say what
// is lost. LostEdges subtracts the two service graphs instead. Each is a sum of terms, and it computes only
// the terms that the other graph does not have.
func (j *Judge) LostEdges(ctx context.Context, before, after *manifest.State) (rollups.Packed, error) {
	sum := func(state *manifest.State, wanted func(cache.Digest) bool) (edges rollups.Packed, err error) {
		err = j.run(ctx, state, func(ctx context.Context, s *view.Set) (err error) {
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
