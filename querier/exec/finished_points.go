package exec

import (
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// finishedPoints tracks which points of a running metrics query are final, so that intermediate
// answers show only values that will not change. A point waits for every source with spans in it
// to be merged into the total. A point with a split trace waits until the end. On a nil
// finishedPoints, the methods that record something do nothing.
type finishedPoints struct {
	steps  traceql.Steps
	within storage.TimeRange
	// pending is a difference array: the sum up to a point is the number of things that it waits for.
	pending []int
	sources map[int32]*pendingSource
}

// pendingSource is a source that is not completely in the total.
type pendingSource struct {
	starts  snapshot.Extent
	read    bool
	inForks int // how often a fork got something of it that is not merged yet
}

func newFinishedPoints(steps traceql.Steps, within storage.TimeRange) *finishedPoints {
	return &finishedPoints{steps, within, make([]int, steps.Points+1), map[int32]*pendingSource{}}
}

// add adds n to the number of things that the points of an extent wait for.
func (f *finishedPoints) add(e snapshot.Extent, n int) {
	if e.From <= e.To && e.In(f.within) {
		first, _ := f.steps.Of(max(e.From, f.within.Start))
		last, _ := f.steps.Of(min(e.To, f.within.End-1))
		f.pending[first] += n
		f.pending[last+1] -= n
	}
}

// splitPending records that a split trace has spans in an extent.
func (f *finishedPoints) splitPending(e snapshot.Extent) {
	if f != nil {
		f.add(e, 1)
	}
}

// sourcePending records that a source is still to be read.
func (f *finishedPoints) sourcePending(i int32, b *storage.Bounds) {
	if f != nil {
		f.sources[i] = &pendingSource{starts: snapshot.StartsOf(b)}
		f.add(f.sources[i].starts, 1)
	}
}

// inFork records that a fork gets something of a source.
func (f *finishedPoints) inFork(i int32) { f.sources[i].inForks++ }

// forkMerged records that the total has what a fork had of some sources.
func (f *finishedPoints) forkMerged(sources []int32) {
	for _, i := range sources {
		f.sources[i].inForks--
		f.finishSource(i)
	}
}

// sourceRead records that all of a source is in forks or in the total.
func (f *finishedPoints) sourceRead(i int32) {
	if f != nil {
		f.sources[i].read = true
		f.finishSource(i)
	}
}

func (f *finishedPoints) finishSource(i int32) {
	if s := f.sources[i]; s.read && s.inForks == 0 {
		f.add(s.starts, -1)
	}
}

// finished returns the points that wait for nothing.
func (f *finishedPoints) finished() storage.Bitmap {
	out := storage.NewBitmap(f.steps.Points)
	pending := 0
	for p := range f.steps.Points {
		if pending += f.pending[p]; pending == 0 {
			out.Set(p)
		}
	}
	return out
}
