package querier

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/storage"
)

// batchToRead is a batch of a source with what is gathered of it.
type batchToRead struct {
	n      int
	traces *storage.TraceRows
	engine.CountedRows
	along *storage.TraceRows // those of its remainder, if that is gathered with it
}

// toRead returns batch n with its whole traces. along adds what those with copies have beside them.
func (a *aggregation[A]) toRead(ctx context.Context, own *scannedSource, n int, along bool) (b batchToRead, err error) {
	traces := storage.TraceIDsOf
	if own.splitIn(n) != nil { // then it matters when they were
		traces = func(ctx context.Context, b storage.Batch) (*storage.TraceRows, error) { return b.Traces(ctx) }
	}
	b.n = n
	if b.traces, err = traces(ctx, own.batches[n]); err != nil {
		return b, err
	}
	if b.Only, err = a.scan.wholeIn(ctx, own, n); err != nil || !along {
		return b, err
	}
	for at := range own.skipped[n].Each {
		if !a.plan.excludes(&b.traces.IDs[at]) {
			b.Only.Set(at)
		}
	}
	b.Without = own.copied[n]
	b.along, err = storage.TraceIDsOf(ctx, own.batches[own.remainders[n].batch])
	return b, err
}

// readBatch gathers what a batch has of whole traces, and notes which others may matter.
func (a *aggregation[A]) readBatch(ctx context.Context, i int32, own *scannedSource, n int, to *forks[A]) error {
	ctx, leave := a.plan.limiter.enter(ctx, own.batches[n])
	defer leave()
	_, along := a.remainderAlong(own, n)
	b, err := a.toRead(ctx, own, n, along)
	if err != nil {
		return err
	}
	f := to.take()
	defer to.put(f)
	switch {
	case along:
		err = any(f.gathered).(rowSkipper).ObserveWithout(ctx, own.batches[n], b.Only, b.Without)
	case b.Only == nil || b.Only.Any():
		err = f.gathered.Observe(ctx, own.batches[n], b.Only)
	}
	if err != nil {
		return to.invalidate(err)
	}
	return a.noteRead(ctx, i, own, f, to, b)
}

// noteRead notes batches that a fork has gathered, and which of their split traces may matter.
func (a *aggregation[A]) noteRead(ctx context.Context, i int32, own *scannedSource, f *fork[A], to *forks[A], list ...batchToRead) error {
	a.mu.Lock()
	for _, b := range list {
		own.noteCounted(b.n, b.traces)
		if rest := own.remainders[b.n].batch; b.along != nil {
			own.noteCounted(rest, b.along)
			a.seen.Spans += int64(own.batches[rest].Rows())
			a.seen.Traces += int64(len(b.along.IDs))
		}
	}
	a.mu.Unlock()
	if err := f.charge(ctx); err != nil {
		if to.perSource { // which takes more than to count the source with others
			err = to.invalidate(engine.ErrSourceCounts)
		}
		return err
	}
	for _, b := range list {
		if err := a.noteSplit(ctx, i, own, f, b.n, b.traces); err != nil {
			return err
		}
	}
	return nil
}

func (a *aggregation[A]) noteSplit(ctx context.Context, i int32, own *scannedSource, f *fork[A], n int, t *storage.TraceRows) (err error) {
	var mayMatter storage.Bitmap
	if split := own.splitIn(n); split != nil {
		if mayMatter, err = f.gathered.MayMatch(ctx, own.batches[n], split); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for at := range mayMatter.Each {
		c := candidateAt(t, uint32(at), i)
		if a.split = append(a.split, c); a.memory != nil {
			own.candidates = append(own.candidates, c)
		}
	}
	a.noteGathered(f, i)
	if a.finished != nil {
		for at := range own.splitIn(n).Each { // also those that only another fragment makes a candidate
			a.finished.addPending(t.Start[at], max(t.Start[at], t.End[at]), 1)
		}
	}
	a.seen.Spans += int64(own.batches[n].Rows())
	a.seen.Traces += int64(len(t.IDs))
	return nil
}
