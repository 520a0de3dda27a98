package duplicates

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// prepare selects the traces to read next, and prefetches the given fields from remote batches.
func (c *Comparison) prepare(ctx context.Context, list []Shared, fields []storage.Field) {
	list = slices.DeleteFunc(slices.Clone(list), func(s Shared) bool {
		a, b := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
		return !a.overlaps(&b)
	})
	c.Earlier.want(list, func(s Shared) uint32 { return s.Earlier })
	c.Later.want(list, func(s Shared) uint32 { return s.Later })
	prefetched := map[storage.Prefetcher]bool{}
	prefetch := func(s *Spans, f fragment) {
		if b, ok := s.batches[f.batch].(storage.Prefetcher); ok && !prefetched[b] {
			prefetched[b] = true
			b.Prefetch(ctx, fields, false, func() bool { return true })
		}
	}
	for _, s := range list {
		prefetch(c.Earlier, c.Earlier.fragment(s.Earlier))
		prefetch(c.Later, c.Later.fragment(s.Later))
	}
}
