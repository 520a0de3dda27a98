package merge

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// forgetRedacted keeps the attributes that no span will have from getting a column in the outputs. It would
// be empty, but would take the place of another, and SQL engines would list its key.
func (m *merger) forgetRedacted(ctx context.Context) error {
	kept := map[string]bool{}
	for i := range m.tables.attrs {
		a := &m.tables.attrs[i]
		if !m.opts.Redactions.Covers(spanField(a.key)) {
			continue
		}
		if _, known := kept[a.key]; !known {
			for n := 0; n < len(m.blocks) && !kept[a.key]; n++ {
				var err error
				if kept[a.key], err = keepsKey(ctx, m.blocks[n], m.opts.Redactions, a.key); err != nil {
					return err
				}
			}
		}
		if !kept[a.key] {
			a.rows, a.promoted = 0, 0
		}
	}
	return nil
}

// keepsKey reports whether a span of a block still has an attribute after redaction.
func keepsKey(ctx context.Context, b *read.Block, rules redaction.List, key string) (bool, error) {
	parts, err := b.Parts(ctx)
	if err != nil {
		return false, err
	}
	for _, part := range parts {
		bounds, _ := part.Bounds()
		if slices.ContainsFunc(rules, func(r redaction.Rule) bool { return r.Is(spanField(key)) && bounds.MaxStart < r.StartedBefore }) {
			continue
		}
		batches, err := part.(storage.Scanner).Batches(ctx)
		if err != nil {
			return false, err
		}
		for _, batch := range batches {
			keys, err := redact.Attributes(batch, rules).Keys(ctx, storage.OfSpan)
			if err != nil || slices.Contains(keys, key) {
				return true, err
			}
		}
	}
	return false, nil
}
