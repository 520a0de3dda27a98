package block

import (
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/load"
)

// WithoutValueFilters returns a context in which queries do not use the value filters of the blocks for
// which ignore returns true. ignore must be safe for concurrent use.
func WithoutValueFilters(ctx context.Context, ignore func(ulid.ULID) bool) context.Context {
	return load.WithoutValueFilters(ctx, ignore)
}
