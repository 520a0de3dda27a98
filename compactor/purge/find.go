package purge

import (
	"context"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// finding is what a block holds of one deletion.
type finding struct {
	deletion ulid.ULID
	spans    uint64
	unsure   bool // the block could not be read
}

func unreadable(s *manifest.State, e *manifest.Entry) (found []finding) {
	for _, t := range s.Tombstones {
		if t.Seq > e.AppliedTombstones {
			found = append(found, finding{deletion: t.ID, unsure: true})
		}
	}
	return found
}

// findDeleted returns the deletions whose data a block holds. deleted has the traces of all tombstones that
// the block has not applied. For most blocks, the Bloom filters or the time range decide without further reads.
func (c *Checker) findDeleted(ctx context.Context, s *manifest.State, e *manifest.Entry, deleted *deletion.Set) (found []finding, err error) {
	if e.Traces() == 0 {
		return c.findInRollups(ctx, s, e)
	}
	if c.Model != nil {
		return c.findInModel(ctx, s, e)
	}
	cache, _, err := job.ReadingMemory()
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	b, err := block.Open(ctx, backend.BlockObjects(c.Reads, c.ID, e.ID), e.Meta(c.ID), cache)
	if err != nil {
		return nil, err
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		return nil, err
	}
	hasTraces, err := inAny(parts, func(p storage.Source) (bool, error) { return deleted.InSource(ctx, p) })
	for i := 0; i < len(s.Tombstones) && err == nil; i++ {
		t, f, has := &s.Tombstones[i], finding{deletion: s.Tombstones[i].ID}, false
		switch {
		case t.Seq <= e.AppliedTombstones:
		case t.Attribute != "":
			has, err = c.hasAttribute(ctx, t, parts)
		case hasTraces:
			f.spans, err = countSpans(ctx, deletion.Of(c.Store, c.Tombstones, c.ID, t), parts)
			has = f.spans > 0
		}
		if has {
			found = append(found, f)
		}
	}
	if len(found) == 0 && err == nil {
		return findEmptyColumns(ctx, s, e, b)
	}
	return found, err
}

func inAny(parts []storage.Source, has func(storage.Source) (bool, error)) (bool, error) {
	for _, p := range parts {
		if found, err := has(p); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// hasAttribute reports whether a block may hold the attribute that a tombstone redacts.
func (c *Checker) hasAttribute(ctx context.Context, t *manifest.Tombstone, parts []storage.Source) (bool, error) {
	rules, err := deletion.Redactions(c.Store, c.Tombstones, c.ID, []manifest.Tombstone{*t}, 0)
	if err != nil {
		return false, err
	}
	return inAny(parts, func(p storage.Source) (bool, error) { return rules.Affects(ctx, p) })
}

// countSpans returns how many spans of some traces a block has.
func countSpans(ctx context.Context, of *deletion.Set, parts []storage.Source) (spans uint64, err error) {
	for _, p := range parts {
		ordinals, err := ordinalsOf(ctx, of, p.(*block.Part))
		if err != nil {
			return 0, err
		}
		for some := range slices.Chunk(ordinals, 4096) {
			summaries, err := p.Summaries(ctx, some)
			if err != nil {
				return 0, err
			}
			for i := range summaries {
				spans += uint64(summaries[i].Spans)
			}
		}
	}
	return spans, nil
}

func ordinalsOf(ctx context.Context, of *deletion.Set, p *block.Part) (ordinals []uint32, err error) {
	ids, few := of.Listed()
	if few {
		places, err := p.Locate(ctx, ids)
		for _, at := range places {
			if at.Found {
				ordinals = append(ordinals, at.Ordinal)
			}
		}
		return ordinals, err
	}
	var first uint32
	if ids, first, err = p.TraceIDs(ctx); err != nil {
		return nil, err
	}
	found, err := of.Has(ctx, ids)
	for i := range ids {
		if found != nil && found.Has(i) {
			ordinals = append(ordinals, first+uint32(i))
		}
	}
	return ordinals, err
}

// findInModel is findDeleted with a Model.
func (c *Checker) findInModel(ctx context.Context, s *manifest.State, e *manifest.Entry) (found []finding, err error) {
	for i := 0; i < len(s.Tombstones) && err == nil; i++ {
		if t, f := &s.Tombstones[i], (finding{deletion: s.Tombstones[i].ID}); t.Seq > e.AppliedTombstones {
			if f.spans, err = c.Model.DeletedSpans(ctx, e, t); f.spans > 0 {
				found = append(found, f)
			}
		}
	}
	return found, err
}
