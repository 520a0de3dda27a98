package deletion

import (
	"fmt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
)

// Redactions returns the rules of the tombstones that redact an attribute and have a sequence number above
// applied. c is as for Deleted.
func Redactions(store backend.Store, c *cache.Cache, id tenant.ID, tombstones []manifest.Tombstone, applied uint64) (list redaction.List, err error) {
	for i := range tombstones {
		if t := &tombstones[i]; t.Seq > applied && t.Attribute != "" {
			rule, err := Redaction(store, c, id, t)
			if err != nil {
				return nil, err
			}
			list = append(list, rule)
		}
	}
	return list, nil
}

// Redaction returns the rule of a tombstone that redacts an attribute.
func Redaction(store backend.Store, c *cache.Cache, id tenant.ID, t *manifest.Tombstone) (r redaction.Rule, err error) {
	if r.Attribute, err = redaction.ParseAttribute(t.Attribute); err != nil {
		return r, fmt.Errorf("tombstone of deletion %s: %w", t.ID, err)
	}
	if r.StartedBefore = t.StartedBefore; t.Count() > 0 {
		r.Traces = Of(store, c, id, t)
	}
	return r, nil
}
