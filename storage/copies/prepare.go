package copies

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// prepare says which fields of which traces are read next, and asks for those that are far away.
func (c *Comparison) prepare(ctx context.Context, list []Shared, fields []storage.Field) {
	list = slices.DeleteFunc(slices.Clone(list), func(s Shared) bool {
		a, b := c.Earlier.fragment(s.Earlier), c.Later.fragment(s.Later)
		return !a.overlaps(&b)
	})
	c.Earlier.want(list, func(s Shared) uint32 { return s.Earlier })
	c.Later.want(list, func(s Shared) uint32 { return s.Later })
	asked := map[storage.Prefetcher]bool{}
	ask := func(s *Spans, f fragment) {
		if b, ok := s.batches[f.batch].(storage.Prefetcher); ok && !asked[b] {
			asked[b] = true
			b.Prefetch(ctx, fields, false, func() bool { return true })
		}
	}
	for _, s := range list {
		ask(c.Earlier, c.Earlier.fragment(s.Earlier))
		ask(c.Later, c.Later.fragment(s.Later))
	}
}
