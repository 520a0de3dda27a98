package read

import (
	"context"
	"math/bits"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// hasRemoved reports whether the block has rollups of removed rows.
func (b *Block) hasRemoved(ctx context.Context) (bool, error) {
	h, err := b.Header(ctx)
	if err != nil {
		return false, err
	}
	var found index.SectionSet
	for _, s := range h.Sections {
		if index.RemovedSections.Has(s.ID) {
			found |= 1 << s.ID
		}
	}
	if missing := index.RemovedSections &^ found; found != 0 && missing != 0 {
		return false, object.Corruptf("section %d is missing", bits.TrailingZeros64(uint64(missing)))
	}
	return found != 0, nil
}

// Removed returns all rollups of the block's removed rows, or nil if it has none. It checks that they are
// well-formed, and does not cache them: queries use Part.RemovedRollup.
func (b *Block) Removed(ctx context.Context) (*rollups.Built, error) {
	if ok, err := b.hasRemoved(ctx); !ok {
		return nil, err
	}
	x, _, err := b.DecodeSections(ctx, index.RemovedSections)
	if err != nil {
		return nil, err
	}
	return x.Removed, x.CheckRollups()
}

// RemovedRollup returns the stored counts of the spans that retention has removed from the part. r.Series is
// empty if there are none. A query must add them to the counts of the part's rows, whether it gets those
// from Rollup or by scanning.
//
// Removed spans cannot be counted again. exact is false if the view needs other rules than those that they
// were counted by, or span names or edges that were not kept. The answer must then say so. Counts
// that are not current are converted. For a view that needs environments, see Stored.WithKnownEnvironments.
func (p *Part) RemovedRollup(ctx context.Context, subject rollups.Subject, v rollups.View) (r rollups.Stored, exact bool, err error) {
	if ok, err := p.b.hasRemoved(ctx); err != nil {
		return r, false, p.b.IndexError(err)
	} else if !ok {
		return r, true, nil
	}
	tier := v.Tier()
	removed, err := p.b.removedSection(ctx, subject, tier)
	if err != nil {
		return r, false, err
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return r, false, err
	}
	removed = removed.Converted(rules)
	series := removed.Series[subject][tier][index.PartNumber(p.outOfWindow)]
	r, exact = removed.Serves(rules, subject, &v, series)
	exact = exact && !removed.HidesConversion(subject, &v, series)
	if subject == rollups.Edges && v.By&rollups.ByEnvironment != 0 && !v.OneEnvironment && removed.FoldedEnvironments {
		exact = false // negative counts that were folded no longer cancel those of other blocks
	}
	return rollups.Stored{Series: series, Info: r.Info, Folded: r.Folded}, (exact || len(series) == 0) && len(r.Uncounted) == 0, nil
}

// removedSection returns the rollups of removed rows with only one of their sections.
func (b *Block) removedSection(ctx context.Context, subject rollups.Subject, tier rollups.Tier) (*rollups.Built, error) {
	section := index.RemovedSection(subject, tier)
	removed, err := cache.Load(ctx, b.Cache, b.Key(cache.Rollup, 0, int(section)), func() (*rollups.Built, int64, error) {
		x, bytes, err := b.DecodeSections(ctx, index.Sections(section))
		if err != nil {
			return nil, 0, err
		}
		return x.Removed, 512 + bytes, nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return removed, nil
}
