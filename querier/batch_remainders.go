package querier

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// What traces with copies have beside them is a batch of its own (skipCopied), whose columns are
// those of the batch that it is from. Of a block or of live columns in this process both are
// counted at once, so that these are read once.

// rowSkipper is an aggregator that can pass over single rows.
type rowSkipper interface {
	ObserveWithout(ctx context.Context, b storage.Batch, only, rows storage.Bitmap) error
}

// remainderAlong returns the batch that is counted along with batch n, if there is one.
func (a *aggregation[A]) remainderAlong(own *scannedSource, n int) (batch int, ok bool) {
	rest, has := own.remainders[n]
	_, near := own.batches[n].(storage.Counted)
	_, skips := any(a.total).(rowSkipper)
	return rest.batch, has && near && skips
}
