package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Job reads a source. k is the index of the job in the list that Read was given. The memory that
// it charges to ctx is released when it returns.
type Job func(ctx context.Context, k int, src storage.Source) error

// Read runs a job for each entry of sources, several at a time. A source may be listed more than
// once. If a job fails, its source is marked as failed and named in the answer. Read itself
// returns an error only if the query cannot be answered from this snapshot.
func (s *Snapshot) Read(ctx context.Context, sources []int32, job Job) error {
	return s.ReadN(ctx, sources, s.AtOnce(ctx, sources), job)
}

// ReadOne is Read for one source.
func (s *Snapshot) ReadOne(ctx context.Context, i int32, job func(context.Context, storage.Source) error) error {
	return s.Read(ctx, []int32{i}, func(ctx context.Context, _ int, src storage.Source) error { return job(ctx, src) })
}

// ReadN is Read with n jobs at a time. The jobs get only a part of the time that the query has left;
// see stepContext.
func (s *Snapshot) ReadN(ctx context.Context, sources []int32, n int, job Job) error {
	if len(sources) == 0 {
		return nil
	}
	for _, i := range sources {
		if !s.Sources[i].Failed {
			if err := s.Attach(i); err != nil {
				s.Fail(i, err)
			}
		}
	}
	step, cancel := s.stepContext(block.WithoutValueFilters(ctx, s.hidesValuesOf))
	defer cancel()
	errs := make([]error, len(sources))
	var next atomic.Int64
	work := func() {
		for k := int(next.Add(1)) - 1; k < len(sources); k = int(next.Add(1)) - 1 {
			if h := s.Sources[sources[k]].Handle; h != nil {
				if errs[k] = s.runJob(step, k, h, job); memory.IsTentative(errs[k]) { // the whole query will be repeated
					next.Store(int64(len(sources)))
				}
			}
		}
	}
	var wg sync.WaitGroup
	for range min(len(sources), n) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	for k, err := range errs {
		if err != nil {
			if err := s.HandleError(ctx, step, sources[k], err); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Snapshot) runJob(ctx context.Context, k int, src storage.Source, job Job) error {
	if b, ok := src.(*block.Part); ok {
		s.held.reading(b)
		defer s.held.done(ctx, b)
	}
	ctx, done := memory.Step(ctx)
	defer done()
	began := time.Now()
	err := job(ctx, k, src)
	if err != nil && ctx.Err() != nil && s.hangs(began) {
		return fmt.Errorf("%w: %w", storage.ErrHung, err)
	}
	s.noteProgress(ctx)
	return err
}

// HandleError deals with an error from reading source i under the context step. It marks the
// source as failed and returns nil, unless the error ends the query or needs a new snapshot.
func (s *Snapshot) HandleError(ctx, step context.Context, i int32, err error) error {
	src := &s.Sources[i]
	if ctx.Err() != nil {
		return fmt.Errorf("query %s: %w", src.Name(), context.Cause(ctx))
	}
	if step.Err() != nil && !errors.Is(err, storage.ErrHung) {
		err = fmt.Errorf("%w: %w", storage.ErrAbandoned, err)
	}
	if errors.As(err, new(*traceql.RequestError)) || memory.IsTentative(err) {
		return err // not the fault of the source
	}
	if errors.As(err, new(*memory.FullError)) {
		s.Report.OverLimit(s.Tenant, reasons.QueryTotalMemory, totalMemoryKey)
	}
	if errors.Is(err, fs.ErrNotExist) && src.Entry != nil && !s.last && s.wasRemoved(ctx, src) {
		return errBlockGone
	}
	s.Fail(i, err)
	return nil
}

// wasRemoved reports whether a newer manifest no longer lists a block.
func (s *Snapshot) wasRemoved(ctx context.Context, src *Source) bool {
	m := &s.Manifests[s.ManifestOf(src.Entry)]
	if m.newer == nil {
		ctx, cancel := memory.WithHalfTheTime(ctx)
		defer cancel()
		state, err := s.Blocks.View(ctx, m.Tenant, m.Version+1)
		if err != nil {
			return false
		}
		m.newer = state
	}
	return m.newer.Block(src.Entry.ID) == nil
}

// Fail marks a source as failed and names it in the answer.
func (s *Snapshot) Fail(i int32, err error) { s.fail(i, storage.Failure(s.Sources[i].Name(), err)) }

func (s *Snapshot) fail(i int32, f storage.FailedSource) {
	src := &s.Sources[i]
	if src.Failed {
		return
	}
	if src.Entry != nil {
		f.Block = src.Entry.ID
	}
	if f.MayBeHealthy() {
		f.Offer = s.offerWithout(src)
	}
	src.Failed, src.failure = true, &f
	s.failures++
	if s.forecast != nil {
		s.forecast.fail(i)
	}
	s.Completeness.Failed = append(s.Completeness.Failed, f)
}

// NameMissing names something other than a source that the answer lacks, once.
func (s *Snapshot) NameMissing(f storage.FailedSource) {
	if !slices.Contains(s.Completeness.Failed, f) {
		s.Completeness.Failed = append(s.Completeness.Failed, f)
	}
}

// NameTooLarge names a trace that has too many spans to be handled as a whole.
func (s *Snapshot) NameTooLarge(trace fmt.Stringer, consequence string) {
	s.tooLarge++
	s.NameMissing(storage.FailedSource{Name: "trace " + trace.String(), Kind: storage.FailureLargeTrace,
		Reason: "it has more spans than fit into querier.max_memory_bytes: " + consequence})
}

// Failures is the number of sources that have failed.
func (s *Snapshot) Failures() int { return s.failures }

// Watch returns a function that reports whether everything since this call was read completely.
// Only such results may be cached.
func (s *Snapshot) Watch() (complete func() bool) {
	failures, tooLarge, unchecked := s.failures, s.tooLarge, s.outdated.uncheckedUses
	return func() bool {
		return failures == s.failures && tooLarge == s.tooLarge && unchecked == s.outdated.uncheckedUses
	}
}

// NearlyOver reports whether the query has used most of its time. It should then start no new
// sources, and finish with what it has.
func (s *Snapshot) NearlyOver(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < deadline.Sub(s.began)/8
}

// concurrentRowGroups is how many row groups a query reads at a time.
const concurrentRowGroups = 32

// RowGroupsEach returns how many row groups each of n sources may read at a time, and a context
// that tells blocks so.
func RowGroupsEach(ctx context.Context, n int) (context.Context, int) {
	each := max(1, concurrentRowGroups/max(1, n))
	return block.WithRowGroups(ctx, each), each
}
