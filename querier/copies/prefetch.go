package copies

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// prefetch asks for fields of batches that are far away and have some of the traces.
func (c *Comparison) prefetch(ctx context.Context, list []Shared, fields []storage.Field) {
	asked := map[storage.Prefetcher]bool{}
	ask := func(s *Spans, f fragment) {
		if b, ok := s.batches[f.batch].(storage.Prefetcher); ok && !asked[b] {
			asked[b] = true
			b.Prefetch(ctx, fields, false, func() bool { return true })
		}
	}
	for _, s := range list {
		a, b := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
		if a.overlaps(&b) {
			ask(c.Earlier, a)
			ask(c.Later, b)
		}
	}
}
