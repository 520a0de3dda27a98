package join

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// Prefetch asks for what Open reads of a batch, if that is far away.
func Prefetch(ctx context.Context, b storage.Batch) { prefetch(ctx, b, Fields) }

func prefetch(ctx context.Context, b storage.Batch, fields []storage.Field) {
	if p, ok := b.(storage.Prefetcher); ok {
		p.Prefetch(ctx, fields, false, func() bool { return true })
	}
}
