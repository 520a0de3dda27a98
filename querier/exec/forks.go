package exec

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/view"
)

// fork is an aggregator that one goroutine at a time uses.
type fork[A any] struct {
	aggregator A
	sources    []int32 // once for each time that something of a source was added
	charged    int64
}

// charge charges the query for what the aggregator has grown by.
func (f *fork[A]) charge(ctx context.Context) error {
	sized, ok := any(f.aggregator).(interface{ MemoryUsed() int64 })
	if !ok {
		return nil
	}
	query, used := memory.Of(ctx).Query(), sized.MemoryUsed()
	more := used - f.charged
	if f.charged = used; more > 0 {
		return query.Grown(more)
	}
	query.Release(-more)
	return nil
}

// forks is a pool of forks: those of a job, or those of one view that is aggregated apart.
type forks[A Aggregator[A]] struct {
	from  A
	apart bool

	areLarge atomic.Bool // a fork has exceeded largeForkBytes

	mu   sync.Mutex
	free []*fork[A]
}

// largeForkBytes is the size from which it costs much to fill and merge another fork, because each has most groups.
const largeForkBytes = 512 << 10

func (p *forks[A]) take() *fork[A] {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.free); n > 0 {
		f := p.free[n-1]
		p.free = p.free[:n-1]
		return f
	}
	return &fork[A]{aggregator: p.from.Fork()}
}

func (p *forks[A]) put(f *fork[A]) {
	if f.charged > largeForkBytes {
		p.areLarge.Store(true)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, f)
}

// takeAll empties the pool.
func (p *forks[A]) takeAll() []*fork[A] {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.free
	p.free = nil
	return free
}

// merged merges all forks into one. None may be in use.
func (p *forks[A]) merged(ctx context.Context) (a A, err error) {
	first := p.take()
	defer p.put(first)
	for n := 0; n < len(p.free) && err == nil; n++ {
		err = first.aggregator.Merge(ctx, p.free[n].aggregator)
	}
	return first.aggregator, err
}

// release drops all forks, and releases their memory.
func (p *forks[A]) release(ctx context.Context) {
	for _, f := range p.takeAll() {
		memory.Of(ctx).Query().Release(f.charged)
	}
}

// outgrown is the error of a memory budget that has no room to aggregate a view apart. Aggregating
// it together with the others may need less.
type outgrown struct{ error }

func (o outgrown) Unwrap() error { return o.error }

// withFork calls add with a fork from a pool, and charges what that grows by.
func (j *Job[A]) withFork(ctx context.Context, pool *forks[A], v view.View, add func(A) error) error {
	if !v.Remote() && !pool.apart {
		j.inUse <- struct{}{}
		defer func() { <-j.inUse }()
	}
	if !v.Remote() && pool.areLarge.Load() { // more sources may be read at a time than the query has memory for forks
		j.turns <- struct{}{}
		defer func() { <-j.turns }()
	}
	f := pool.take()
	defer pool.put(f)
	if !pool.apart && j.points != nil {
		j.mu.Lock()
		f.sources = append(f.sources, v.Source)
		j.points.inFork(v.Source)
		j.mu.Unlock()
	}
	if err := add(f.aggregator); err != nil {
		return err
	}
	err := f.charge(ctx)
	if err != nil && pool.apart {
		return outgrown{err}
	}
	return err
}

// mergeForks adds the forks that are not in use to Total.
func (j *Job[A]) mergeForks(ctx context.Context) error {
	for _, f := range slices.Backward(j.forks.takeAll()) { // the last have been used most
		if err := j.Total.Merge(ctx, f.aggregator); err != nil {
			return err
		}
		memory.Of(ctx).Query().Release(f.charged)
		if err := j.chargeTotal(ctx); err != nil {
			return err
		}
		j.mu.Lock()
		j.points.forkMerged(f.sources)
		j.mu.Unlock()
	}
	return nil
}

func (j *Job[A]) chargeTotal(ctx context.Context) error {
	total := fork[A]{aggregator: j.Total, charged: j.charged}
	err := total.charge(ctx)
	j.charged = total.charged
	return err
}
