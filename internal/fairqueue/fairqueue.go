// Package fairqueue limits the number of concurrent queries, and serves waiting tenants round-robin. The
// frontend uses it to limit each tenant's queries, and frontend/dispatch uses it to limit the shards that
// are sent to queriers.
package fairqueue

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Queue lets a limited number of jobs run at the same time. Tenants whose jobs wait are
// served in rotation, so that one with many jobs does not hold up the others. While several tenants use the
// queue, none takes its last places: the others would have to wait until one of its long jobs ends. A Queue is
// safe for concurrent use.
type Queue struct {
	capacity       func() int       // how many jobs may run
	tenantCapacity func(string) int // how many jobs of one tenant may run; 0 means no limit

	mu      sync.Mutex
	running int
	tenants map[string]*tenantQueue
	waiting []*tenantQueue // tenants with waiting jobs; the first is next

	last     string    // whose job came last
	switched time.Time // when a job last followed that of another tenant
}

// One tenant leaves 1/reservedPart of the places to the others, for sharedFor after another tenant's last job.
const reservedPart, sharedFor = 4, 10 * time.Minute

// tenantQueue holds the jobs of one tenant.
type tenantQueue struct {
	id      string
	running int
	waiting []chan struct{} // closed when the job may run
}

// New returns a Queue. capacity returns how many jobs may run in total. tenantCapacity returns how many
// jobs of one tenant may run, or 0 for no limit.
func New(capacity func() int, tenantCapacity func(string) int) *Queue {
	return &Queue{capacity: capacity, tenantCapacity: tenantCapacity, tenants: map[string]*tenantQueue{}}
}

// Enter waits until a job may run. leave must be called when it has ended. ctx ends only the wait: a job that has its
// slot is not refused, because callers report an error as a full queue.
func (q *Queue) Enter(ctx context.Context, id string) (leave func(), err error) {
	leave = func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.release(id)
	}
	q.mu.Lock()
	if q.last != id && q.last != "" {
		q.switched = time.Now()
	}
	q.last = id
	t := q.tenants[id]
	if t == nil {
		t = &tenantQueue{id: id}
		q.tenants[id] = t
	}
	start := make(chan struct{})
	if t.waiting = append(t.waiting, start); len(t.waiting) == 1 {
		q.waiting = append(q.waiting, t)
	}
	q.startWaiting()
	q.mu.Unlock()
	select {
	case <-start:
		return leave, nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	k := slices.Index(t.waiting, start)
	if k < 0 {
		return leave, nil
	}
	if t.waiting = slices.Delete(t.waiting, k, k+1); len(t.waiting) == 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(o *tenantQueue) bool { return o == t })
		q.removeIdle(t)
	}
	return nil, context.Cause(ctx)
}

// release records that a job has ended, and starts waiting jobs. The caller holds mu.
func (q *Queue) release(id string) {
	t := q.tenants[id]
	q.running, t.running = q.running-1, t.running-1
	q.removeIdle(t)
	q.startWaiting()
}

func (q *Queue) removeIdle(t *tenantQueue) {
	if t.running == 0 && len(t.waiting) == 0 {
		delete(q.tenants, t.id)
	}
}

// startWaiting starts as many waiting jobs as the limits allow. The caller holds mu.
func (q *Queue) startWaiting() {
	capacity := max(1, q.capacity())
	share := capacity
	if len(q.waiting) > 0 && time.Since(q.switched) < sharedFor {
		share -= capacity / reservedPart
	}
	for k := 0; k < len(q.waiting) && q.running < capacity; {
		t := q.waiting[k]
		if most := q.tenantCapacity(t.id); most > 0 && t.running >= most || t.running >= share {
			k++
			continue
		}
		close(t.waiting[0])
		t.waiting = t.waiting[1:]
		q.running, t.running = q.running+1, t.running+1
		q.waiting = slices.Delete(q.waiting, k, k+1)
		if len(t.waiting) > 0 {
			q.waiting = append(q.waiting, t)
		}
		k = 0
	}
}
