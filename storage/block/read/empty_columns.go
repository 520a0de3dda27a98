package read

import (
	"context"

	"github.com/clewtrace/clew/storage/block/index"
)

// HasEmptyColumns reports whether a promoted column has no values. A merge chooses the columns before it knows
// which spans each output gets, so such a column has an attribute key from the spans of another block.
func (b *Block) HasEmptyColumns(ctx context.Context) (bool, error) {
	x, _, err := b.DecodeSections(ctx, index.Sections(index.SectionShapes))
	if err != nil {
		return false, b.IndexError(err)
	}
	used := make([]bool, len(x.Columns))
	for i := range x.Tables.Shapes {
		for _, a := range x.Tables.Shapes[i].Attrs {
			if a.Column >= 0 {
				used[a.Column] = true
			}
		}
	}
	for i := range x.Columns {
		if x.Columns[i].Attr && !used[i] {
			return true, nil
		}
	}
	return false, nil
}
