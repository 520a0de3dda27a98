package querier

import (
	"context"
	"errors"
	"sync"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/storage/memory"
)

// fork is what one goroutine at a time gathers.
type fork[A any] struct {
	gathered A
	of       []int32 // sources whose batches it has that the total has not
	charged  int64   // memory that was charged for it
}

// charge charges what the fork has grown by.
func (f *fork[A]) charge(ctx context.Context) error {
	of, ok := any(f.gathered).(interface{ MemoryUsed() int64 })
	if !ok {
		return nil
	}
	query, used := memory.Of(ctx).Query(), of.MemoryUsed()
	more := used - f.charged
	if f.charged = used; more > 0 {
		return query.Grown(more)
	}
	query.Release(-more)
	return nil
}

// forks are those of an aggregation, or of one source if it is counted apart from the others.
type forks[A aggregator[A]] struct {
	from      A // has them made
	perSource bool

	mu      sync.Mutex
	free    []*fork[A]
	invalid bool // of a source: some of its batches have more than could be gathered
}

// take returns a free fork.
func (s *forks[A]) take() *fork[A] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.free); n > 0 {
		f := s.free[n-1]
		s.free = s.free[:n-1]
		return f
	}
	return &fork[A]{gathered: s.from.Fork()}
}

func (s *forks[A]) put(f *fork[A]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = append(s.free, f)
}

// takeAll returns those that are free.
func (s *forks[A]) takeAll() []*fork[A] {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.free
	s.free = nil
	return free
}

// invalidate notes an error that says that a part of a batch was gathered, and returns it.
func (s *forks[A]) invalidate(err error) error {
	if errors.Is(err, engine.ErrSourceCounts) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.invalid = true
	}
	return err
}

// mergeForks adds to total what free forks have.
func (a *aggregation[A]) mergeForks(ctx context.Context) error {
	for _, f := range a.forks.takeAll() {
		if err := a.total.Merge(ctx, f.gathered); err != nil {
			return err
		}
		memory.Of(ctx).Query().Release(f.charged)
		if err := a.chargeTotal(ctx); err != nil {
			return err
		}
		a.mu.Lock()
		a.finished.forkMerged(f.of)
		a.mu.Unlock()
	}
	return nil
}

// chargeTotal charges what the total has grown by.
func (a *aggregation[A]) chargeTotal(ctx context.Context) error {
	total := fork[A]{gathered: a.total, charged: a.charged}
	err := total.charge(ctx)
	a.charged = total.charged
	return err
}
