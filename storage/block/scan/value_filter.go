package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/valuefilter"
)

var _ valuefilter.Batch = (*batch)(nil)

// Lacks implements valuefilter.Batch. The batches of a part share one lookup.
func (b *batch) Lacks(ctx context.Context, w *valuefilter.Wanted) (bool, error) {
	known, ok := b.matches.Load(w)
	if !ok {
		groups, err := b.b.GroupsWith(ctx, w)
		if err != nil {
			return false, err
		}
		known = groups
		b.matches.Store(w, groups)
	}
	groups := known.(*valuefilter.Groups)
	return !slices.ContainsFunc(b.groups, func(g *rowGroup) bool { return !groups.Lacks(g.Number) }), nil
}

// LacksBytes implements valuefilter.Batch. The shared lookup counts for the first batch of the block.
func (b *batch) LacksBytes(w *valuefilter.Wanted) int64 {
	if b.first == 0 {
		return b.b.MissingFilterBytes(w)
	}
	return 0
}
