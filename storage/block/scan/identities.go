package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/spans"
	"github.com/clewtrace/clew/storage/trace"
)

var _ storage.Identifier = (*batch)(nil)

// Identities implements storage.Identifier. Apart from the IDs of all spans, it decodes only the pages
// that contain the given rows.
func (b *batch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	parents, err := b.parentIDs(ctx)
	if err != nil {
		return nil, err
	}
	t, err := b.TraceIDs(ctx)
	if err != nil {
		return nil, err
	}
	return b.identities(ctx, by, t, rows, parents, rows)
}

// identities is like Identities, but takes the parent ID of rows[i] from row at[i] of parents. t must
// include the traces of all the rows.
func (b *batch) identities(ctx context.Context, by trace.Likeness, t *storage.TraceRows, rows []uint32, parents storage.Column, at []uint32) ([][32]byte, error) {
	m := spans.NewIdentifier(ctx, by, t, parents, at)
	defer m.Close()
	first := uint32(0) // first row of the current page, relative to the batch
	for _, g := range b.groups {
		r := b.b.PooledGroup(b.x, g.Number)
		for i := range g.Group.Pages {
			end := first + g.Group.Pages[i].Rows
			n, _ := slices.BinarySearch(rows, end)
			if n > 0 {
				if !b.b.Local() && !r.HasBytes() { // one request rather than one for each column
					if err := r.ReadAll(ctx); err != nil {
						return nil, err
					}
				}
				if err := m.Page(ctx, r, &b.f, i, first, rows[:n]); err != nil {
					return nil, err
				}
			}
			rows, first = rows[n:], end
		}
		r.Release()
	}
	return m.Out, nil
}
