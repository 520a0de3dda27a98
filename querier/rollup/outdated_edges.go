package rollup

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// addOutdatedEdges corrects the traces with outdated rows that lie in one block, as addSplitEdges does for the others.
// The compactor stores no such corrections, because it rewrites those blocks.
func (q *query) addOutdatedEdges(ctx context.Context) error {
	s := q.set
	var sources []int32
	for _, p := range slices.Backward(q.parts) { // the newest are checked first
		if q.notes == nil && s.MayBeOutdated(p.Source) && s.HasSpansIn(p, q.within) && q.corrects(p) {
			sources = append(sources, p.Source)
		}
	}
	if found, err := s.AnyOutdated(ctx, sources); !found || err != nil {
		return err
	}
	if s.ByBlock() {
		return plan.ErrDifferingCopies
	}
	sources = slices.DeleteFunc(sources, func(i int32) bool { return s.Outdated(i) == nil })
	return view.InRounds(ctx, s, "calls in blocks of 0.6.0 or earlier", sources, func(i int32) int32 { return i }, func(round []int32) (err error) {
		for k := 0; k < len(round) && err == nil; k++ {
			err = q.correctOutdated(ctx, s.PartsOf(round[k])[0])
		}
		return err
	})
}

func (q *query) correctOutdated(ctx context.Context, p *snapshot.Part) error {
	s, complete := q.set, q.set.Watch()
	found, err := s.FindTracesWithCopies(ctx, []int32{p.Source}, nil)
	if err == nil {
		err = s.Split.Locate(ctx, found[0])
	}
	if err != nil {
		return err
	}
	traces, digest := slices.DeleteFunc(found[0], func(t split.Trace) bool { return len(t.Fragments()) > 1 }), uint64(0)
	for k := range traces {
		digest += traceindex.Digest(traceindex.Hash(&traces[k].ID))
	}
	c := q.correctionOf(corrections.Split, p, digest*(s.PartDigest(p)|1), p.Starts)
	unknown, err := addCached(ctx, q, []correction{c}, func(c correction) correction { return c })
	if err != nil || len(unknown) == 0 {
		return err
	}
	sum := &splitEdges{ownerOf: func(*trace.ID) (int, bool) { return 0, true }, view: q.fine.View, tables: []*rollups.Table{rollups.NewTable(q.fine.View)}}
	if err := q.join(ctx, sum, traces, (*rollups.Table).Add, (*rollups.Table).Subtract); err != nil {
		return err
	}
	return q.addCorrection(ctx, c, sum.tables[0], complete())
}
