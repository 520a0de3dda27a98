package storage

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// Identifier is a Batch that tells which of its spans are equal to those of other batches.
// All batches of this process are one.
type Identifier interface {
	Batch
	// Identities returns hashes of some rows, which ascend: trace.Identity, if by is trace.SameMeaning.
	Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error)
}
