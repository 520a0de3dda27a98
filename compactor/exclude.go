package compactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// exclusion records why a block is left out of plans: either it is damaged, or its merge failed and will
// be retried after a backoff.
type exclusion struct {
	until time.Time // end of the backoff; zero for a damaged block, which is excluded until a restart
	tries int
	err   error
}

// excludedBlocks returns the blocks of a manifest that must not be merged now, and the damaged blocks
// among them.
func (c *Compactor) excludedBlocks(id tenant.ID, s *manifest.State) (all, damaged map[ulid.ULID]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, damaged = map[ulid.ULID]bool{}, map[ulid.ULID]bool{}
	excluded := c.state(id).excluded
	for b, x := range excluded {
		switch {
		case s.Block(b) == nil:
			delete(excluded, b)
		case x.until.IsZero():
			all[b], damaged[b] = true, true
		case c.now().Before(x.until):
			all[b] = true
		}
	}
	return all, damaged
}

// failed handles a failed merge. If an input is damaged, it is excluded from now on, and its neighbours
// are merged without it. Otherwise all inputs are retried with exponential backoff.
func (c *Compactor) failed(ctx context.Context, id tenant.ID, j *Job, cause error) {
	damaged := map[ulid.ULID]error{}
	if isDamage(cause) {
		for _, e := range j.Inputs {
			if err := c.check(ctx, id, e); isDamage(err) {
				damaged[e.ID] = err
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	for b, err := range damaged {
		w.excluded[b] = &exclusion{err: err}
		c.log.Error("block is damaged and excluded from compaction", "tenant", id, "block", b, "err", err)
	}
	if len(damaged) > 0 {
		c.m.failures.WithLabelValues("damaged").Inc()
		return
	}
	c.m.failures.WithLabelValues("failed").Inc()
	tries := 0
	for _, e := range j.Inputs {
		if a := w.excluded[e.ID]; a != nil {
			tries = max(tries, a.tries)
		}
	}
	for _, e := range j.Inputs {
		w.excluded[e.ID] = &exclusion{until: c.now().Add(min(time.Minute<<tries, time.Hour)), tries: min(tries+1, 10), err: cause}
	}
	if tries == 0 {
		c.log.Error("merge failed; retrying with backoff", "tenant", id, "blocks", len(j.Inputs), "err", cause)
	}
}

func isDamage(err error) bool {
	return errors.Is(err, block.ErrCorrupt) || errors.Is(err, backend.ErrNotFound)
}

// check reads and verifies a whole block.
func (c *Compactor) check(ctx context.Context, id tenant.ID, e *manifest.Entry) error {
	m, err := c.readMeta(ctx, id, e.ID)
	if err != nil {
		return err
	}
	b, err := c.open(id, m)
	if err == nil {
		_, err = b.Verify(ctx)
	}
	return err
}

func (c *Compactor) readMeta(ctx context.Context, id tenant.ID, b ulid.ULID) (*block.Meta, error) {
	raw, _, err := c.store.Read(ctx, backend.BlockPrefix(id, b)+block.MetaObject, "")
	if err != nil {
		return nil, err
	}
	m, err := block.ParseMeta(raw)
	if err != nil {
		return nil, fmt.Errorf("block %s: %w", b, err)
	}
	return m, nil
}
