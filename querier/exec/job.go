// Package exec executes the queries that aggregate all spans of a time range: TraceQL metrics,
// compare(), tag names and values, and the rollups of package rollup.
//
// A Job takes its sources in rounds (snapshot.Snapshot.Rounds). In each round it has the views
// prepared, asks the planner for a method for each, and reads them concurrently. Meanwhile it
// requests what later rounds need from the store. Afterwards it joins the split traces. If a source
// fails on which others relied, it starts again without it, if there is time for that.
package exec

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// Aggregator accumulates the result of a query. One goroutine at a time uses it.
type Aggregator[A any] interface {
	// Fork returns an empty aggregator for the same query. It is safe for concurrent use.
	Fork() A
	// Merge adds a fork, which is not used again.
	Merge(ctx context.Context, fork A) error
	// Reads returns the fields that the query may read of a batch. It is safe for concurrent use.
	Reads(ctx context.Context, b storage.Batch) []storage.Field
	// Bytes estimates how much the query reads of a batch. It is safe for concurrent use.
	Bytes(b storage.Batch) int64
}

// Job is one aggregating query. The caller sets the exported fields, calls Run, and reads Total.
type Job[A Aggregator[A]] struct {
	Set     *view.Set
	Needs   plan.Needs
	Unit    view.Unit
	Sources []int32
	Empty   A

	// Observe adds the rows that count in a batch. After an error it may have added some of them.
	Observe func(ctx context.Context, to A, b *view.Batch) error
	// MayMatch returns those of some split traces that may matter once they are joined. Only
	// view.Traces needs it.
	MayMatch func(a A, ctx context.Context, b storage.Batch, traces storage.Bitmap) (storage.Bitmap, error)
	// Programs are the pipelines that may relate spans. The job also joins the traces of view.Set.Straddling for them.
	Programs []*engine.Program
	// Rollup adds a view from its rollups. If ok is false it has added nothing, and the view is scanned.
	Rollup func(ctx context.Context, to A, v view.View) (ok bool, err error)
	// RollupNeeds, if not nil, says what Rollup reads of a block. The view may not be prepared.
	RollupNeeds func(v view.View) snapshot.Needs
	// Summary, if not nil, returns what a view's summary contributes, with the view's weight. If it returns nil, the
	// view is scanned.
	Summary func(ctx context.Context, v view.View) *Partial[A]
	// SummaryOf is what Summary reads.
	SummaryOf view.Summary
	// Pushdown, if not nil, has several batches of a remote source evaluated with one request. If
	// done is false it has added nothing, and Observe gets each batch.
	Pushdown func(ctx context.Context, to A, batches []view.Batch) (done bool, err error)
	// Multiply, if not nil, has everything in an aggregator count n times. The job then applies the weights
	// of the traces that retention rules have kept, except to what Rollup adds.
	Multiply func(a A, n uint32)
	// Partials, if not nil, has each view aggregated by itself, so that its result can be cached.
	Partials Partials[A]
	// PartialKey, if not nil, returns a key that identifies the query of Partials and some inputs.
	PartialKey func(inputs cache.Digest) cache.Key

	// Views, if not nil, divides sources into the views that are read. By default each is one.
	Views func(ctx context.Context, sources []int32) ([]view.View, error)
	// BeforePass and BeforeRound, if not nil, are called at the start of each pass and each round.
	BeforePass  func()
	BeforeRound func(ctx context.Context, sources []int32) error
	// First, if not nil, adds to Total what is in no source, before each pass reads any.
	First func(ctx context.Context) error
	// Days are read instead of their blocks. AddDay adds one to Total, concurrently with others. If ok is false it
	// has added nothing, and the blocks are read.
	Days   []*view.Day
	AddDay func(ctx context.Context, d *view.Day) (ok bool, err error)
	// AddSplit, if not nil, adds some of the split traces to Total, and returns the others.
	AddSplit func(ctx context.Context, traces []split.Trace) ([]split.Trace, error)
	// AddMerged, if not nil, takes the place of Total.Merge for a fork with merged copies, whose traces have a weight.
	AddMerged func(ctx context.Context, fork A, weight uint32) error
	// AfterPass, if not nil, adds what depends on several sources. If a source fails meanwhile,
	// the job starts again.
	AfterPass func(ctx context.Context) error
	// RefersToBatches says that an aggregator holds batches that it has observed. A Partial does not.
	RefersToBatches bool

	// Total is the result. While the job runs, it lacks what forks hold.
	Total A

	charged      int64       // for Total
	chargedSplit int64       // for seen.Split
	keepsOpen    atomic.Bool // the result refers to batches of a block
	// busy is how long the pass has taken, without the time in which it only waited for sources that hung.
	busy  time.Duration
	forks forks[A]
	inUse chan struct{} // limits those that are in use, of which a round of small blocks would take hundreds
	turns chan struct{} // limits the large forks that are in use

	forecast *snapshot.Forecast // of the pass

	progressMu sync.Mutex // one goroutine at a time reports progress
	progress   *snapshot.Progress

	mu     sync.Mutex // guards what follows, and Completeness.SourcesRead of the Set
	seen   Seen
	points *finishedPoints // nil unless a metrics query reports progress
	worked time.Time       // when the round last finished a batch or a view
}

