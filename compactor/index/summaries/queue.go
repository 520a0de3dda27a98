package summaries

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/wait"
)

// firstRetry is how long a group waits after an error.
const firstRetry = time.Hour

// pace says how the visits of a plan run.
type pace struct {
	local     bool          // they are for the local kinds, or else for the others
	atOnce    int           // it must be 1 if the groups share a catalog
	visitTime time.Duration // limits one visit; the next one continues from there
	// A tenant's turn begins no visit after turnTime, or after maxErrors because the store may be unavailable.
	turnTime  time.Duration
	maxErrors int
	lastRetry time.Duration // the pause of a group doubles with each error, up to this
	// planTime is how long a plan is followed, within a turn and across turns. An unfinished visit is then repeated
	// at once. If planTime is 0, each turn has one plan, and an unfinished visit waits for the next.
	planTime  time.Duration
	planRetry time.Duration // how long the tenant gets no turn after a plan has failed
}

// group is the blocks of one visit.
type group struct {
	id       any         // comparable, and the same in each plan
	blocks   []ulid.ULID // nil for all
	catalog  *catalog    // if it is nil, the visit lists the objects of its blocks
	attempts *attempts   // if it is nil, earlier visits do not count
	done     func()      // called after a complete visit
}

// queue has the groups that wait for a visit.
type queue struct {
	todo    []group // the most urgent last
	planned time.Time
	retry   time.Time       // see pace.planRetry
	failed  map[any]failure // by group.id
}

type failure struct {
	retry  time.Time
	pauses wait.Backoff
}

// outcome is the result of a visit.
type outcome struct {
	group
	more bool
	err  error
}

// takeTurn visits groups until none is left, or until it is the turn of other tenants. plan returns those that need
// a visit, the most urgent last. Only the caller's goroutine calls plan and group.done.
func (k *Keeper) takeTurn(ctx context.Context, q *queue, p *pace, plan func(context.Context) ([]group, error)) error {
	if k.Now().Before(q.retry) {
		return nil
	}
	var errs []error
	began := k.Now()
	running := map[any]bool{}
	ended := make(chan outcome)
	idle := make(chan *reader, p.atOnce)
	for range p.atOnce {
		r := new(reader)
		defer r.close()
		idle <- r
	}
	for first := true; ; first = false {
		if p.planTime == 0 && first || p.planTime > 0 && k.Now().Sub(q.planned) >= p.planTime {
			if groups, err := plan(ctx); err != nil {
				errs = append(errs, err)
				q.retry = k.Now().Add(p.planRetry)
			} else {
				q.fill(slices.DeleteFunc(groups, func(g group) bool { return running[g.id] }), p, k.Now())
			}
		}
		hasTime := first || k.Now().Sub(began) < p.turnTime
		for hasTime && len(running) < p.atOnce && len(q.todo) > 0 && ctx.Err() == nil && len(errs) < p.maxErrors {
			g := q.todo[len(q.todo)-1]
			q.todo = q.todo[:len(q.todo)-1]
			running[g.id] = true
			go func() {
				r := <-idle
				more, err := k.visit(ctx, r, g, p)
				idle <- r
				ended <- outcome{g, more, err}
			}()
		}
		if len(running) == 0 {
			return errors.Join(errs...)
		}
		o := <-ended
		delete(running, o.id)
		q.record(o, p, k.Now())
		if o.err != nil {
			errs = append(errs, o.err)
		}
	}
}

// fill replaces the waiting groups, and leaves out those that pause after an error.
func (q *queue) fill(groups []group, p *pace, now time.Time) {
	// A group that has not been retried for so long is gone, or has moved to another compactor.
	maps.DeleteFunc(q.failed, func(_ any, f failure) bool { return now.Sub(f.retry) > p.lastRetry })
	q.todo = slices.DeleteFunc(groups, func(g group) bool { return now.Before(q.failed[g.id].retry) })
	q.planned = now
}

func (q *queue) record(o outcome, p *pace, now time.Time) {
	switch {
	case o.err != nil:
		if q.failed == nil {
			q.failed = map[any]failure{}
		}
		f := cmp.Or(q.failed[o.id], failure{pauses: wait.Backoff{First: firstRetry, Max: p.lastRetry}})
		f.retry = now.Add(f.pauses.Next())
		q.failed[o.id] = f
	case !o.more:
		delete(q.failed, o.id)
		o.done()
	case p.planTime > 0:
		q.todo = append(q.todo, o.group)
	}
}
