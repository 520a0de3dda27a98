package columns

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// weights reads the weights from the spans' extra bytes.
func (b *batch) weights(ctx context.Context) (storage.Column, error) {
	if !b.r.mayHaveWeights {
		return column.NewSparse(len(b.r.rows)), nil
	}
	return column.NewWeights(ctx, len(b.r.rows), func(row int) []byte {
		if b.r.flags[row]&hasExtra == 0 {
			return nil
		}
		return b.s.ExtraOf(b.s.Row(b.r.rows[row]))
	})
}
