package compactor

import (
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
)

// redactionsFor returns the redactions that some inputs of a merge have not applied.
func (c *Compactor) redactionsFor(id tenant.ID, s *manifest.State, inputs []*manifest.Entry) (redaction.List, error) {
	applied := s.LastTombstone
	for _, e := range inputs {
		applied = min(applied, e.AppliedTombstones)
	}
	return deletion.Redactions(c.store, c.tombstones, id, s.Tombstones, applied)
}
