package compactor

import (
	"context"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
)

// Model stands in for the work on spans, in a simulation whose blocks have no objects. Planning, sharing,
// scheduling and all changes of the manifest stay as they are. Options.Judge and Options.Correct replace the
// rest of that work.
type Model interface {
	// Merge writes and verifies the outputs of a merge.
	Merge(ctx context.Context, inputs []*manifest.Entry, o block.MergeOptions) (*block.Merged, error)
	// DeletedSpans searches a block for the traces of a tombstone.
	DeletedSpans(ctx context.Context, e *manifest.Entry, t *manifest.Tombstone) (uint64, error)
	// Index runs a task of the segmented trace index, and must write its object.
	Index(ctx context.Context, t segments.Task) error
	// Compare searches two blocks for duplicates.
	Compare(ctx context.Context, earlier, later *manifest.Entry) error
}

// findInModel is findDeleted with a Model.
func (c *Compactor) findInModel(ctx context.Context, s *manifest.State, e *manifest.Entry) (found []finding, err error) {
	for i := 0; i < len(s.Tombstones) && err == nil; i++ {
		if t, f := &s.Tombstones[i], (finding{deletion: s.Tombstones[i].ID}); t.Seq > e.AppliedTombstones {
			if f.spans, err = c.opts.Model.DeletedSpans(ctx, e, t); f.spans > 0 {
				found = append(found, f)
			}
		}
	}
	return found, err
}
