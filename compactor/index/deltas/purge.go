package deltas

import (
	"context"

	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// Delete deletes the edge deltas and the summaries of the blocks that are not in the manifest, those with counts
// that alsoIf selects, and the outdated summaries of days.
func (ix *Index) Delete(ctx context.Context, alsoIf func(corrections.Name) bool) error {
	selected := map[corrections.Name]bool{}
	if err := corrections.Each(ctx, ix.Store, ix.ID, func(n corrections.Name, empty bool) { selected[n] = !empty && alsoIf(n) }); err != nil || len(selected) == 0 {
		return err
	}
	s, err := ix.Manifests.Read(ctx, ix.ID, 0) // it has the blocks of all that were listed, unless they are gone
	if err != nil {
		return err
	}
	listed := &correctedBlocks{stored: selected}
	if err := ix.keepCorrections(ctx, listed, func(n corrections.Name) bool { return !selected[n] && s.Block(n.Block) != nil }); err != nil {
		return err
	}
	return ix.deleteOutdatedDays(ctx, listed)
}

// Recomputation replaces the edge deltas after a deletion.
type Recomputation struct {
	ix    *Index
	known *correctedBlocks
}

// Recompute forgets which edge deltas were current. Later calls of Update go on with the same Recomputation.
func (ix *Index) Recompute(ctx context.Context) (*Recomputation, error) {
	stored, err := corrections.List(ctx, ix.Store, ix.ID)
	if err != nil {
		return nil, err
	}
	ix.known = &correctedBlocks{stored: stored, made: map[corrections.Name]int{}}
	return &Recomputation{ix, ix.known}, nil
}

// Continue computes edge deltas for a limited time. more is true if it has made progress, but has not finished.
func (r *Recomputation) Continue(ctx context.Context, s *manifest.State) (more bool, err error) {
	if r.ix.Correct == nil || !r.known.done.IsZero() {
		return false, nil
	}
	made := len(r.known.made)
	err = r.ix.correct(ctx, s, r.known)
	return err == nil && r.known.done.IsZero() && len(r.known.made) > made, err
}

// Finish deletes the earlier edge deltas, unless a complete run has already deleted those that are outdated.
func (r *Recomputation) Finish(ctx context.Context, earlier map[corrections.Name]bool) (err error) {
	if !r.known.done.IsZero() {
		return nil
	}
	if r.known.stored, err = corrections.List(ctx, r.ix.Store, r.ix.ID); err != nil {
		return err
	}
	return r.ix.keepCorrections(ctx, r.known, func(n corrections.Name) bool { return !earlier[n] || n.Kind.IsSummary() })
}
