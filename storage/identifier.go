package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// Identifier is a Batch that hashes its spans, so that duplicates can be detected across batches. A remote
// batch returns ErrNotEvaluated if its process computes other hashes.
type Identifier interface {
	Batch
	// Identities returns a hash for each of the rows, which must be ascending. If by is trace.SameMeaning,
	// the hash is trace.Identity.
	Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error)
}
