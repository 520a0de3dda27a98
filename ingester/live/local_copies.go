package live

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/failpoint"
)

// localCopyFor is how long the local copy of a block stays after it has come into the list: while
// queries get it, and as long as one may take by default. They read it as a file, page by page.
// From a bucket that is several requests for each trace, one after the other.
const localCopyFor = ServedAfterListed + 30*time.Second

// localCopies are those of blocks in the list, the oldest first.
type localCopies struct {
	mu   sync.Mutex
	list []localCopy
}

type localCopy struct {
	meta  *block.Meta
	since time.Time
}

// keepLocalCopy has the local copy of a listed block discarded later. Its last object goes at once,
// which no query reads: without it the next start takes the rest for unfinished, and does not add
// the block again.
func (s *Spans) keepLocalCopy(m *block.Meta) {
	if s.stage == s.blocks.Store() {
		return
	}
	failpoint.Reach("discard")
	if err := s.stage.Delete(context.Background(), backend.BlockPrefix(m.Tenant, m.Block)+block.MetaObject); err != nil {
		s.discardLocalCopy(m) // which says so if it fails too
		return
	}
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	s.copies.list = append(s.copies.list, localCopy{m, time.Now()})
}

// expireLocalCopies discards those that have been kept for long, until ctx ends.
func (s *Spans) expireLocalCopies(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.discardLocalCopies(localCopyFor)
		}
	}
}

// discardLocalCopies discards those that have been kept for some time, or longer.
func (s *Spans) discardLocalCopies(age time.Duration) {
	c, n := &s.copies, 0
	c.mu.Lock()
	for n < len(c.list) && time.Since(c.list[n].since) >= age {
		n++
	}
	due := c.list[:n]
	c.list = c.list[n:]
	c.mu.Unlock()
	for _, old := range due {
		s.discardLocalCopy(old.meta)
	}
}

func (s *Spans) discardLocalCopy(m *block.Meta) {
	if s.stage == s.blocks.Store() {
		return
	}
	if err := s.blocks.Discard(s.stage, m.Tenant, m.Block); err != nil {
		s.logger.Warn("local copy of a block is left behind until the next start", "tenant", m.Tenant, "block", m.Block, "err", err)
	}
}
