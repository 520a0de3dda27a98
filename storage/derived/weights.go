package derived

import (
	"context"
	"math"

	"github.com/clewtrace/clew/storage"
)

// WeightFields returns the fields that ReadWeights may read.
func WeightFields(context.Context) []storage.Field { return []storage.Field{{Of: storage.OfWeight}} }

// Weights says how many spans each span of a batch stands for. A weight is a multiple of 2^-32, and at
// least 1. The nil value gives every span the weight 1.
type Weights struct {
	column   storage.Column
	byNumber []float64 // indexed by 1 + the value number
}

// ReadWeights returns the weights of the spans of a batch. It returns nil if all are 1.
func ReadWeights(ctx context.Context, b storage.Batch) (*Weights, error) {
	c, err := b.Column(ctx, storage.Field{Of: storage.OfWeight})
	if err != nil || c.Values() == 0 {
		return nil, err
	}
	w := &Weights{c, make([]float64, 1+c.Values())}
	w.byNumber[0] = 1
	for i := range c.Values() {
		w.byNumber[1+i] = math.Float64frombits(c.Value(i).Num)
	}
	return w, nil
}

// Of returns the weight of a row.
func (w *Weights) Of(row int) float64 {
	if w == nil {
		return 1
	}
	return w.byNumber[1+w.column.Number(row)]
}
