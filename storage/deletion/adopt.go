package deletion

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
)

// Adopt stores the record of a deletion from another store, as a deletion of only the traces that it names. The
// record must be past matching.
func Adopt(ctx context.Context, store backend.Store, from *Record) error {
	r := *from
	note := "This deletion came from another store with clew store copy --merge. Here it applies only to the traces that it had found by their IDs."
	if r.Kind == All {
		note += " In that store it applied to all traces."
		r.Kind, r.StartedBefore = ByIDs, 0
	}
	r.Purge.Notes = append(slices.Clip(r.Purge.Notes), note)
	b, err := r.encode()
	if err == nil {
		err = store.Put(ctx, r.key(), b)
	}
	if err != nil {
		return fmt.Errorf("store deletion %s: %w", r.ID, err)
	}
	return nil
}
