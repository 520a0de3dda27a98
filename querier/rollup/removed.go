package rollup

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// addRemoved adds the rollups of the spans that retention rules have removed.
func (q *query) addRemoved(ctx context.Context) error {
	var leftOut atomic.Bool
	err := q.set.ReadRemoved(ctx, q.set.OwnRemovedIn(q.within), func(ctx context.Context, r view.Removed) (exact bool, err error) {
		in := inputs{r.Digest(), r.Starts}
		if p, ok := q.find(in); ok {
			return true, q.add(ctx, p)
		}
		resolution, offset := q.resolutionFor(in)
		series, exact, err := r.Rollup(ctx, q.req.Subject, resolution.View)
		if err != nil {
			return false, err
		}
		unknown := q.ofUnknownEnvironment(series, resolution.View)
		if unknown.HasMinute(func(m rollups.Minute) bool { return m+offset >= q.req.From && m+offset < q.req.To }) {
			leftOut.Store(true)
		}
		return exact, q.add(ctx, q.reduce(in, series, exact && len(unknown) == 0))
	})
	if leftOut.Load() {
		q.set.NameMissing(storage.FailedSource{Name: "spans that retention rules have removed", Kind: storage.FailureOther,
			Reason: "their rollups do not show the environment, so they were left out: ask for all environments, or for a later time range"})
	}
	return err
}

// ofUnknownEnvironment returns those of some counts that the request leaves out, although they may belong to the
// environment that it asks for.
func (q *query) ofUnknownEnvironment(series rollups.Packed, in rollups.View) rollups.Packed {
	if !in.OneEnvironment || in.Environment == derived.UnknownEnvironment {
		return nil
	}
	in.Environment = derived.UnknownEnvironment
	return rollups.Reduce(in, series)
}

// SumEdges adds up some of the terms that make all edges of the set, in the view rollups.Finest: the edges
// within each part, and the corrections. It calls wanted for each term. Terms with the same digest have the
// same value, in any snapshot. Unless withLinks is set, it leaves out the calls that only span links show.
func SumEdges(ctx context.Context, s *view.Set, withLinks bool, wanted func(term cache.Digest) bool) (rollups.Packed, error) {
	parts, err := s.AllParts(ctx)
	if err != nil {
		return nil, err
	}
	var sources []int32
	for _, p := range parts {
		if wanted(cache.DigestOf(p.Key)) {
			sources = append(sources, p.Source)
		}
	}
	q := newQuery(s, &rollups.Request{Subject: rollups.Edges, To: math.MaxUint32, Step: 1, By: rollups.Finest.By, Percentiles: true, HTTPErrors: true, Weighted: true})
	q.wanted = wanted
	j := q.job(sources)
	j.BeforePass, j.Unit, j.AfterPass = func() { q.total = rollups.NewTable(rollups.Finest) }, view.Fragments, q.correct
	if !withLinks {
		q.parts, j.AfterPass = parts, q.addSplitEdges
	}
	if err := j.Run(ctx); err != nil {
		return nil, err
	}
	return q.total.Pack(), nil
}
