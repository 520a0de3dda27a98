package scan

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/object"
)

var _ storage.ParentlessLister = (*batch)(nil)

// Parentless implements storage.ParentlessLister. It does not read span IDs, which take up most of a
// block. That works because a parent ID is stored only if the tree does not determine it. See parentIDs.
func (b *batch) Parentless(ctx context.Context) (*storage.Parentless, error) {
	out, first := storage.NewParentless(b.rows), 0
	for _, g := range b.groups {
		up, err := g.column(ctx, b.f.ParentDelta, b.f.ParentSpanID)
		if err != nil {
			return nil, err
		}
		if up.Present != nil {
			return nil, g.ColumnError(b.f.ParentDelta, object.Corruptf("rows without a number"))
		}
		named, err := g.column(ctx, b.f.ParentSpanID)
		if err != nil {
			return nil, err
		}
		for row := range up.Zeros {
			if _, ok := named.Index(row); !ok {
				out.Add(first+row, true)
			}
		}
		for i, row := range named.Each {
			if [8]byte(named.Bytes(i)) == [8]byte{} {
				out.Add(first+row, up.NumberOf(row) == 0)
			}
		}
		first += up.Rows
	}
	return out, nil
}
