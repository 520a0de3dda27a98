package live

import (
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// PurgeLocalCopies deletes the local copies of the tenant's blocks that entered the manifest before the
// given time. It reports whether all are gone. A copy stays while new queries are still given it.
func (s *Spans) PurgeLocalCopies(id tenant.ID, before time.Time) (done bool, err error) {
	s.copies.discarding.Lock()
	defer s.copies.discarding.Unlock()
	s.copies.mu.Lock()
	all := slices.Clone(s.copies.list)
	s.copies.mu.Unlock()
	for _, c := range all {
		if c.meta.Tenant != id || c.since.After(before) {
			continue
		}
		if time.Since(c.since) < ServedAfterListed {
			return false, nil
		}
		if err := s.blocks.Discard(s.stage, id, c.meta.Block); err != nil {
			return false, fmt.Errorf("delete the local copy of block %s: %w", c.meta.Block, err)
		}
		s.copies.remove(c)
	}
	return true, nil
}

// Quarantining reports whether a portion of the tenant is waiting to be quarantined.
func (s *Spans) Quarantining(id tenant.ID) bool {
	return slices.ContainsFunc(s.quarantines.pending(), func(t *task[*poisonPortion]) bool { return t.tenant == id })
}
