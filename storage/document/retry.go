package document

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// ErrBusy reports that other writers interfered with every attempt.
var ErrBusy = errors.New("too many concurrent changes")

// Retry is a schedule of attempts. The zero Retry makes 30, with pauses of up to 10 ms, 20 ms, 30 ms and so on.
type Retry struct {
	Attempts int
	// MaxPause bounds the random pause after an attempt. Attempts are counted from 1.
	MaxPause func(attempt int) time.Duration
}

// While repeats try as long as its error is conflict. After the last attempt, the error also wraps ErrBusy.
func (r Retry) While(ctx context.Context, conflict error, try func() error) error {
	for attempt := 1; ; attempt++ {
		err := try()
		if !errors.Is(err, conflict) {
			return err
		}
		if attempt == cmp.Or(r.Attempts, 30) {
			return fmt.Errorf("%w: %w", ErrBusy, err)
		}
		limit := time.Duration(attempt) * 10 * time.Millisecond
		if r.MaxPause != nil {
			limit = r.MaxPause(attempt)
		}
		if limit > 0 && !wait.Sleep(ctx, rand.N(limit)) {
			return context.Cause(ctx)
		}
	}
}
