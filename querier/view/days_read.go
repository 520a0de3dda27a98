package view

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// DayStep is what explain calls adding the summary of a day.
const DayStep = "count from the summary of a day"

// daysAtOnce is how many summaries a query reads at a time. Each stands for many blocks, and may take as much memory.
const daysAtOnce = 4

// ReadDays calls add for the days of a list that this shard counts in the pass, several at a time. If add returns
// false it must have added nothing. ReadDays returns the sources of the pass that were counted.
func (s *Set) ReadDays(ctx context.Context, list []*Day, add func(context.Context, *Day) (ok bool, err error)) (counted []int32, err error) {
	if err := s.compareAround(ctx, list); err != nil {
		return nil, err
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	g, reading := errgroup.WithContext(reading)
	g.SetLimit(min(daysAtOnce, s.Concurrency))
	added := make([]bool, len(list))
	for k, d := range slices.Backward(list) {
		if d.hasFailed() || d.HasMergedSpans() || !s.Owns(d.inRange[0]) {
			continue
		}
		g.Go(func() error {
			ctx, done := memory.Step(reading)
			defer done()
			return s.Step(ctx, DayStep, d.First.Time().UTC().Format(time.DateOnly), func(ctx context.Context, step *traceql.PlanStep) (err error) {
				for _, i := range d.Blocks {
					step.Spans += int64(s.Sources[i].Bounds.Spans)
				}
				added[k], err = add(ctx, d)
				return err
			})
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for k, d := range list {
		if !added[k] {
			continue
		}
		counted = append(counted, d.inRange...)
		for _, i := range d.inputs {
			s.RelyOn(i)
		}
	}
	return counted, s.CheckReadLimit(0, 0)
}

// compareAround finds the copies that the other sources of the pass have of the spans of some days.
func (s *Set) compareAround(ctx context.Context, list []*Day) error {
	if s.unit != Spans {
		return nil
	}
	inDays := storage.NewBitmap(len(s.Sources))
	for _, d := range list {
		for _, i := range d.Blocks {
			inDays.Set(int(i))
		}
	}
	around := slices.DeleteFunc(s.Working(s.InPass()), func(i int32) bool {
		starts := snapshot.StartsOf(&s.Sources[i].Bounds)
		return inDays.Has(int(i)) || s.InManifest(i) && !slices.ContainsFunc(list, func(d *Day) bool { return d.Starts.Overlaps(starts) })
	})
	for round := range s.Rounds(ctx, around) {
		if err := s.findCopies(ctx, round); err != nil {
			return err
		}
	}
	return nil
}
