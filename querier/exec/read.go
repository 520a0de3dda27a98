package exec

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
)

// ConcurrentBatches is how many batches a job reads at a time. Each needs a fork, and so memory.
const ConcurrentBatches = 8

// pushdownBatches is how many batches one request of Job.Pushdown covers. That is half a million
// spans, for which compare() needs about a third of a second of the ingester's CPU.
const pushdownBatches = 32

// Partials aggregates views one by one, and caches the results.
type Partials[A any] interface {
	// Lookup returns the cached partial aggregate of a view, or nil.
	Lookup(v view.View) *Partial[A]
	// Begin returns an empty aggregator for a view. If ok is false, the view is aggregated together
	// with the others.
	Begin(v view.View) (empty A, ok bool)
	// Finish turns a fork of what Begin returned into a partial aggregate, and caches it.
	Finish(v view.View, a A, seen Seen) *Partial[A]
	// GiveUp is called when the aggregate of one view needs too much memory. If it returns true,
	// that view and all later ones are aggregated together.
	GiveUp() bool
}

// Partial is what one view contributes to a query.
type Partial[A any] struct {
	Seen
	AddTo func(ctx context.Context, to A) error
}

// reading is a view while it is read.
type reading struct {
	view.View
	method plan.Method
	width  int // batches that are read at a time
}

// read adds a view by a method other than plan.Cached.
func (j *Job[A]) read(ctx context.Context, r reading) error {
	if r.method == plan.Summary {
		ok, err := j.addSummary(ctx, r.View)
		if ok || err != nil {
			return err
		}
		r.method = plan.Scan
	}
	if j.Partials != nil {
		if empty, ok := j.Partials.Begin(r.View); ok {
			err := j.readApart(ctx, r, &forks[A]{from: empty, apart: true})
			if !errors.Is(err, metrics.ErrPartialTooLarge) && !errors.As(err, new(outgrown)) || !j.Partials.GiveUp() {
				return err
			}
		}
	}
	if _, isBlock := j.Set.Sources[r.Source].BlockKey(); isBlock && j.RefersToBatches {
		j.keepsOpen.Store(true)
	}
	seen, err := j.aggregate(ctx, r, &j.forks)
	return j.done(r.View, seen, err)
}

// readApart adds all of a view, or after an error nothing.
func (j *Job[A]) readApart(ctx context.Context, r reading, own *forks[A]) error {
	defer own.release(ctx)
	seen, err := j.aggregate(ctx, r, own)
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // the time for reading may be over, but the result is there
	all, err := own.merged(ctx)
	if err != nil {
		return err
	}
	p := j.Partials.Finish(r.View, all, seen)
	j.markCached(r.Source)
	own.release(ctx)
	return j.done(r.View, seen, j.addPartial(ctx, r.View, p))
}

func (j *Job[A]) addPartial(ctx context.Context, v view.View, p *Partial[A]) error {
	return j.withFork(ctx, &j.forks, v, func(a A) error { return p.AddTo(ctx, a) })
}

// addCached adds a partial aggregate from the cache.
func (j *Job[A]) addCached(ctx context.Context, v view.View, p *Partial[A]) error {
	j.forecast.Skip(v.Source)
	j.markCached(v.Source) // a query over a shorter range may have cached it
	err := j.Set.Step(ctx, plan.Cached.StepName(), v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		step.Spans = p.Spans
		return j.addPartial(ctx, v, p)
	})
	if v.HasSplitTraces() { // the cache does not say when they were
		j.mu.Lock()
		j.points.splitPending(snapshot.StartsOf(&j.Set.Sources[v.Source].Bounds))
		j.mu.Unlock()
	}
	return j.done(v, p.Seen, err)
}

// done records what was seen of a view, and that the view is finished unless there was an error.
func (j *Job[A]) done(v view.View, seen Seen, err error) error {
	j.mu.Lock()
	j.seen.Spans, j.seen.Traces = j.seen.Spans+seen.Spans, j.seen.Traces+seen.Traces
	for _, t := range seen.Split {
		t.Found.Source = v.Source // a cached entry has the number that the source had in another query
		j.seen.Split = append(j.seen.Split, t)
	}
	if err == nil && v.Part != nil { // all parts of a source must count, or none
		j.Set.RelyOn(v.Source)
	} else if err == nil {
		j.Set.Completeness.SourcesRead++
		j.points.sourceRead(v.Source)
	}
	j.mu.Unlock()
	if err != nil {
		return err
	}
	return j.advanced()
}

