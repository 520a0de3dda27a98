package deletion

import (
	"context"
	"strconv"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
)

// Preview tells a dry run what its deletion would do to one place other than the spans.
type Preview struct {
	// Place, such as "the archive", appears in the receipt if Notes fails.
	Place string
	// Notes returns a sentence for each effect, and changes nothing. It is called after matching, while r still
	// has its query and its traces. A dry run outlives the deletion, so the notes must not quote what would go.
	Notes func(ctx context.Context, r *Record) ([]string, error)
}

// Selected returns the traces in r.Traces.
func (r *Record) Selected(store backend.Store) *Set {
	return Of(store, nil, r.Tenant, &manifest.Tombstone{Seq: 1, ID: r.ID, Traces: r.Traces.Inline, Runs: r.Traces.Runs})
}

// CountNote returns the note "WHAT: N.", or none if n is 0.
func CountNote(what string, n int) []string {
	if n == 0 {
		return nil
	}
	return []string{what + ": " + strconv.Itoa(n) + "."}
}
