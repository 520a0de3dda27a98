package scan

import "github.com/clewtrace/clew/storage/derived"

// Weights holds the weights of the spans of a batch.
type Weights struct{ *derived.Weights }

// Weights reads the weights of the spans, by the rules in the context. Without an error, the result is not
// nil.
func (r *Scan) Weights() (w *Weights, err error) {
	w = new(Weights)
	return w, r.WhileReading(func() (err error) {
		w.Weights, err = derived.ReadWeights(r.Ctx, r.Batch)
		return err
	})
}
