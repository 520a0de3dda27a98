package backend

import (
	"context"
	"time"
)

// Uploads is implemented by stores in which an upload that was cut short takes space
// that no List shows.
type Uploads interface {
	// DropUploads gives up the uploads of blocks that began before a time by the clock
	// of the store, and returns how many.
	DropUploads(ctx context.Context, before time.Time) (int, error)
}
