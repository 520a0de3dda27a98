package live

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// localCopyFor is how long the local copy of a block is kept after the block enters the manifest. It
// covers the time during which queries are still given the copy, plus the default query timeout. Those
// queries read the block as a local file, page by page, which in a bucket would take several sequential
// requests per trace.
const localCopyFor = ServedAfterListed + 30*time.Second

// localCopies holds the local copies of blocks that are in the manifest, oldest first.
type localCopies struct {
	mu   sync.Mutex
	list []localCopy
	// discarding is held while copies are deleted, so that a purge does not overlook one that is half deleted.
	discarding sync.Mutex
}

func (c *localCopies) remove(gone localCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = slices.DeleteFunc(c.list, func(o localCopy) bool { return o.meta == gone.meta })
}

type localCopy struct {
	meta  *block.Meta
	since time.Time
}

// keepLocalCopy schedules the deletion of a block's local copy. It deletes meta.json immediately, which no
// query reads. The next start then treats the remaining objects as an unfinished block, and does not add
// the block again.
func (s *Spans) keepLocalCopy(m *block.Meta) {
	if s.stage == s.blocks.Store() {
		return
	}
	failpoint.Reach("discard")
	if err := s.stage.Delete(context.Background(), backend.BlockPrefix(m.Tenant, m.Block)+block.MetaObject); err != nil {
		s.discardLocalCopy(m) // logs a warning if it also fails
		return
	}
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	s.copies.list = append(s.copies.list, localCopy{m, time.Now()})
}

// expireLocalCopies deletes expired local copies until ctx ends.
func (s *Spans) expireLocalCopies(ctx context.Context) {
	for range wait.Every(ctx, time.Second) {
		s.discardLocalCopies(localCopyFor)
	}
}

// discardLocalCopies deletes the local copies that have been kept for at least age.
func (s *Spans) discardLocalCopies(age time.Duration) {
	c, n := &s.copies, 0
	c.discarding.Lock()
	defer c.discarding.Unlock()
	c.mu.Lock()
	for n < len(c.list) && time.Since(c.list[n].since) >= age {
		n++
	}
	due := slices.Clone(c.list[:n])
	c.mu.Unlock()
	for _, old := range due {
		s.discardLocalCopy(old.meta)
		c.remove(old)
	}
}

func (s *Spans) discardLocalCopy(m *block.Meta) {
	if s.stage == s.blocks.Store() {
		return
	}
	if err := s.blocks.Discard(s.stage, m.Tenant, m.Block); err != nil {
		s.logger.Warn("cannot delete the local copy of a block; it stays until the next start", "tenant", m.Tenant, "block", m.Block, "err", err)
	}
}
