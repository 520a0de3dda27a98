// Package wait pauses a goroutine until a time has passed, its context ends, or another one wakes it.
package wait

import (
	"context"
	"iter"
	"time"
)

// Sleep waits for d or until ctx ends, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Every yields the time after each interval, until ctx ends. The duration of the loop's body does not shift
// the schedule. As with a time.Ticker, the ticks that a slow body misses become one.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if ctx.Err() != nil || !yield(now) {
					return
				}
			}
		}
	}
}

// Wake wakes the goroutine that waits on c, which has a buffer of one. It never blocks, and calls that
// the goroutine has not seen yet become one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c, on which nothing is ever sent, is closed.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Repeat calls f in a goroutine after each interval, with the time since it began. An interval of zero or less
// means never. stop returns after the last call has ended.
func Repeat(interval time.Duration, f func(elapsed time.Duration)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	began, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for interval > 0 && Sleep(ctx, interval) {
			f(time.Since(began))
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// Backoff is a pause that starts at First and doubles up to Max. It has no jitter.
type Backoff struct {
	First, Max time.Duration

	next time.Duration // zero before the first pause
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	pause := b.next
	if pause == 0 {
		pause = b.First
	}
	b.next = min(2*pause, b.Max)
	return pause
}

// Sleep waits for the next pause, and reports whether ctx is still active.
func (b *Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Reset makes First the next pause.
func (b *Backoff) Reset() { b.next = 0 }
