package querier

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// What traces with copies have beside them is a batch of its own (skipCopied), whose columns are
// those of the batch that it is from. Both are counted at once, so that these are read once;
// of batches in another process by readFar.

// rowSkipper is an aggregator that can pass over single rows.
type rowSkipper interface {
	ObserveWithout(ctx context.Context, b storage.Batch, only, rows storage.Bitmap) error
}

// remainderAlong returns the batch that is counted along with batch n, if there is one.
func (a *aggregation[A]) remainderAlong(own *scannedSource, n int) (batch int, ok bool) {
	rest, has := own.remainders[n]
	_, far := own.batches[n].(storage.Evaluator)
	_, skips := any(a.total).(rowSkipper)
	return rest.batch, has && !far && skips
}
