package live

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// sealedHead is a head that waits to become a block.
type sealedHead struct {
	tenant *tenantState
	head   *Head
	// crashes is how often builds of its portions have ended the process, once isolateSuspects has found that.
	crashes uint64
}

// cut seals the open head of t and queues it for building. The caller holds the lock of t.
func (s *Spans) cut(t *tenantState, why string) {
	h := t.seal()
	if h == nil {
		return
	}
	failpoint.Reach("cut")
	s.m.cuts.WithLabelValues(why).Inc()
	s.logger.Debug("head cut", "tenant", t.id, "why", why, "spans", h.rows, "bytes", h.size, "portions", len(h.records), "age", time.Since(h.began).Round(time.Millisecond))
	s.builds.add(t.id, &sealedHead{tenant: t, head: h})
}

// CutAll cuts the open heads of all tenants.
func (s *Spans) CutAll(why string) {
	for _, t := range s.allTenants() {
		t.mu.Lock()
		s.cut(t, why)
		t.mu.Unlock()
	}
}

// CutFor cuts heads because a budget had no room for a push of a tenant. It does nothing while builds are pending
// that will free space. Without it, many tenants whose heads are each too small to be cut could block all pushes.
func (s *Spans) CutFor(id tenant.ID, why string) {
	for _, b := range s.builds.pending() {
		if id.IsLogs() || !b.tenant.IsLogs() { // blocks of log records free nothing for spans
			return
		}
	}
	s.cutHeadsFor(id, why)
}

// cutHeadsFor cuts all heads. For a companion it cuts only the heads of companions, or a flood of log records would
// put spans into tiny blocks.
func (s *Spans) cutHeadsFor(id tenant.ID, why string) {
	for _, t := range s.allTenants() {
		if t.id.IsLogs() || !id.IsLogs() {
			t.mu.Lock()
			s.cut(t, why)
			t.mu.Unlock()
		}
	}
}

// Cut cuts a tenant's open head if it contains any of the given portions.
func (s *Spans) Cut(of portion.Set, why string) {
	t := s.tenant(of.Tenant)
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.open; h != nil && len(h.PortionsOf(of.Stream).Intersect(of.Seqs)) > 0 {
		s.cut(t, why)
	}
}

const (
	// cutEvery is how often the age of heads is checked.
	cutEvery = time.Second
	// announceEvery is the minimum interval between two calls of Options.Active for a tenant.
	announceEvery = time.Minute
	// forgetSizesAfter is how long the sizes of an idle tenant's traces are kept.
	forgetSizesAfter = time.Hour
	// longPause is how long a process can be paused before other ingesters may consider it dead.
	longPause = 10 * time.Second
)

// cutByTime cuts heads that are old or have stopped growing.
func (s *Spans) cutByTime(ctx context.Context) {
	last := time.Now()
	for range wait.Every(ctx, min(cutEvery, s.opts.Block.MaxIdle/2)) {
		now := time.Now()
		if now.Sub(last) > longPause {
			s.resumedAt.Store(&now)
		}
		last = now
		for _, t := range s.allTenants() {
			t.mu.Lock()
			t.expireStaged(now)
			if why := s.due(t.open, now); why != "" {
				s.cut(t, why)
			}
			s.announce(t, now)
			t.mu.Unlock()
		}
	}
}

// announce reports that a tenant has new spans, at once if it was idle, and frees what an idle tenant does not
// need. The caller holds the lock of t.
func (s *Spans) announce(t *tenantState, now time.Time) {
	switch since := now.Sub(t.announcedAt); {
	case t.hasNews && since >= announceEvery:
		t.hasNews, t.announcedAt = false, now
		if s.opts.Active != nil {
			s.opts.Active(t.id)
		}
	case since >= forgetSizesAfter && t.open == nil:
		t.sizes = traceSizes{}
	}
}

// due returns the time-based reason to cut a head, or "" if there is none.
func (s *Spans) due(h *Head, now time.Time) string {
	switch {
	case h == nil || h.began.IsZero() || s.opts.mayWait(h, now.Sub(h.began), s.headBytes()):
		return ""
	case now.Sub(h.began) >= s.opts.Block.MaxAge:
		return "age"
	case now.Sub(h.grew) >= s.opts.maxIdle(h.size, s.headBytes()):
		return "idle"
	}
	return ""
}

// Flush cuts all heads, and returns when all earlier pushes are in blocks of the manifest. If some keep failing, it
// finishes the others, and the error says what is left.
func (s *Spans) Flush(ctx context.Context) error {
	select {
	case <-s.replayed:
	case <-ctx.Done():
		return fmt.Errorf("flush: the WAL is still being replayed: %w", ctx.Err())
	case <-time.After(stallLimit):
		return errors.New("flush: the WAL is still being replayed: try again later")
	}
	for range maxFlushRounds {
		rebuilt := s.rebuilt.Load()
		s.CutAll("flush")
		err := errors.Join(
			leftOver("blocks are not built yet", s.builds.wait(ctx)),
			leftOver("blocks are not in the store yet", s.adds.wait(ctx)),
			leftOver("portions are not in quarantine yet", s.quarantines.wait(ctx)),
		)
		if err != nil || s.rebuilt.Load() == rebuilt { // otherwise a block's spans went back into a head
			return err
		}
	}
	return errors.New(`flush: blocks had to be built again and again: see "block is unusable" in Clew's log`)
}

// maxFlushRounds is how often Flush builds blocks that then turn out to be unusable.
const maxFlushRounds = 10

func leftOver(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("flush: %s. Their data stays in the WAL, and Clew keeps trying:\n%w", what, err)
}
