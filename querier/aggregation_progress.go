package querier

import (
	"context"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// onProgress has tell called now and then, when total has what was gathered so far.
func (a *aggregation[A]) onProgress(ctx context.Context, tell func() error) {
	a.progress = newProgress(a.plan.querier.progressEvery, func() error {
		if err := a.mergeForks(ctx); err != nil {
			return err
		}
		return tell()
	})
}

// reportIfDue tells the client what is gathered so far, unless another goroutine does.
func (a *aggregation[A]) reportIfDue() error {
	if a.progress == nil || !a.progressMu.TryLock() {
		return nil
	}
	defer a.progressMu.Unlock()
	return a.progress.reportIfDue()
}

// pointsFinished are those of a metrics query at which the total changes no more.
func (a *aggregation[A]) pointsFinished() storage.Bitmap {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.finished.points()
}

// completeness says what was looked at so far.
func (a *aggregation[A]) completeness() traceql.Completeness {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.seen
	c.Completeness = a.plan.completeness
	return c
}
