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

// State says how a group stands to the time before.
type State string

// States.
const (
	// New is a group that the time before does not have.
	New State = "new"
	// Returned is one that was away for an hour or more, and for ten times as long as there now is
	// between two of its errors.
	Returned State = "returned"
	// Ongoing is any other that the time before has.
	Ongoing State = "ongoing"
	// Unknown is one of which that cannot be said: the time before has no spans, or was not read.
	Unknown State = "unknown"
)

func (s State) rank() int {
	if s == New || s == Returned {
		return 0
	}
	return 1
}

const (
	// minAbsence is how long a group must have been away to return.
	minAbsence = time.Hour
	// minLead is how long after other errors one must begin to be new, where there is no time before.
	minLead = 5 * time.Minute
	// pageBefore is the traces of one search of the time before.
	pageBefore = 500
)

// classify sets the states of groups. oldest is the time of the first error of all.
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
			f.cut(len(open), "Of %d groups it is not known whether they are new: the time before could not be searched to its end.")
		}
	}
	counted := f.out.CountedFrom == 0 // else First may be late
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

// missed reports whether a silence from one time to another is at least so long, and so long that ten errors
// would have come in it at the rate of the count since.
func (f *finder) missed(from, to int64, count int, least time.Duration) bool {
	return to-from >= least.Milliseconds() && float64(to-from)*float64(count) >= 10*float64(f.out.End-to)
}

// findReturn looks for the latest return within the request's time, to a step.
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

// lookBack takes the groups out of open that the time before has, and sets their LastBefore. whole reports
// that it does not have the others. That the time before is too much to read is no error.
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

// searchBefore goes back through the time before. The first page has any errors, and so the frequent groups;
// each further one only what looks like a group that is still open.
func (f *finder) searchBefore(ctx context.Context, open map[Kind]*Group, t *table) (whole bool, err error) {
	within := storage.TimeRange{Start: uint64(f.Start.Add(-f.Before).UnixNano()), End: uint64(f.Start.UnixNano())}
	where, skipped := anyError, 0
	var after *traceql.Key
	for round := range f.rounds {
		p, err := f.read(ctx, where, within, after, min(f.firstPage, pageBefore))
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
			some, err := f.search(ctx, "{ }", within, nil, 1) // a service that was not there is new with all its errors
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

// anyOf joins conditions as a balanced tree: a query has only so many levels.
func anyOf(conditions []string) string {
	if len(conditions) <= 8 {
		return "(" + strings.Join(conditions, ") || (") + ")"
	}
	half := len(conditions) / 2
	return "(" + anyOf(conditions[:half]) + ") || (" + anyOf(conditions[half:]) + ")"
}
