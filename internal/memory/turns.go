package memory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/fairqueue"
	"github.com/clewtrace/clew/internal/wait"
)

// Turns schedules work that usually needs little memory but cannot run with less than it needs, such as
// reading whole traces. The work starts immediately. If the budget is exhausted, the work releases its
// memory and queues to be retried, one at a time, when memory is free. No one therefore waits while
// holding memory that others are waiting for.
//
// Work that calls other work, even in another process, must use a different Turns than the work it calls.
// Turns is safe for concurrent use.
type Turns struct{ queue *fairqueue.Queue }

// NewTurns returns a Turns with an empty queue.
func NewTurns() *Turns {
	return &Turns{fairqueue.New(func() int { return 1 }, func(string) int { return 0 })}
}

// Do calls attempt until it returns something other than a tentative error (see IsTentative). The charges
// of the successful attempt stay on the account of ctx. Do makes a final attempt when half of the time has
// passed, or when the work can never fit. That attempt gets no tentative errors, and may produce a partial
// answer.
func (t *Turns) Do(ctx context.Context, id string, attempt func(context.Context) error) error {
	a := Of(ctx)
	if a == nil || a.tentative { // no budget, or an outer Turns does the waiting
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
	for needed := int64(0); wanted > 0; began = time.Now() {
		most := a.budget.capacity() - a.Query().Held()
		// The first attempt's estimate is unreliable: it includes memory that concurrent work has released
		// since.
		mayFit := needed == 0 || wanted <= most
		needed = max(1, min(2*max(needed, wanted), most-most/8)) // the whole pool is hardly ever free
		again := mayFit && most > 0 && a.awaitFree(wait, needed)
		a.budget.waits.Observe(time.Since(began).Seconds())
		if ctx.Err() != nil {
			return fmt.Errorf("wait for memory: %w", context.Cause(ctx))
		}
		wanted, err = a.attempt(ctx, again, attempt)
	}
	return err
}

// IsTentative reports whether err is an out-of-memory error in an attempt that Turns retries if the
// attempt returns it.
func IsTentative(err error) bool {
	var full *FullError
	return errors.As(err, &full) && full.tentative
}

// attempt runs do as a step. If it must be retried, wanted estimates the bytes that it asked for.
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

// pollInterval is the polling interval while waiting for memory. Polling is needed because other parts of the
// process do not signal when they free memory.
const pollInterval = 5 * time.Millisecond

// awaitFree waits until n bytes are free. It returns false if ctx is done first.
func (a *Account) awaitFree(ctx context.Context, n int64) bool {
	for {
		if !wait.Sleep(ctx, pollInterval) {
			return false
		}
		if a.budget.capacity()-a.budget.taken.Load() >= n {
			return true
		}
	}
}
