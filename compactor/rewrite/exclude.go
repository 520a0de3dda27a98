package rewrite

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

// Exclusion records why a block is left out of plans: either it is damaged, or its merge failed and will
// be retried after a backoff.
type Exclusion struct {
	until time.Time // end of the backoff; zero for a damaged block, which is excluded until a restart
	tries int
	Cause error
}

// Damaged reports whether the block is damaged, and not only waiting for a retry.
func (x *Exclusion) Damaged() bool { return x.until.IsZero() }

// Exclusions returns the blocks whose last merge has failed. Some may have left the manifest since.
func (rw *Rewriter) Exclusions() map[ulid.ULID]*Exclusion {
	rw.mu.Lock()
	defer rw.mu.Unlock()
	return maps.Clone(rw.excluded)
}

// Excluded returns the blocks of a manifest that must not be merged now, and the damaged blocks
// among them.
func (rw *Rewriter) Excluded(s *manifest.State) (all, damaged map[ulid.ULID]bool) {
	rw.mu.Lock()
	defer rw.mu.Unlock()
	all, damaged = map[ulid.ULID]bool{}, map[ulid.ULID]bool{}
	for b, x := range rw.excluded {
		switch {
		case s.Block(b) == nil:
			delete(rw.excluded, b)
		case x.Damaged():
			all[b], damaged[b] = true, true
		case rw.Now().Before(x.until):
			all[b] = true
		}
	}
	return all, damaged
}

// LostRace reports whether a job has failed because another compactor has replaced or removed a block that it
// needed, and counts that. Such a job needs a new plan, and must not be passed to Failed.
func (rw *Rewriter) LostRace(ctx context.Context, needed []ulid.ULID, cause error) (bool, error) {
	var unreadable *retention.UnreadableError
	if !errors.Is(cause, manifest.ErrRefused) && !job.IsDamage(cause) && !errors.As(cause, &unreadable) {
		return false, nil
	}
	s, err := rw.Manifests.Read(ctx, rw.ID, 0)
	if err != nil || s.HasAll(needed) {
		return false, err
	}
	rw.Metrics.Failures.WithLabelValues("refused").Inc()
	return true, nil
}

// Failed handles a failed merge. If an input is damaged, it is excluded from now on, and its neighbours
// are merged without it. Otherwise all inputs are retried with exponential backoff.
func (rw *Rewriter) Failed(ctx context.Context, j *plan.Job, cause error) {
	damaged := map[ulid.ULID]error{}
	if job.IsDamage(cause) {
		for _, e := range j.Inputs {
			if err := rw.Check(ctx, e); job.IsDamage(err) {
				damaged[e.ID] = err
			}
		}
	}
	rw.mu.Lock()
	defer rw.mu.Unlock()
	for b, err := range damaged {
		rw.excluded[b] = &Exclusion{Cause: err}
		rw.Logger.Error("block is damaged and excluded from compaction", "tenant", rw.ID, "block", b, "err", err)
	}
	if len(damaged) > 0 {
		rw.Metrics.Failures.WithLabelValues("damaged").Inc()
		return
	}
	rw.Metrics.Failures.WithLabelValues("failed").Inc()
	tries := 0
	for _, e := range j.Inputs {
		if a := rw.excluded[e.ID]; a != nil {
			tries = max(tries, a.tries)
		}
	}
	for _, e := range j.Inputs {
		rw.excluded[e.ID] = &Exclusion{until: rw.Now().Add(min(time.Minute<<tries, time.Hour)), tries: min(tries+1, 10), Cause: cause}
	}
	if tries == 0 {
		rw.Logger.Error("merge failed; retrying with backoff", "tenant", rw.ID, "blocks", len(j.Inputs), "err", cause)
	}
}

// Check reads and verifies a whole block.
func (rw *Rewriter) Check(ctx context.Context, e *manifest.Entry) error {
	m, err := rw.ReadMeta(ctx, e.ID)
	if err != nil {
		return err
	}
	b, err := rw.Open(m)
	if err == nil {
		_, err = b.Verify(ctx)
	}
	return err
}
