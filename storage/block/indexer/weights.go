package indexer

import (
	"context"

	"github.com/clewtrace/clew/storage/column"
)

// Weights computes the column weight from span_rest. It returns the rows that have a value, and the bits of
// their values.
func (g *RowGroup) Weights(ctx context.Context) (rows []uint32, bits []uint64, err error) {
	c, err := column.NewWeights(ctx, len(g.SpanRest.Vals), func(i int) []byte { return g.SpanRest.Vals[i] })
	if err != nil || c.Values() == 0 {
		return nil, nil, err
	}
	for i, row := range g.SpanRest.Rows {
		if n := c.Number(i); n >= 0 {
			rows, bits = append(rows, row), append(bits, c.Value(n).Num)
		}
	}
	return rows, bits, nil
}
