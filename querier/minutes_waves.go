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
	failed := c.plan.failures
	var last time.Duration // that the wave before took
	var lastSpans int64
	for len(list) > 0 {
		n, spans := nextWave(c.plan, list, source)
		// A step is given up after half of the time, and its sources would be left out as if they had failed.
		expected := last.Seconds() * min(1, float64(spans)/float64(max(lastSpans, 1)))
		if deadline, ok := ctx.Deadline(); c.plan.nearlyOver(ctx) || ok && time.Until(deadline).Seconds() < 2*expected {
			c.plan.nameMissing(storage.FailedSource{Name: what, Reason: errAskAgain.Error()})
			return nil
		}
		c.scan.makeRoom(ctx)
		began := time.Now()
		if err := do(list[:n:n]); err != nil || failed != c.plan.failures {
			return err
		}
		list, last, lastSpans = list[n:], time.Since(began), spans
	}
	return nil
}

// nextWave returns how many things of a list it has, and the spans of their sources. The batches of live columns
// are one source: each wave of them would read the same row groups of the blocks beside them.
func nextWave[T any](p *plan, list []T, source func(T) int32) (n int, spans int64) {
	processors, in := runtime.GOMAXPROCS(0), map[int32]bool{}
	for ; n < len(list); n++ {
		i := source(list[n])
		if in[i] {
			continue
		}
		if len(in) == p.querier.cfg.Concurrency || len(in) >= processors && spans >= waveSpans*int64(processors) {
			break
		}
		in[i], spans = true, spans+int64(p.sources[i].bounds.Spans)
	}
	return n, spans
}
