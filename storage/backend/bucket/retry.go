package bucket

import (
	"context"
	"math/rand/v2"
	"time"
)

// Retries use exponential backoff with full jitter, so that clients do not retry in step. The upper bound
// starts at firstPause and doubles up to maxPause.
const (
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
)

// Try calls do until it succeeds, fails permanently or reaches MaxAttempts. It returns do's last error.
func (c *Client) Try(ctx context.Context, do func() error) error {
	pause := firstPause
	for attempt := 1; ; attempt++ {
		err := do()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !c.kindOf(err).Temporary || attempt >= c.cfg.MaxAttempts {
			return err
		}
		c.Metrics.Retries.Inc()
		select {
		case <-time.After(rand.N(pause)):
		case <-ctx.Done():
			return err
		}
		pause = min(2*pause, maxPause)
	}
}
