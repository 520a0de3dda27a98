package scan

import (
	"math"

	"github.com/clewtrace/clew/storage"
)

// Weights holds the weights of the spans of a batch; see storage.OfWeight.
type Weights struct {
	column   storage.Column
	byNumber []float64 // indexed by 1 + the value number
}

// Weights reads the weights of the spans.
func (r *Scan) Weights() (*Weights, error) {
	c, err := r.Column(storage.Field{Of: storage.OfWeight})
	if err != nil {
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
func (w *Weights) Of(row int) float64 { return w.byNumber[1+w.column.Number(row)] }
