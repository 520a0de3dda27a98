package snapshot

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// dollarsPerRead is the price of a GET on Amazon S3 Standard in us-east-1. Transfer within the
// region is free.
const dollarsPerRead = 0.40 / 1e6

// stepLog is what a query has done, for clients that ask to have it explained.
type stepLog struct {
	mu   sync.Mutex
	list []traceql.PlanStep
}

// Steps returns the steps that were recorded so far.
func (s *Snapshot) Steps() []traceql.PlanStep {
	s.steps.mu.Lock()
	defer s.steps.mu.Unlock()
	return s.steps.list
}

// Step runs one step of a query. If the client asked for explain, it records what the step was
// expected to read, what it read, and how long it took. It is safe for concurrent use.
func (s *Snapshot) Step(ctx context.Context, name, on string, run func(context.Context, *traceql.PlanStep) error) error {
	step := traceql.PlanStep{Step: name, On: on}
	if !s.Explain {
		return run(ctx, &step)
	}
	var u block.Usage
	var expected atomic.Int64
	began := time.Now()
	err := run(context.WithValue(block.WithUsage(ctx, &u), expectedKey{}, &expected), &step)
	step.Nanoseconds = int64(time.Since(began))
	step.EstimatedBytes, step.Bytes, step.Requests = expected.Load(), u.Bytes.Load(), u.Requests()
	step.Dollars = float64(step.Requests) * dollarsPerRead
	if err != nil {
		step.Note = err.Error()
	}
	s.steps.mu.Lock()
	defer s.steps.mu.Unlock()
	s.steps.list = append(s.steps.list, step)
	return err
}

type expectedKey struct{}

// Expect adds to the bytes that the current step is expected to read. It calls estimate only if
// the client asked for explain.
func Expect(ctx context.Context, estimate func() int64) {
	if expected, ok := ctx.Value(expectedKey{}).(*atomic.Int64); ok {
		expected.Add(estimate())
	}
}

// ExpectOf is Expect for an estimate that the source makes.
func ExpectOf(ctx context.Context, src storage.Source, estimate func(storage.Estimator) int64) {
	if e, ok := src.(storage.Estimator); ok {
		Expect(ctx, func() int64 { return estimate(e) })
	}
}

// ExpectTraces is Expect for the trace table of a source.
func ExpectTraces(ctx context.Context, src storage.Source) {
	ExpectOf(ctx, src, func(e storage.Estimator) int64 {
		_, traces := e.TableBytes(ctx)
		return traces
	})
}
