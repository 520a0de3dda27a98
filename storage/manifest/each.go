package manifest

import (
	"maps"

	"github.com/clewtrace/clew/storage/tenant"
)

// Each calls fn with the cached version of every manifest that this process has read.
func (m *Manifests) Each(fn func(id tenant.ID, s *State)) {
	m.mu.Lock()
	tenants := maps.Clone(m.tenants)
	m.mu.Unlock()
	for id, l := range tenants {
		if s := l.cached().state; s.Version > 0 {
			fn(id, s)
		}
	}
}
