package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// Identifier is a Batch that tells which of its spans are equal to those of other batches.
// One of another process returns ErrNotEvaluated if that is of a release which cannot tell.
type Identifier interface {
	Batch
	// Identities returns hashes of some rows, which ascend: trace.Identity, if by is trace.SameMeaning.
	Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error)
}
