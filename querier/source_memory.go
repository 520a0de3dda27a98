package querier

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/storage/memory"
)

// sourceMemory remembers what sources contribute to an aggregation.
type sourceMemory[A any] interface {
	// find returns what is remembered of a source, whatever copies it has; nil: nothing.
	find(i int32) *keptCounts
	// recall adds what is remembered of a source to total; nil: nothing is.
	recall(ctx context.Context, i int32, total A) (*keptCounts, error)
	// apart returns what to gather a source with that is to be remembered.
	apart(i int32) (a A, ok bool)
	// add adds what was gathered apart to total. If that is all of the source, it is remembered.
	add(ctx context.Context, i int32, own *scannedSource, apart, total A, all bool) error
	// giveUp is called when there was more than apart can gather.
	giveUp()
}

// splitMemory is a sourceMemory that remembers what traces of several sources contribute, too.
type splitMemory[A any] interface {
	// addSplitTraces adds to total those of a sorted list that can be remembered, and returns the others.
	addSplitTraces(ctx context.Context, list []candidate, total A) ([]candidate, error)
}

// mayRecall reports whether a source need not be opened.
func (a *aggregation[A]) mayRecall(i int32) bool { return a.memory != nil && a.memory.find(i) != nil }

// recall answers from memory for the sources that it can. It returns the others.
func (a *aggregation[A]) recall(ctx context.Context, wave []int32) (left []int32, err error) {
	if a.memory == nil {
		return wave, nil
	}
	for _, i := range wave {
		known, err := a.recallSource(ctx, i)
		if err != nil {
			return nil, err
		}
		if !known {
			left = append(left, i)
		} else if err := a.reportIfDue(); err != nil { // an index may have been read for it
			return nil, err
		}
	}
	return left, nil
}

// recallSource adds what is remembered of a source to a fork, and reports whether anything is.
func (a *aggregation[A]) recallSource(ctx context.Context, i int32) (bool, error) {
	f := a.forks.take()
	defer a.forks.put(f)
	known, err := a.memory.recall(ctx, i, f.gathered)
	if err != nil || known == nil {
		return false, err
	}
	a.mu.Lock()
	a.seen.Spans += known.spans
	a.seen.Traces += known.traces
	a.noteGathered(f, i)
	for _, c := range known.candidates {
		c.found.source = i
		a.split = append(a.split, c)
	}
	if of := &a.plan.sources[i].bounds; a.finished != nil && a.unit == wholeTraces && a.plan.splitDigest(i) != 0 {
		a.finished.addPending(of.MinStart, of.MaxStart, 1) // it is not known when its split traces were
	}
	a.mu.Unlock()
	a.sourceRead(i)
	return true, f.charge(ctx)
}

// noteGathered notes that a fork has spans of a source. a.mu is held.
func (a *aggregation[A]) noteGathered(f *fork[A], i int32) {
	if a.finished != nil {
		f.of = append(f.of, i)
		a.finished.batchCounted(i)
	}
}

// apart returns forks for a source that is to be remembered, else nil.
func (a *aggregation[A]) apart(i int32) *forks[A] {
	if a.memory == nil {
		return nil
	}
	from, ok := a.memory.apart(i)
	if !ok {
		return nil
	}
	return &forks[A]{from: from, perSource: true}
}

// addPerSource adds what was gathered of a source to a fork of the aggregation, also what there is until
// an error, which it returns. If it returns ErrSourceCounts, it has added nothing.
func (a *aggregation[A]) addPerSource(ctx context.Context, i int32, own *scannedSource, apart *forks[A], failed error) error {
	ctx = context.WithoutCancel(ctx) // the step may be over, and the query goes on with what counted
	if apart.invalid {
		return engine.ErrSourceCounts
	}
	if len(apart.free) == 0 {
		apart.put(apart.take())
	}
	first := apart.free[0]
	for _, f := range apart.free[1:] {
		if err := first.gathered.Merge(ctx, f.gathered); err != nil {
			return err
		}
	}
	f := a.forks.take()
	defer a.forks.put(f)
	if err := a.memory.add(ctx, i, own, first.gathered, f.gathered, failed == nil); err != nil {
		return err
	}
	for _, done := range apart.takeAll() {
		memory.Of(ctx).Query().Release(done.charged)
		f.of = append(f.of, done.of...)
	}
	if err := f.charge(ctx); err != nil {
		return err
	}
	return failed
}

// uncount undoes what was noted of a source that could not be gathered apart, and has no other one
// gathered so.
func (a *aggregation[A]) uncount(ctx context.Context, own *scannedSource, apart *forks[A]) {
	a.memory.giveUp()
	spans, traces := own.looked()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen.Spans -= spans
	a.seen.Traces -= traces
	own.counted = nil
	for _, f := range apart.takeAll() {
		memory.Of(ctx).Query().Release(f.charged)
		a.finished.forkMerged(f.of)
	}
}

// looked returns how many spans and traces were looked at.
func (own *scannedSource) looked() (spans, traces int64) {
	for n, t := range own.counted {
		spans += int64(own.batches[n].Rows())
		traces += int64(t.n)
	}
	return spans, traces
}
