package snapshot

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A step gets half of the time that is left, and more only while it finishes batches.
func TestTimeOfAStep(t *testing.T) {
	const second = time.Second
	for name, c := range map[string]struct{ begins, progressUntil, ends time.Duration }{
		"the store hangs":         {0, 0, 16 * second},
		"one source hangs":        {0, 10 * second, 16 * second},
		"slow":                    {0, 32 * second, 24 * second},
		"slow, and then it hangs": {0, 19 * second, 20 * second},
		"a later step":            {8 * second, 32 * second, 24 * second},
		"a step near the end":     {24 * second, 32 * second, 28 * second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 32*second)
			defer cancel()
			s := &Snapshot{began: time.Now()}
			time.Sleep(c.begins)
			step, end := s.stepContext(ctx)
			defer end()
			for at := c.begins + second/2; at < c.progressUntil; at += second {
				defer time.AfterFunc(at-c.begins, func() { s.batchesRead.Add(1) }).Stop()
			}
			child, stop := context.WithCancel(step)
			defer stop()
			<-child.Done()
			if took := time.Since(s.began); took != c.ends || !errors.Is(child.Err(), context.DeadlineExceeded) || !errors.Is(context.Cause(step), context.DeadlineExceeded) {
				t.Errorf("%s: ends after %v with %v, want %v", name, took, child.Err(), c.ends)
			}
		})
	}
}

func TestStepEndsWithItsQuery(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	step, end := (&Snapshot{began: time.Now()}).stepContext(ctx)
	defer end()
	if cancel(); !errors.Is(step.Err(), context.Canceled) {
		t.Error(step.Err())
	}
	<-step.Done()
}