// Seen is what a job has looked at.
type Seen struct {
	Spans, Traces int64
	Split         []split.Trace // those that may matter, and that the aggregate leaves out
}

// divide lets a query share its work with other queriers, if its task says so.
func divide(ctx context.Context, s *view.Set, wholeTraces bool, within storage.TimeRange, cost plan.Cost) error {
	if wholeTraces {
		return s.DivideTraces(ctx, within, cost)
	}
	return s.Divide(within, cost)
}

// Run executes the job.
func (j *Job[A]) Run(ctx context.Context) error {
	s := j.Set
	for {
		again, err := j.pass(ctx)
		if err != nil {
			return err
		}
		if !again {
			s.Completeness.SourcesRead = len(s.Working(j.Sources))
			return ctx.Err()
		}
		memory.Of(ctx).Query().Release(j.charged + j.chargedSplit)
		j.charged, j.chargedSplit, j.seen, j.progress, j.points = 0, 0, Seen{}, nil, nil // what was reported as final must not change
	}
}

// pass aggregates all sources once. It returns whether the job must start again.
func (j *Job[A]) pass(ctx context.Context) (again bool, err error) {
	s := j.Set
	s.Begin(j.Unit, j.Sources)
	j.inUse = make(chan struct{}, max(s.Concurrency, ConcurrentBatches))
	j.turns = make(chan struct{}, ConcurrentBatches)
	j.Total, j.forks.from, j.busy = j.Empty.Fork(), j.Empty, 0
	if j.BeforePass != nil {
		j.BeforePass()
	}
	if j.First != nil {
		if err := j.First(ctx); err != nil {
			return false, err
		}
	}
	for _, i := range j.Sources {
		j.points.sourcePending(i, &s.Sources[i].Bounds)
	}
	left, err := j.addDays(ctx)
	if err != nil {
		return false, err
	}
	j.forecast = s.NewForecast(ctx, left, plan.Scans(j.Needs, s.Rules))
	j.skipLikelyCached(left)
	if err := j.rounds(ctx, left); err != nil {
		return false, err
	}
	if err := j.addMerged(ctx); err != nil {
		return false, err
	}
	if j.mustRepeat(ctx) {
		return true, nil
	}
	if err := j.addSplitTraces(ctx); err != nil || j.AfterPass == nil {
		return j.mustRepeat(ctx), err
	}
	failures := s.Failures()
	err = j.AfterPass(ctx)
	return s.Stale() || failures != s.Failures(), err
}

// mustRepeat reports whether a source has failed on which others relied, and another pass would help.
// A pass that runs out of time loses more sources than the first, and at last all of them. So a job
// without the time for another keeps its result, which lacks only spans that the failed sources have.
// AfterPass needs a consistent result in any case.
func (j *Job[A]) mustRepeat(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return j.Set.Stale() && (j.AfterPass != nil || !limited || !j.Set.NearlyOver(ctx) && time.Until(deadline) > 2*j.busy)
}

