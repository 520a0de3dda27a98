package bucket

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/internal/wait"
)

// Retries use exponential backoff with full jitter, so that clients do not retry in step. The upper bound
// starts at firstPause and doubles up to maxPause.
const (
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
)

// Try calls do until it succeeds, fails permanently or reaches MaxAttempts. It returns do's last error.
func (c *Client) Try(ctx context.Context, do func() error) error {
	backoff := wait.Backoff{First: firstPause, Max: maxPause}
	began := time.Now()
	for attempt := 1; ; attempt++ {
		err := do()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		k := c.kindOf(err)
		mayPass := c.cfg.MaxAttempts > 1 && time.Since(began) < k.Lasts
		if !k.Temporary || attempt >= c.cfg.MaxAttempts && !mayPass {
			return err
		}
		pause := rand.N(backoff.Next())
		if held, ok := errors.AsType[*retryafter.HeldError](err); ok { // the request's own timeout was too short to wait in AfterHold
			pause += held.Left
		}
		c.Metrics.Retries.Inc()
		if !wait.Sleep(ctx, pause) {
			return err
		}
	}
}

// tryOnly is Try for the errors of some kinds. It returns any other at once.
func (c *Client) tryOnly(ctx context.Context, repeats func(*Kind) bool, do func() error) error {
	var last error
	err := c.Try(ctx, func() error {
		if last = do(); last == nil || !repeats(c.kindOf(last)) {
			return nil
		}
		return last
	})
	return cmp.Or(err, last)
}
