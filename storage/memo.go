package storage

import (
	"sync"
	"weak"
)

// Memo keeps what was found out about fields until garbage is collected and nobody uses it. That may be
// as long as a source has shapes or resources, and where keys hold IDs there are as many fields: to keep
// all would take the square. The zero value is ready, and safe for concurrent use.
type Memo[K comparable, V any] struct {
	mu    sync.Mutex
	known map[K]weak.Pointer[V]
}

// Of returns what is known of a key, or else what find returns, while others wait.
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
