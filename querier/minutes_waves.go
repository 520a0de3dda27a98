package querier

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/clewtrace/clew/storage"
)

var errAskAgain = fmt.Errorf("%w; ask again, as what was read is remembered", errNoTime)

// waveSpans is about how many spans the sources of a wave have for each processor: some seconds of work at
// most. A wave is remembered when it is over, and one that runs out of time is lost.
const waveSpans = 16 << 20

// inWaves calls do with a few things at a time, for as long as the query has time and no source fails.
// What is left at the end of the time is named. source tells what a thing is about.
func inWaves[T any](ctx context.Context, c *minuteCount, what string, list []T, source func(T) int32, do func([]T) error) error {
	failed, processors := c.plan.failures, runtime.GOMAXPROCS(0)
	var last time.Duration // that the wave before took
	var lastSpans int64
	for len(list) > 0 {
		n, spans := 0, int64(0)
		for ; n < min(len(list), c.plan.querier.cfg.Concurrency) && (n < processors || spans < waveSpans*int64(processors)); n++ {
			spans += int64(c.plan.sources[source(list[n])].bounds.Spans)
		}
		// A step is given up after half of the time, and its sources would be left out as if they had failed.
		expected := last.Seconds() * min(1, float64(spans)/float64(max(lastSpans, 1)))
		if deadline, ok := ctx.Deadline(); c.plan.nearlyOver(ctx) || ok && time.Until(deadline).Seconds() < 2*expected {
			c.plan.nameMissing(storage.FailedSource{Name: what, Reason: errAskAgain.Error()})
			return nil
		}
		began := time.Now()
		if err := do(list[:n:n]); err != nil || failed != c.plan.failures {
			return err
		}
		list, last, lastSpans = list[n:], time.Since(began), spans
	}
	return nil
}
