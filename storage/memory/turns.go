package memory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/storage/fairqueue"
	"github.com/clewtrace/clew/storage/tenant"
)

// Turns is for work that mostly takes little, and cannot do with less than it needs: reading whole traces.
// It begins at once. If there is no room it lets go what it has, and is done again when there is, one
// after the other. So nobody waits while holding what others wait for.
//
// Work that calls other work, also in other processes, must have other Turns than that. It is safe for
// concurrent use.
type Turns struct{ queue *fairqueue.Queue }

// NewTurns returns Turns that nobody waits for.
func NewTurns() *Turns {
	return &Turns{fairqueue.New(func() int { return 1 }, func(tenant.ID) int { return 0 })}
}

// Do calls attempt until it ends without an error that IsTentative. What the one that succeeds has charged
// stays with the account of ctx. The last one has no such errors, and may answer a part: it comes when half of
// the time is over, or if there will never be room.
func (t *Turns) Do(ctx context.Context, id tenant.ID, attempt func(context.Context) error) error {
	a := Of(ctx)
	if a == nil || a.tentative { // the caller waits
		return attempt(ctx)
	}
	wanted, err := a.attempt(ctx, true, attempt)
	if wanted == 0 {
		return err
	}
	began := time.Now()
	wait, cancel := WithHalfTheTime(ctx)
	defer cancel()
	if next, err := t.queue.Enter(wait, id); err == nil {
		defer next()
	}
	for room := int64(0); wanted > 0; began = time.Now() {
		most := a.budget.capacity() - a.Query().Held()
		// The first attempt ran beside others, and what they let go looks like its own.
		mayFit := room == 0 || wanted <= most
		room = max(1, min(2*max(room, wanted), most-most/8)) // all of it is hardly ever free
		again := mayFit && most > 0 && a.awaitRoom(wait, room)
		a.budget.waits.Observe(time.Since(began).Seconds())
		if ctx.Err() != nil {
			return fmt.Errorf("wait for memory: %w", context.Cause(ctx))
		}
		wanted, err = a.attempt(ctx, again, attempt)
	}
	return err
}

// IsTentative reports whether an error says that there is no room for an attempt of Turns, which is made
// again if it ends with that.
func IsTentative(err error) bool {
	var full *FullError
	return errors.As(err, &full) && full.tentative
}

// attempt does some work in a step. If it is to be done again, wanted is about how much it has asked for.
func (a *Account) attempt(ctx context.Context, tentative bool, do func(context.Context) error) (wanted int64, err error) {
	step := &Account{parent: a, budget: a.budget, tentative: tentative}
	if err = do(With(ctx, step)); err == nil {
		a.AtEnd(step.close)
		return 0, nil
	}
	step.close()
	var full *FullError
	if !errors.As(err, &full) || !full.tentative {
		return 0, err
	}
	return max(full.wanted-a.budget.taken.Load(), lightShare), err
}

// lookAgain is how often awaitRoom looks. Nobody says when other parts of the process need less.
const lookAgain = 5 * time.Millisecond

// awaitRoom reports whether so many bytes became free before ctx ended.
func (a *Account) awaitRoom(ctx context.Context, n int64) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(lookAgain):
		}
		if ctx.Err() == nil && a.budget.capacity()-a.budget.taken.Load() >= n {
			return true
		}
	}
}
