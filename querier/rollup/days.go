package rollup

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/days"
	"github.com/clewtrace/clew/storage/rollups"
)

func (q *query) daySteps() days.Steps {
	step := min(q.req.Step, uint32(rollups.OfNanos(math.MaxUint64)))
	return days.Steps{From: q.within.Start, To: q.within.End, Length: uint64(step) * uint64(time.Minute)}
}

// findDays looks for the summaries that can stand for some of the sources.
func (q *query) findDays(ctx context.Context, sources []int32) (err error) {
	q.days, err = q.set.StoredDays(ctx, sources, view.DayQuery{Needs: Needs(q.req), Subject: q.req.Subject, View: q.req.View(), Steps: q.daySteps()})
	return err
}

// addDay is exec.Job.AddDay.
func (q *query) addDay(ctx context.Context, d *view.Day) (ok bool, err error) {
	choice := d.Choose(q.req.View(), q.daySteps())
	in := inputs{choice.Digest(), d.Starts}
	p, ok := q.find(in)
	if !ok {
		pieces, ok := choice.Read(ctx)
		if !ok {
			return false, nil
		}
		resolution, _ := q.resolutionFor(in)
		p = q.keep(in, rollups.Reduce(resolution.View, pieces...), true)
	}
	return true, q.add(ctx, p)
}

// storeDays makes the summaries that notes wants of the days of some blocks, the newest first.
func storeDays(ctx context.Context, s *view.Set, blocks []int32, notes corrections.Sink) error {
	for subject := range rollups.Subject(rollups.Subjects) {
		list, err := s.DaysOf(ctx, blocks, subject, func(d *view.Day) bool { return slices.Contains(blocks, d.Anchor) })
		if err != nil {
			return err
		}
		for _, d := range slices.Backward(list) {
			if !s.Wants(notes, s.PartsOf(d.Anchor)[0], d.Name) {
				continue
			}
			if err := storeDay(ctx, s, d, notes); err != nil || len(s.Completeness.Failed) > 0 {
				return err
			}
		}
	}
	return nil
}

// putTime limits storing a summary. That may outlast the run, whose last seconds went into encoding it.
const putTime = time.Minute

func storeDay(ctx context.Context, s *view.Set, d *view.Day, notes corrections.Sink) error {
	summary, err := summarize(ctx, s, d)
	if errors.Is(err, errNoTime) {
		s.NameMissing(storage.Failure("summaries of days", storage.ErrAskAgain))
		return nil
	}
	if err != nil || len(s.Completeness.Failed) > 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), putTime)
	defer cancel()
	return notes.Put(ctx, d.Name, summary)
}

var errNoTime = errors.New("the run is nearly over")

// summarize returns the summary of a day. One that would be too large does without operations, or else is empty. So is
// that of a day with differing copies.
func summarize(ctx context.Context, s *view.Set, d *view.Day) ([]byte, error) {
	if s.NearlyOver(ctx) {
		return nil, errNoTime
	}
	s.FreeMemory(ctx)
	if err := d.Begin(ctx); err != nil {
		return nil, err
	}
	all := rollups.Finest.By
	for _, by := range []rollups.Fields{all, all &^ days.Details} {
		if d.HasMergedSpans() {
			break
		}
		summary, err := (&daySum{set: s, day: d, by: by}).encode(ctx)
		if err != nil || summary != nil && len(summary) <= corrections.MaxDayBytes {
			return summary, err
		}
	}
	return days.Encode(d.Name.Digest, d.Subject, d.First, 0, nil), nil
}

// daySum adds up the rollups of a day's blocks.
type daySum struct {
	set *view.Set
	day *view.Day
	by  rollups.Fields // those that all blocks so far have counted exactly; 0 if one has no usable rollup

	terms       []rollups.Packed
	bytes, last int // of terms: now, and when they were last added up
}

const (
	// Encoding the counts of a day takes up to encodingFactor times their size.
	encodingFactor = 6
	// minTermBytes is the size from which terms are added up before the end.
	minTermBytes = 16 << 20
)

// encode returns nil if the day cannot be summarized with these fields, or within the memory.
func (sum *daySum) encode(ctx context.Context) ([]byte, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	for _, i := range sum.day.Blocks {
		if sum.set.NearlyOver(ctx) {
			return nil, errNoTime
		}
		err := sum.set.ReadOne(ctx, i, func(ctx context.Context, _ storage.Source) error {
			return sum.add(ctx, sum.set.ViewOf(sum.set.PartsOf(i)[0]))
		})
		if sum.bytes > 2*sum.last+minTermBytes {
			sum.reduce()
		}
		if err != nil || sum.by == 0 || sum.last > days.MaxSumBytes || !memory.Of(ctx).HasRoom(int64(2*sum.bytes)) {
			return nil, err
		}
		sum.set.FreeMemory(ctx)
	}
	sum.reduce()
	if sum.last > days.MaxSumBytes || !memory.Of(ctx).Try(encodingFactor*int64(sum.last)) {
		return nil, nil
	}
	return days.Encode(sum.day.Name.Digest, sum.day.Subject, sum.day.First, sum.by, sum.terms[0]), nil
}

func (sum *daySum) reduce() {
	sum.terms = []rollups.Packed{rollups.Reduce(days.ViewOf(sum.by), sum.terms...)}
	sum.bytes, sum.last = len(sum.terms[0]), len(sum.terms[0])
}

// optionalFields are those that a block may lack or have folded.
var optionalFields = [...]rollups.Fields{rollups.ByFacts, rollups.ByName, rollups.ByOperation, rollups.ByEnvironment, rollups.ByStage, rollups.ByNoParent}

// add adds the rollup of a block, as a query would. It gives up the fields that the block has not counted exactly.
func (sum *daySum) add(ctx context.Context, v view.View) error {
	ok, err := sum.serves(ctx, v, sum.by)
	required := sum.by &^ (days.Details | rollups.ByFormat5 | rollups.ByFacts)
	for k := 0; k < len(optionalFields) && !ok && err == nil; k++ {
		var has bool
		has, err = sum.serves(ctx, v, required|optionalFields[k])
		if !has {
			sum.by &^= optionalFields[k]
		}
	}
	if err != nil {
		return err
	}
	q := newQuery(sum.set, &rollups.Request{Subject: sum.day.Subject, To: math.MaxUint32 / 60 * 60, Step: 60, By: sum.by, Percentiles: true, HTTPErrors: true, Weighted: true})
	q.whole = q.stepped // a block within one hour must keep its minute
	c := &counts{q: q}
	ok = plan.Build(Needs(q.req), []plan.Source{{Rollups: v.Rollups()}}, sum.set.Rules).Days
	if ok {
		ok, err = fromRollup(ctx, c, v)
	}
	if !ok || err != nil {
		sum.by = 0
		return err
	}
	sum.terms = append(sum.terms, *c.rollup)
	sum.bytes += len(*c.rollup)
	return nil
}

func (sum *daySum) serves(ctx context.Context, v view.View, by rollups.Fields) (bool, error) {
	stored, ok, err := v.Rollup().Rollup(ctx, sum.day.Subject, days.ViewOf(by))
	return ok && !stored.Folded, err
}
