// Package rewrite is the only way in which the compactor replaces blocks. Merges, thinnings and deletions use it. It
// applies the tombstones, verifies the outputs before any input is removed, and keeps failing blocks out of plans.
package rewrite

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/manifest"
)

// Rewriter replaces the blocks of one tenant, and knows those that cannot be replaced now. It is safe for
// concurrent use.
type Rewriter struct {
	*job.Tenant
	Progress *Progress
	// Writing is held during a merge or a thinning of this tenant, whose outputs are not in the manifest yet.
	Writing job.Lock

	mu       sync.Mutex
	excluded map[ulid.ULID]*Exclusion
	filters  []*tombstoneFilter // of the running merges
}

// New returns the Rewriter of a tenant.
func New(t *job.Tenant, p *Progress) *Rewriter {
	return &Rewriter{Tenant: t, Progress: p, Writing: make(job.Lock, 1), excluded: map[ulid.ULID]*Exclusion{}}
}

// Begin begins to replace some blocks of a manifest. id names the change.
func (rw *Rewriter) Begin(s *manifest.State, id ulid.ULID, inputs []*manifest.Entry) *Rewrite {
	return &Rewrite{Before: s, Job: id, Replaced: job.IDsOf(inputs), rw: rw}
}

// discard deletes outputs that will never be in the manifest, even if ctx is done. If it fails, a sweep
// deletes them.
func (rw *Rewriter) discard(ctx context.Context, made []ulid.ULID) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	if err := rw.DeleteObjects(ctx, made); err != nil {
		return fmt.Errorf("remove unfinished merge: %w", err)
	}
	rw.Metrics.Deleted.Add(float64(len(made)))
	return nil
}
