package querier

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/storage"
)

// farCounter is an aggregator that has many batches of another process counted there at once.
type farCounter interface {
	ObserveFar(ctx context.Context, batches []storage.Batch, rows []engine.CountedRows) (done bool, err error)
}

// farBatches is how many: half a million spans, of which compare() takes one processor of the ingester
// for about a third of a second.
const farBatches = 32

func (a *aggregation[A]) countsFar(own *scannedSource) bool {
	_, ok := any(a.total).(farCounter)
	return ok && own.far()
}

// readFar is readBatch of farBatches from one on, and of their remainders.
func (a *aggregation[A]) readFar(ctx context.Context, i int32, own *scannedSource, first int, to *forks[A]) error {
	end := min(first+farBatches, len(own.all))
	done, err := a.readAtOnce(ctx, i, own, first, end, to)
	for n := first; n < end && !done && err == nil; n++ {
		err = a.readBatch(ctx, i, own, n, to)
		if rest, has := own.remainders[n]; has && err == nil {
			err = a.readBatch(ctx, i, own, rest.batch, to)
		}
	}
	if err != nil {
		return err
	}
	return a.reportIfDue()
}

// readAtOnce gathers the batches [first, end) with one request. done is false if their process does not answer it.
func (a *aggregation[A]) readAtOnce(ctx context.Context, i int32, own *scannedSource, first, end int, to *forks[A]) (done bool, err error) {
	ctx, leave := a.plan.limiter.enter(ctx, own.batches[first])
	defer leave()
	list, rows := make([]batchToRead, end-first), make([]engine.CountedRows, end-first)
	for k := range list {
		_, along := own.remainders[first+k]
		if list[k], err = a.toRead(ctx, own, first+k, along); err != nil {
			return true, err
		}
		rows[k] = list[k].CountedRows
	}
	f := to.take()
	defer to.put(f)
	if done, err := any(f.gathered).(farCounter).ObserveFar(ctx, own.batches[first:end], rows); !done || err != nil {
		return done, to.invalidate(err)
	}
	return true, a.noteRead(ctx, i, own, f, to, list...)
}
