package live

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/tenant"
)

// TenantStats describes the live spans of one tenant.
type TenantStats struct {
	Tenant tenant.ID `json:"tenant"`
	Spans  int       `json:"spans"`
	Bytes  int64     `json:"bytes"`
	Heads  int       `json:"heads"`  // the open head plus the sealed heads
	Sealed int       `json:"sealed"` // heads that wait to become blocks
}

// Rows is the number of live spans, duplicates included.
func (s *Spans) Rows() int64 { return s.rows.Load() }

// Waiting returns the number of sealed heads whose blocks are not built yet.
func (s *Spans) Waiting() int { return len(s.builds.pending()) }

// IsBehind reports whether spans arrive faster than blocks are built.
func (s *Spans) IsBehind() bool { return s.Waiting() > 1 || s.headBytes() > s.opts.MaxBytes/2 }

// Stats returns the current statistics of the tenants that have live spans, sorted by name.
func (s *Spans) Stats() (out []TenantStats) {
	for _, state := range s.allTenants() {
		t := TenantStats{Tenant: state.id}
		state.mu.Lock()
		v, open := state.view.Load(), state.open != nil
		state.mu.Unlock()
		if t.Sealed = len(v.heads); open {
			t.Sealed--
		}
		for _, h := range v.heads {
			t.Spans += h.set.Len()
			t.Bytes += h.set.Bytes()
			t.Heads++
		}
		if t.Heads > 0 {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b TenantStats) int { return cmp.Compare(a.Tenant, b.Tenant) })
	return out
}

// Knows reports whether a tenant has had spans or queries since the start.
func (s *Spans) Knows(id tenant.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tenants[id] != nil
}
