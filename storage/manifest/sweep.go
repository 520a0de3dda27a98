package manifest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// bumpVersion is an Op that changes nothing but the version.
type bumpVersion struct{}

// Apply implements Op.
func (bumpVersion) Apply(s *State) (*State, error) { n := *s; return &n, nil }

// Sweep deletes the chunks that the newest version of a tenant's manifest does not reference, and returns
// their number. It costs one LIST. In LIST mode it does nothing.
//
// A concurrent writer may have stored a chunk for a version that it has not committed yet. Sweep therefore
// commits a new version first, which makes that writer fail and retry with new chunks.
func (m *Manifests) Sweep(ctx context.Context, id tenant.ID) (int, error) {
	if err := m.settleMode(ctx); err != nil || m.ListMode() {
		return 0, err
	}
	l := m.forTenant(id)
	var all []backend.Object
	var now time.Time // a lower bound on the store's current time
	err := m.store.List(ctx, l.key(""), func(o backend.Object) error {
		all = append(all, o)
		if o.Modified.After(now) {
			now = o.Modified
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("sweep manifest of tenant %s: %w", id, err)
	}
	unnamed := func(s *State) (keys []string) {
		for _, o := range all {
			named := slices.ContainsFunc(s.chunks, func(c Chunk) bool { return o.Key == l.key(c.Name.String()) })
			if !named && o.Key != l.key(rootName) && now.Sub(o.Modified) >= m.limits.orphanAge {
				keys = append(keys, o.Key)
			}
		}
		return keys
	}
	s, err := m.Read(ctx, id, 0)
	if err != nil || len(unnamed(s)) == 0 {
		return 0, err
	}
	if s, err = l.commit(ctx, []Op{bumpVersion{}}); err != nil {
		return 0, err
	}
	keys := unnamed(s)
	return len(keys), m.store.Delete(ctx, keys...)
}