// rounds reads some sources.
func (j *Job[A]) rounds(ctx context.Context, left []int32) error {
	ahead := j.Set.NewLookahead(ctx)
	defer ahead.Stop()
	ahead.RequestHeaders(left, j.likelyNeeds)
	for round := range j.Set.Rounds(ctx, left) {
		left = left[len(round):]
		if err := j.round(ctx, round, ahead, left); err != nil {
			return err
		}
		ahead.Pass(round)
	}
	return nil
}

// round plans and reads some sources, and looks ahead at later ones.
func (j *Job[A]) round(ctx context.Context, sources []int32, ahead *snapshot.Lookahead, later []int32) error {
	s := j.Set
	if !j.keepsOpen.Load() {
		s.FreeMemory(ctx)
	}
	views, err := j.prepare(ctx, sources)
	if err != nil {
		return err
	}
	facts, cached := make([]plan.Source, len(views)), make([]*Partial[A], len(views))
	for k, v := range views {
		if v.HasMergedSpans() {
			j.points.splitPending(snapshot.StartsOf(v.Bounds()))
		}
		if j.Partials != nil {
			cached[k] = j.Partials.Lookup(v)
		}
		facts[k] = j.factsOf(v)
		facts[k].Cached = cached[k] != nil
	}
	began := time.Now()
	j.worked = began
	defer func() { j.busy += j.worked.Sub(began) }()
	var toRead []view.View
	var methods []plan.Method
	for k, method := range plan.Build(j.Needs, facts, s.Rules).Methods {
		switch {
		case method == plan.Cached:
			err = j.addCached(ctx, views[k], cached[k])
		case !s.NearlyOver(ctx):
			toRead, methods = append(toRead, views[k]), append(methods, method)
		case j.Partials != nil:
			s.Fail(views[k].Source, storage.ErrAskAgain)
		default:
			s.Fail(views[k].Source, storage.ErrNoTime)
		}
		if err != nil {
			return err
		}
	}
	jobs := view.SourcesOf(toRead)
	ahead.Request(jobs, j.likelyNeeds)
	// Whether a later source is cached is known only once it is prepared. A refreshed query lacks only the newest.
	if len(jobs) > 0 && jobs[len(jobs)-1] == views[len(views)-1].Source {
		ahead.Request(later, j.likelyNeeds)
	}
	atOnce := s.AtOnce(ctx, jobs)
	err = s.ReadN(ctx, jobs, atOnce, func(ctx context.Context, k int, _ storage.Source) error {
		return j.read(ctx, reading{toRead[k], methods[k], max(1, ConcurrentBatches/atOnce)})
	})
	if err == nil {
		err = j.mergeForks(ctx)
	}
	if err != nil {
		return err
	}
	for _, p := range j.Programs {
		list, err := s.Straddling(ctx, view.SourcesOf(views), p, nil)
		if err != nil {
			return err
		}
		j.seen.Split = append(j.seen.Split, list...)
	}
	return cmp.Or(ctx.Err(), j.chargeSplit(ctx))
}

// chargeSplit charges the query for what the list of split traces has grown by.
func (j *Job[A]) chargeSplit(ctx context.Context) error {
	more := int64(cap(j.seen.Split))*split.TraceBytes - j.chargedSplit
	j.chargedSplit += more
	return memory.Of(ctx).Query().Grown(more)
}

func (j *Job[A]) factsOf(v view.View) plan.Source {
	summarized := j.Summary != nil && v.MayHave(j.SummaryOf.Kind)
	return plan.Source{Rollups: v.Rollups(), Summary: summarized, Remote: v.Remote()}
}

// likelyNeeds returns what the job reads of a block that is not cached. Preparing the block may change that.
func (j *Job[A]) likelyNeeds(source int32) (n snapshot.Needs) {
	v := j.Set.View(source)
	switch method := plan.Build(j.Needs, []plan.Source{j.factsOf(v)}, j.Set.Rules).Methods[0]; {
	case method == plan.Rollup && j.RollupNeeds != nil:
		return j.RollupNeeds(v)
	case method == plan.Summary:
		return snapshot.Needs{Summary: v.SummaryAhead(j.SummaryOf)}
	case method != plan.Scan:
		return n
	}
	n.AddScan()
	if j.Needs.SomeSpans || j.Unit == view.Spans || j.Unit == view.Traces {
		n.AddTraces()
	}
	if j.Set.OneIn(source) == 0 {
		n.Columns = j.Empty.Reads
	}
	return n
}

