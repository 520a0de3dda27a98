package errorgroups

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// State says how a group compares with the lookback period.
type State = errorcount.State

// States.
const (
	// New means that the group does not occur in the lookback period.
	New State = "new"
	// Returned means that the group was absent for at least an hour, and for at least ten times the
	// current average interval between its errors.
	Returned State = "returned"
	// Ongoing means that the group occurs in the lookback period and is not Returned.
	Ongoing State = "ongoing"
	// Unknown means that the lookback period has hardly any spans or was not read.
	Unknown State = "unknown"
)

func rank(s State) int {
	if s == New || s == Returned {
		return 0
	}
	return 1
}

const (
	// minAbsence is how long a group must be absent to count as Returned.
	minAbsence = time.Hour
	// minLead is how long after other errors a group must begin to count as New, if the lookback period
	// has no spans.
	minLead = 5 * time.Minute
	// firstWindow is the newest part of the lookback period, in which frequent groups are found. Each further
	// window is windowGrowth times as long.
	firstWindow, windowGrowth = 10 * time.Minute, 6
	// maxNamed is the number of groups up to which their conditions are cheaper than classifying all errors.
	maxNamed = 8
)

// classify sets the state of each group.
func (f *finder) classify(ctx context.Context, groups []*Group, all *errorcount.Answer) error {
	open := map[string]*Group{}
	for _, g := range groups {
		open[g.ID], g.Since, g.State = g, g.First, Unknown
	}
	whole := false
	if len(groups) > 0 && f.Before > 0 {
		var err error
		if whole, err = f.lookBack(ctx, open, all); err != nil {
			return err
		}
		if f.regrouped {
			whole = false
			f.out.Cut = appendLimit(f.out.Cut, len(open), "Of %d groups it is not known whether they are new, and some errors of one kind may be in two groups: queriers of different releases group them differently. Finish the upgrade.")
		} else if !whole {
			f.out.Cut = appendLimit(f.out.Cut, len(open), "Of %d groups it is not known whether they are new: the time before could not be searched to its end. Ask for one service.")
		}
	}
	counted := f.out.CountedFrom == 0 // otherwise First may be later than the true first error
	for _, g := range groups {
		switch {
		case open[g.ID] == nil:
			g.State = Ongoing
			if counted && g.LastBefore > 0 && f.missed(g.LastBefore, g.First, g.Count, minAbsence) {
				g.State = Returned
			}
		case whole && (!f.out.NothingBefore || counted && f.missed(all.Oldest, g.First, g.Count, minLead)):
			g.State = New
		}
		if g.State != New {
			f.findReturn(g)
		}
	}
	return nil
}

// missed reports whether the silence between from and to lasted at least least, and long enough for ten
// errors at the rate of count errors since to.
func (f *finder) missed(from, to int64, count int, least time.Duration) bool {
	return to-from >= least.Milliseconds() && float64(to-from)*float64(count) >= 10*float64(max(f.elapsedUntil().UnixMilli()-to, 0))
}

// elapsedUntil returns the end of the part of the range in which errors can have occurred so far.
func (f *finder) elapsedUntil() time.Time {
	if f.Now.After(f.Start) && f.Now.Before(f.End) {
		return f.Now
	}
	return f.End
}

// findReturn finds the group's latest return within the requested range, to the precision of one step.
func (f *finder) findReturn(g *Group) {
	step := f.step().Milliseconds()
	count, later := 0, 0
	for i, n := range slices.Backward(g.Points) {
		if n == 0 {
			continue
		}
		from, to := f.out.Start+int64(i+1)*step, f.out.Start+int64(later)*step
		if count > 0 && f.missed(from, to, count, minAbsence) {
			g.State, g.LastBefore, g.Since = Returned, from, to
			return
		}
		count, later = count+n, i
	}
}

// lookBack searches the lookback period. It removes the groups that it finds from open and sets their
// LastBefore. whole is true if the remaining groups definitely do not occur there. A period that is too
// large to read is not an error.
func (f *finder) lookBack(parent context.Context, open map[string]*Group, all *errorcount.Answer) (whole bool, err error) {
	ctx, cancel := memory.WithHalfTheTime(parent)
	defer cancel()
	counted := f.out.Completeness
	whole, err = f.searchBefore(ctx, open, all)
	if c := &f.out.Completeness; c.OutOfTime() && !counted.OutOfTime() {
		// The counts lack nothing for want of time, and a shorter time range would not shorten the lookback period.
		counted.Gets, counted.Bytes = c.Gets, c.Bytes
		*c, whole = counted, false
	}
	if parent.Err() == nil && err != nil && (ctx.Err() != nil || errors.As(err, new(*traceql.RequestError))) {
		return false, nil
	}
	return whole && f.out.Completeness.Complete(), err
}

// searchBefore goes back through the lookback period in growing windows, until all groups are found. When
// few are left, it asks for the errors that resemble them, in half of the period at a time.
func (f *finder) searchBefore(ctx context.Context, open map[string]*Group, all *errorcount.Answer) (whole bool, err error) {
	within := storage.TimeRange{Start: uint64(f.Start.Add(-f.Before).UnixNano()), End: uint64(f.Start.UnixNano())}
	whole, anySpans := true, false
	for end, window := within.End, firstWindow; end > within.Start && len(open) > 0 && whole; window = min(window, f.Before/windowGrowth+1) * windowGrowth {
		req := &errorcount.Request{Where: f.ownErrors(), Start: end - min(uint64(window), end-within.Start), End: end, Known: all.Known}
		req.Counted = &storage.TimeRange{Start: within.End, End: uint64(f.End.UnixNano())}
		if end < within.End && len(open) <= maxNamed {
			req.Hint = anyOf(open)
			req.Where = req.Hint + " && " + req.Where
			req.Start = end - min(uint64(f.Before/2+1), end-within.Start)
		}
		req.Where = f.narrowed(req.Where)
		a, cut, err := f.countBefore(ctx, req, open)
		if err != nil {
			return false, err
		}
		f.regrouped = f.regrouped || a.Grouping != all.Grouping || a.Grouping == errorcount.MixedGroupings
		for id, last := range a.Last {
			if g := open[id]; g != nil {
				g.LastBefore = last
				delete(open, id)
			}
		}
		anySpans = anySpans || a.Spans > 0 && end < within.End
		end = req.Start
		whole = a.Stopped == "" && len(cut) == 0
	}
	if whole && !anySpans && len(open) > 0 { // if the tenant has other spans, a new service's errors are all new
		// Spans in the first window alone are too short a history: nearly every error would be new.
		within.End -= uint64(min(firstWindow, f.Before/4))
		some, err := f.reader().First(ctx, spans.Selection{Query: "{ }", Within: within, Page: 1, SpansOfTrace: 1})
		f.out.NothingBefore = err == nil && len(some.Traces) == 0
		return err == nil, err
	}
	return whole || len(open) == 0, nil
}

// countBefore counts a part of the lookback period, with the logged exceptions that may be of the open groups.
func (f *finder) countBefore(ctx context.Context, req *errorcount.Request, open map[string]*Group) (_ *errorcount.Answer, cut []string, err error) {
	where, mayBeLogged := f.resembling(open)
	if !mayBeLogged {
		return f.count(ctx, *req)
	}
	j, err := f.joinLogged(ctx, req, where)
	if err != nil {
		return nil, nil, err
	}
	return f.countWith(ctx, j)
}

// anyOf returns the condition for the errors of some groups.
func anyOf(groups map[string]*Group) string {
	var conditions []string
	for _, g := range groups {
		conditions = append(conditions, g.Where)
	}
	return alternatives(conditions)
}
