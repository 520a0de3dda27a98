package storage

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// ComputePool keeps heavy queries from delaying light ones. A query is heavy once it has computed for lightTime.
// From then on, each of its ComputeSlots also needs a slot of its tenant and a slot of the pool. So all heavy
// queries together run on no more goroutines than there are processors, tenants share those equally, and a light
// query never waits behind them. While other tenants send queries too, one tenant's heavy queries leave a quarter of
// the processors free, and at least one. It is safe for concurrent use.
type ComputePool struct {
	size int
	all  *ComputeSlots

	mu      sync.Mutex
	tenants map[tenant.ID]*tenantSlots // of the running queries
	latest  [2]arrival                 // of the two tenants that began a query last, the later one first
}

// arrival is when a tenant last began a query.
type arrival struct {
	tenant tenant.ID
	at     time.Time
}

// tenantSlots limits how many goroutines of one tenant compete for the slots of the pool.
type tenantSlots struct {
	alone, beside *ComputeSlots // without other tenants, and beside them
	queries       int
}

const (
	// lightTime is how long a query may compute outside the pool, on all its goroutines together.
	lightTime = 20 * time.Millisecond
	// maxPoolWait is how long a goroutine waits for the pool before it computes anyway. The holder of a slot may
	// be waiting for a cache entry that this goroutine is about to fill.
	maxPoolWait = time.Second
	// besideFor is how long processors stay free for a tenant after it has begun a query.
	besideFor = time.Second
)

// NewComputePool returns a pool for a number of processors.
func NewComputePool(processors int) *ComputePool {
	return &ComputePool{size: processors, all: &ComputeSlots{free: processors}, tenants: map[tenant.ID]*tenantSlots{}}
}

// Enter returns a context that carries new slots for one query of a tenant. Call leave when the query has ended.
// On a nil pool, Enter equals WithComputeSlots.
func (p *ComputePool) Enter(ctx context.Context, id tenant.ID) (_ context.Context, leave func()) {
	if p == nil {
		return WithComputeSlots(ctx), func() {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[id]
	if t == nil {
		t = &tenantSlots{alone: &ComputeSlots{free: p.size}, beside: &ComputeSlots{free: max(1, p.size-max(1, p.size/4))}}
		p.tenants[id] = t
	}
	t.queries++
	if p.latest[0].tenant != id {
		p.latest[1] = p.latest[0]
	}
	p.latest[0] = arrival{id, time.Now()}
	slots := &ComputeSlots{free: p.size, share: &poolShare{pool: p, id: id, tenant: t}}
	return context.WithValue(ctx, computeSlotsKey{}, slots), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if t.queries--; t.queries == 0 {
			delete(p.tenants, id)
		}
	}
}

// othersQuery reports whether another tenant has recently begun a query.
func (p *ComputePool) othersQuery(id tenant.ID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	other := p.latest[0]
	if other.tenant == id {
		other = p.latest[1]
	}
	return time.Since(other.at) < besideFor
}

// poolShare is one query's use of a ComputePool.
type poolShare struct {
	pool   *ComputePool
	id     tenant.ID
	tenant *tenantSlots

	mu        sync.Mutex
	computing int             // goroutines that hold a slot of the query
	pooled    []*ComputeSlots // for each of them that holds a slot of the pool too, the tenant's semaphore
	outside   int             // those of them that compute without one
	used      time.Duration   // computing time until counted; it stops growing at lightTime
	counted   time.Time
}

// add changes the number of computing goroutines, and reports whether the query is heavy. The caller holds mu.
func (s *poolShare) add(n int) (heavy bool) {
	if s.used < lightTime {
		now := time.Now()
		if s.computing > 0 {
			s.used += time.Duration(s.computing) * now.Sub(s.counted)
		}
		s.counted = now
	}
	s.computing += n
	return s.used >= lightTime
}

// acquire takes slots of the pool if the query is heavy. It may return without them.
func (s *poolShare) acquire(ctx context.Context) {
	s.mu.Lock()
	heavy := s.add(1)
	s.mu.Unlock()
	var own *ComputeSlots
	if heavy {
		own = s.wait(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if own == nil {
		s.outside++
	} else {
		s.pooled = append(s.pooled, own)
	}
}

// wait takes a slot of the tenant and one of the pool, and returns the tenant's semaphore. It returns nil if that
// takes too long.
func (s *poolShare) wait(ctx context.Context) *ComputeSlots {
	own := s.tenant.alone
	if s.pool.othersQuery(s.id) {
		own = s.tenant.beside
	}
	if !own.acquireWithin(ctx, maxPoolWait) {
		return nil
	}
	if !s.pool.all.acquireWithin(ctx, maxPoolWait) {
		own.release()
		return nil
	}
	return own
}

// release ends a step of the query. Slots are interchangeable, so it does not matter which goroutine took them.
// The steps outside the pool are counted off first. Otherwise each of them would free the slot of a step that is
// still running, and the query could go on with more goroutines than slots.
func (s *poolShare) release() {
	s.mu.Lock()
	s.add(-1)
	var own *ComputeSlots
	if n := len(s.pooled); s.outside > 0 {
		s.outside--
	} else if n > 0 {
		own, s.pooled = s.pooled[n-1], s.pooled[:n-1]
	}
	s.mu.Unlock()
	if own != nil {
		s.pool.all.release()
		own.release()
	}
}

// acquireWithin reports whether it has got a slot in time.
func (s *ComputeSlots) acquireWithin(ctx context.Context, d time.Duration) bool {
	s.mu.Lock()
	free := s.free > 0
	if free {
		s.free--
	}
	s.mu.Unlock()
	if free {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return s.acquire(ctx) == nil
}