// aggregate adds a view to some forks.
func (j *Job[A]) aggregate(ctx context.Context, r reading, to *forks[A]) (seen Seen, err error) {
	if r.method != plan.Rollup {
		return j.scan(ctx, r, to)
	}
	ok := false
	err = j.Set.Step(ctx, "read index", r.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		err := j.withFork(ctx, to, r.View, func(a A) (err error) {
			ok, err = j.Rollup(ctx, a, r.View)
			return err
		})
		if b := &j.Set.Sources[r.Source].Bounds; ok && j.Needs.Rollups&(plan.Operations|plan.Edges) != 0 {
			seen = Seen{Spans: int64(b.Spans), Traces: int64(b.Traces)}
			step.Step, step.Spans = r.method.StepName(), seen.Spans
		}
		return err
	})
	if ok && err == nil {
		j.forecast.Count(r.Source)
	}
	if ok || err != nil {
		return seen, err
	}
	r.method = plan.Build(j.Needs, []plan.Source{{Remote: r.Remote()}}, j.Set.Rules).Methods[0] // now without rollups
	return j.scan(ctx, r, to)
}

// localBatch hides that a batch can be evaluated in another process.
type localBatch struct{ storage.Batch }

// scan evaluates the query on the batches of a view, here or by pushdown.
func (j *Job[A]) scan(ctx context.Context, r reading, to *forks[A]) (seen Seen, err error) {
	s := j.Set
	batches, err := r.Batches(ctx)
	if err != nil {
		return seen, err
	}
	together := 1
	if r.method == plan.Pushdown && j.Pushdown != nil {
		together = pushdownBatches
	}
	for n := 0; n < len(batches) && r.method == plan.Scan && r.Remote() && j.Needs.Pushdown; n++ {
		batches[n].Spans = localBatch{batches[n].Spans}
	}
	err = s.Step(ctx, r.method.StepName(), r.Name(), func(ctx context.Context, step *traceql.PlanStep) (err error) {
		if seen.Spans, seen.Traces, err = r.Size(ctx, batches); err != nil {
			return err
		}
		step.Spans = seen.Spans
		snapshot.ExpectTraces(ctx, s.Sources[r.Source].Handle)
		j.forecast.Begin(r.Source, view.SpansOf(batches), j.Empty.Bytes)
		sc := &scanning[A]{Job: j, view: r.View, batches: batches, to: to}
		sc.processors = make(chan struct{}, runtime.GOMAXPROCS(0))
		sc.prefetch = snapshot.NewPrefetch(view.SpansOf(batches), func(ctx context.Context, n int) []storage.Field {
			return j.Empty.Reads(ctx, batches[n].Spans)
		}).Start(ctx)
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(r.BatchesAtOnce(r.width))
		for from := 0; from < len(batches) && ctx.Err() == nil; from += together {
			g.Go(func() error { return sc.read(ctx, from, min(from+together, len(batches)), together > 1) })
		}
		cancelled := ctx.Err()
		if err = g.Wait(); err == nil {
			err = cancelled
		}
		seen.Split = slices.Clip(sc.split)
		return err
	})
	return seen, err
}

// scanning is a view while its batches are evaluated.
type scanning[A Aggregator[A]] struct {
	*Job[A]
	view     view.View
	batches  []view.Batch
	to       *forks[A]
	prefetch *snapshot.Prefetch

	processors chan struct{} // limits the large forks of the view to one for each

	splitMu sync.Mutex
	split   []split.Trace
}

// read evaluates the batches [from, to), with one request if pushdown is set and works.
func (s *scanning[A]) read(ctx context.Context, from, to int, pushdown bool) error {
	if !s.view.Remote() && s.to.areLarge.Load() { // prefetching still reads further batches meanwhile
		s.processors <- struct{}{}
		defer func() { <-s.processors }()
	}
	err := s.withFork(ctx, s.to, s.view, func(a A) (err error) {
		done := false
		if pushdown {
			step, leave := s.Set.EnterBatch(ctx, s.batches[from].Spans)
			done, err = s.Pushdown(step, a, s.batches[from:to])
			leave()
		}
		for n := from; n < to && err == nil; n++ {
			b := &s.batches[n]
			err = s.Set.ReadBatch(ctx, s.prefetch, n, s.Empty.Bytes(b.Spans), func(ctx context.Context) error {
				// This comes first because it caches the columns that it decodes, and observe may not.
				err := s.addSplit(ctx, a, b)
				if err != nil || done || b.Empty() {
					return err
				}
				return s.observe(ctx, a, b, s.weightOf(s.view))
			})
		}
		return err
	})
	if err == nil {
		err = s.forecast.Advance(s.view.Source, float64(to-from)/float64(len(s.batches)))
	}
	if err != nil {
		return err
	}
	return s.advanced()
}

// addSplit records the split traces of a batch that may matter.
func (s *scanning[A]) addSplit(ctx context.Context, a A, b *view.Batch) error {
	if b.Split == nil {
		return nil
	}
	t, err := b.Spans.Traces(ctx)
	if err != nil {
		return err
	}
	mayMatter, err := s.MayMatch(a, ctx, b.Spans, b.Split)
	if err != nil {
		return err
	}
	s.splitMu.Lock()
	for at := range mayMatter.Each {
		s.split = append(s.split, split.TraceAt(t, uint32(at), s.view.Source))
	}
	s.splitMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for at := range b.Split.Each { // another fragment may make any of them matter
		s.points.splitPending(snapshot.Extent{From: t.Start[at], To: max(t.Start[at], t.End[at])})
	}
	return nil
}
