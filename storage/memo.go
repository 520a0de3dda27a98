package storage

import (
	"sync"
	"weak"
)

// Memo is a weak cache for per-field results: the garbage collector drops an entry that nobody uses. An
// entry can be as long as the source's list of shapes or resources. If attribute keys contain IDs, there
// are just as many fields, so keeping every entry would take quadratic memory. The zero value is ready to
// use, and is safe for concurrent use.
type Memo[K comparable, V any] struct {
	mu    sync.Mutex
	known map[K]weak.Pointer[V]
}

// Of returns the cached value of key, or calls find to compute it. Other callers wait while find runs.
func (m *Memo[K, V]) Of(key K, find func(K) V) *V {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.known[key].Value()
	if v == nil {
		if v = new(find(key)); m.known == nil {
			m.known = map[K]weak.Pointer[V]{}
		}
		m.known[key] = weak.Make(v)
	}
	return v
}
