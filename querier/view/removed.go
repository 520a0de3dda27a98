package view

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
)

// Retention rules leave two records of the spans that they remove: their rollups, in blocks without rows,
// and the weights of the traces that are kept. A query uses one or the other, never both. Rollups give an
// exact answer, and weights an estimate.

// Removed is the rollups of some spans that retention rules have removed. It is not a source.
type Removed struct {
	set         *Set
	entry       *manifest.Entry
	outOfWindow bool
	Starts      snapshot.Extent
}

// RemovedIn returns the rollups of removed spans that may start in a time range.
func (s *Set) RemovedIn(t storage.TimeRange) (out []Removed) {
	for _, e := range s.EntriesIn(t) {
		if !e.RollupsOnly() {
			continue
		}
		for k, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
			if starts := (snapshot.Extent{From: p.MinStart, To: p.MaxStart}); p.MaxEnd > 0 && starts.In(t) {
				out = append(out, Removed{s, e, k == 1, starts})
			}
		}
	}
	return out
}

// PlanRemoved asks the planner whether a query counts the removed spans of a time range from their rollups. If
// it does not, and retention rules have removed some, the answer says that it is an estimate.
func (s *Set) PlanRemoved(q plan.Counts, t storage.TimeRange) (fromRollups bool) {
	if plan.CountsThinned(q, s.reader != nil) {
		return true
	}
	weighted := func(e *manifest.Entry) bool {
		in := func(p *manifest.Part) bool {
			return p.Traces > 0 && snapshot.Extent{From: p.MinStart, To: p.MaxStart}.In(t)
		}
		return e.Share() < block.WholeShare && (in(&e.Normal) || in(&e.OutOfWindow))
	}
	if len(s.RemovedIn(t)) > 0 || slices.ContainsFunc(s.EntriesIn(t), weighted) {
		s.Completeness.Estimated = true
	}
	return false
}

// Weight returns the number of traces that each trace of the view stands for.
func (v View) Weight() uint32 {
	if e := v.source().Entry; e != nil {
		return e.Weight()
	}
	return 1
}

// WeightOf is View.Weight for a located trace. The weights of its fragments differ only while it is being
// thinned.
func (s *Set) WeightOf(t *split.Trace) (weight uint32) {
	for _, f := range t.Fragments() {
		weight = max(weight, s.View(f.Source).Weight())
	}
	return weight
}

// Digest identifies what the query sees of the rollups.
func (r Removed) Digest() cache.Digest {
	d := cache.With(cache.With(cache.With(r.set.Digest(), "removed"), r.entry.ID), r.outOfWindow)
	for t := range deletion.PendingInRollups(r.manifest().Tombstones, r.entry) {
		d = cache.With(cache.With(d, t.ID), t.Seq)
	}
	return d
}

func (r Removed) manifest() *snapshot.Manifest { return &r.set.Manifests[r.set.ManifestOf(r.entry)] }

// Rollup returns counts from which a view can be derived. If exact is false, the totals are right, but the
// view needs span names, operations, weights, stages or peers that the counts lack. Missing environments are
// derived.UnknownEnvironment instead, and converted counts have derived.InexactFacts.
func (r Removed) Rollup(ctx context.Context, subject rollups.Subject, v rollups.View) (series rollups.Packed, exact bool, err error) {
	s := r.set
	b, err := s.Blocks.Open(r.manifest().Tenant, r.entry)
	if err != nil {
		return nil, false, err
	}
	edit, err := deletion.RollupEdit(r.manifest().Tombstones, r.entry, s.Derived)
	if err != nil {
		return nil, false, err
	}
	if edit != nil && v.Tier() == rollups.FineHours { // a deletion selects single minutes
		v.Step, v.Phase = 1, 0
	}
	part, _ := b.Part(r.outOfWindow)
	stored, exact, err := part.RemovedRollup(ctx, subject, v)
	stored.Series = stored.Series.Edited(stored.Info, subject, edit)
	stored.Series = stored.WithKnownEnvironments(s.Derived, &v)
	switch {
	case err != nil:
		return nil, false, err
	case s.reader != nil && subject == rollups.Edges:
		return stored.Series.BetweenServices(), false, nil
	case !exact && s.reader == nil && subject == rollups.Operations && v.By&rollups.ByName != 0:
		return stored.Series.NamedByOperation(), false, nil
	}
	return stored.Series, exact && !stored.Folded, nil
}

// ReadRemoved calls add for each element of a list, several at a time. add reports whether its counts were
// exact. If it fails to read a block, the answer names the block.
func (s *Set) ReadRemoved(ctx context.Context, list []Removed, add func(context.Context, Removed) (exact bool, err error)) error {
	if len(list) == 0 {
		return nil
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(s.Concurrency)
	exact, errs := make([]bool, len(list)), make([]error, len(list))
	for k, r := range list {
		g.Go(func() error {
			ctx, done := memory.Step(reading)
			defer done()
			errs[k] = s.Step(ctx, "count removed spans", "block "+r.entry.ID.String(), func(ctx context.Context, _ *traceql.PlanStep) (err error) {
				exact[k], err = add(ctx, r)
				return err
			})
			return nil
		})
	}
	_ = g.Wait() // errs has the errors
	for k, err := range errs {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.As(err, new(*traceql.RequestError)) || memory.IsTentative(err):
			return err
		case err != nil:
			f := storage.Failure("block "+list[k].entry.ID.String(), err)
			f.Block = list[k].entry.ID
			s.NameMissing(f)
		case !exact[k]:
			s.Completeness.Estimated = true
		}
	}
	return s.CheckReadLimit(0, 0)
}
