package relay

import "sync"

// noTenant is the tenant of the calls that are not authorized yet.
const noTenant = ""

// budget limits the bytes of all buffered requests. A tenant gets at most half, so that one whose requests are slow
// does not stop the others.
type budget struct {
	limit int

	mu       sync.Mutex
	total    int
	byTenant map[string]int
}

func newBudget(limit int) *budget { return &budget{limit: limit, byTenant: map[string]int{}} }

func (b *budget) held() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total
}

// reservation is the part of a budget that one call holds.
type reservation struct {
	budget *budget
	tenant string
	bytes  int
}

func (b *budget) reservation(tenant string) *reservation {
	return &reservation{budget: b, tenant: tenant}
}

// grow reserves n more bytes, or returns a status with a retry delay. It does not wait, because calls that each hold a
// part of their request could wait for each other.
func (r *reservation) grow(n int) error {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.total+n > b.limit || b.byTenant[r.tenant]+n > b.limit/2 {
		return unavailable("the gateway's buffer for requests is full: try again")
	}
	b.total += n
	b.byTenant[r.tenant] += n
	r.bytes += n
	return nil
}

func (r *reservation) release() {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total -= r.bytes
	b.byTenant[r.tenant] -= r.bytes
}
