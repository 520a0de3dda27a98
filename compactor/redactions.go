package compactor

import (
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
)

// redactionCacheBytes is the memory of a merge for large sets of traces whose attributes are redacted. Each
// page of an input is looked up in them.
const redactionCacheBytes = 64 << 20

// redactionsFor returns the redactions that some inputs of a merge have not applied.
func (c *Compactor) redactionsFor(id tenant.ID, s *manifest.State, inputs []*manifest.Entry) (redaction.List, error) {
	applied := s.LastTombstone
	for _, e := range inputs {
		applied = min(applied, e.AppliedTombstones)
	}
	return deletion.Redactions(c.store, cache.New(redactionCacheBytes, nil), id, s.Tombstones, applied)
}
