package errorgroups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// State says how a group compares with the lookback period.
type State string

// States.
const (
	// New means that the group does not occur in the lookback period.
	New State = "new"
	// Returned means that the group was absent for at least an hour, and for at least ten times the
	// current average interval between its errors.
	Returned State = "returned"
	// Ongoing means that the group occurs in the lookback period and is not Returned.
	Ongoing State = "ongoing"
	// Unknown means that the lookback period has no spans or was not read.
	Unknown State = "unknown"
)

func (s State) rank() int {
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
	// lookbackPage is the number of traces in one search of the lookback period.
	lookbackPage = 500
)

// classify sets the state of each group. oldest is the time of the earliest error in any group.
func (f *finder) classify(ctx context.Context, groups []*Group, t *table, oldest int64) error {
	open := map[Kind]*Group{}
	for _, g := range groups {
		open[g.Kind], g.Since, g.State = g, g.First, Unknown
	}
	whole := false
	if len(groups) > 0 && f.Before > 0 {
		var err error
		if whole, err = f.lookBack(ctx, open, t); err != nil {
			return err
		}
		if !whole {
			f.reportLimit(len(open), "Of %d groups it is not known whether they are new: the time before could not be searched to its end.")
		}
	}
	counted := f.out.CountedFrom == 0 // otherwise First may be later than the true first error
	for _, g := range groups {
		switch {
		case open[g.Kind] == nil:
			g.State = Ongoing
			if counted && g.LastBefore > 0 && f.missed(g.LastBefore, g.First, g.Count, minAbsence) {
				g.State = Returned
			}
		case whole && (!f.out.NothingBefore || counted && f.missed(oldest, g.First, g.Count, minLead)):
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
	return to-from >= least.Milliseconds() && float64(to-from)*float64(count) >= 10*float64(f.out.End-to)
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
func (f *finder) lookBack(parent context.Context, open map[Kind]*Group, t *table) (whole bool, err error) {
	ctx := parent
	if deadline, ok := parent.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(parent, time.Until(deadline)/2)
		defer cancel()
	}
	whole, err = f.searchBefore(ctx, open, t)
	if parent.Err() == nil && err != nil && (ctx.Err() != nil || errors.As(err, new(*traceql.RequestError))) {
		return false, nil
	}
	return whole && f.out.Completeness.Complete(), err
}

// searchBefore pages backwards through the lookback period. The first page matches any error, which finds
// the frequent groups. Later pages match only errors that resemble a group that is still in open.
func (f *finder) searchBefore(ctx context.Context, open map[Kind]*Group, t *table) (whole bool, err error) {
	within := storage.TimeRange{Start: uint64(f.Start.Add(-f.Before).UnixNano()), End: uint64(f.Start.UnixNano())}
	where, skipped := anyError, 0
	var after *traceql.Key
	for round := range f.rounds {
		p, err := f.read(ctx, where, within, after, min(f.firstPage, lookbackPage))
		if err != nil {
			return false, err
		}
		for i := range p.errors {
			k := p.errors[i].kind
			if t.groups[k] == nil && k.hasMessage() {
				k = k.family()
			}
			if g := open[k]; g != nil {
				g.LastBefore = max(g.LastBefore, int64(p.errors[i].start/1e6))
			}
		}
		maps.DeleteFunc(open, func(_ Kind, g *Group) bool { return g.LastBefore > 0 })
		if round == 0 && p.spans == 0 {
			some, err := f.search(ctx, "{ }", within, nil, 1) // if the tenant has other spans, a new service's errors are all new
			f.out.NothingBefore = err == nil && len(some.Traces) == 0
			return err == nil, err
		}
		if skipped += p.skipped; p.next == nil || len(open) == 0 || p.truncated != "" {
			return p.truncated == "" && skipped == 0, nil
		}
		var conditions []string
		for k := range open {
			conditions = append(conditions, k.where())
		}
		slices.Sort(conditions)
		where, after = anyOf(conditions), p.next
	}
	return false, nil
}

// anyOf joins conditions with || as a balanced tree, because a query's depth is limited.
func anyOf(conditions []string) string {
	if len(conditions) <= 8 {
		return "(" + strings.Join(conditions, ") || (") + ")"
	}
	half := len(conditions) / 2
	return "(" + anyOf(conditions[:half]) + ") || (" + anyOf(conditions[half:]) + ")"
}
