package backend

import (
	"context"
	"time"
)

// Uploads is implemented by stores in which an interrupted upload uses space that List does not show.
type Uploads interface {
	// DropUploads aborts the block uploads whose keys have a prefix and that started before the given time, by the
	// store's clock, and returns their number.
	DropUploads(ctx context.Context, prefix string, before time.Time) (int, error)
}

// Retaining is implemented by stores that can be set to keep the objects that Clew deletes or replaces.
type Retaining interface {
	// KeepsDeleted names the setting by which the store keeps them, or returns "".
	KeepsDeleted(ctx context.Context) (string, error)
}