// prepare returns the views of those of some sources that can be read.
func (j *Job[A]) prepare(ctx context.Context, sources []int32) (views []view.View, err error) {
	s := j.Set
	if j.BeforeRound != nil {
		if err := j.BeforeRound(ctx, sources); err != nil {
			return nil, err
		}
	}
	if err := s.Prepare(ctx, s.Working(sources)); err != nil {
		return nil, err
	}
	if j.Views != nil {
		return j.Views(ctx, s.Working(sources))
	}
	for _, i := range s.Working(sources) {
		views = append(views, s.View(i))
	}
	return views, nil
}

// SplitStep is what explain calls joining and aggregating split traces.
const SplitStep = "count traces of several sources"

// addSplitTraces joins the split traces that may matter, and adds them.
func (j *Job[A]) addSplitTraces(ctx context.Context) error {
	list, err := j.tracesToJoin(ctx)
	if err == nil {
		list, err = j.addWeightedSplit(ctx, list)
	}
	if err == nil {
		list, err = split.Distinct(ctx, list)
	}
	if err == nil && len(list) > 0 && j.AddSplit != nil {
		list, err = j.AddSplit(ctx, list)
	}
	if err != nil || len(list) == 0 {
		return err
	}
	return j.addJoined(ctx, list, 1)
}

// addJoined joins distinct traces of the same weight, and adds them.
func (j *Job[A]) addJoined(ctx context.Context, list []split.Trace, weight uint32) error {
	var mu sync.Mutex // guards Total
	return joinAll(ctx, j.Set, list, func(ctx context.Context, b storage.Batch) error {
		snapshot.Expect(ctx, func() int64 { return j.Empty.Bytes(b) })
		f := j.Empty.Fork()
		if err := j.observe(ctx, f, &view.Batch{Spans: b}, weight); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if err := j.Total.Merge(ctx, f); err != nil {
			return err
		}
		_ = j.chargeTotal(ctx) // the memory is charged even on an error, after which these traces would be added again
		return nil
	})
}

// joinAll locates and joins traces, as a step of the query.
func joinAll(ctx context.Context, s *view.Set, list []split.Trace, observe func(context.Context, storage.Batch) error) error {
	if err := s.Split.Locate(ctx, list); err != nil {
		return err
	}
	return s.Step(ctx, SplitStep, "", func(ctx context.Context, step *traceql.PlanStep) error {
		var mu sync.Mutex // guards step
		return s.Join(ctx, list, view.Joining{Whole: func(ctx context.Context, b storage.Batch) error {
			err := observe(ctx, b)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				step.Spans += int64(b.Rows())
			}
			return err
		}})
	})
}

// onProgress has report called at intervals, when Total has what was aggregated so far.
func (j *Job[A]) onProgress(ctx context.Context, report func() error) {
	j.progress = j.Set.NewProgress(func() error {
		if err := j.mergeForks(ctx); err != nil {
			return err
		}
		return report()
	})
}

// advanced is called after each batch and each view. It reports progress if it is time, unless another
// goroutine is doing so.
func (j *Job[A]) advanced() error {
	j.mu.Lock()
	j.worked = time.Now()
	j.mu.Unlock()
	if j.progress == nil || !j.progressMu.TryLock() {
		return nil
	}
	defer j.progressMu.Unlock()
	return j.progress.ReportIfDue()
}

// completeness says what was looked at so far.
func (j *Job[A]) completeness() traceql.Completeness {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.Set.Reported(traceql.Completeness{Completeness: j.Set.Completeness, Spans: j.seen.Spans, Traces: j.seen.Traces})
}

// completenessOf is completeness when the job has covered a time range.
func (j *Job[A]) completenessOf(t storage.TimeRange) traceql.Completeness {
	c := j.completeness()
	c.Oldest, c.Newest = t.Start, t.End-1 // the largest number if there is no end
	return c
}
