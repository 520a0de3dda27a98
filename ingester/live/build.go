package live

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/block"
)

// replayComesFirst reports whether block building should pause. While there is enough memory, making the
// WAL queryable after a restart matters more than building blocks. A goroutine that waits for memory
// signals the builder.
func (s *Spans) replayComesFirst() bool {
	return s.Replaying() && s.headBytes() < s.opts.MaxBytes/2 && !s.recordsAreFull()
}

// build turns a head into a block on the local disk and drops the head. From then on, queries read the
// block.
func (s *Spans) build(ctx context.Context, of *sealedHead) error {
	t, h := of.tenant, of.head
	began := time.Now()
	if h.commit != nil { // a portion that is covered before the ledger has it would never be removed
		_ = h.commit.Wait(ctx) // the pusher handles any error
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if s.dropIfCovered(ctx, t, h) {
		return nil
	}
	if s.evictFlushed(of); of.head != h {
		if h = of.head; len(h.portions) == 0 {
			t.removeHead(h)
			s.Release(h)
			return nil
		}
	}
	if s.isolateSuspects(of) {
		return nil
	}
	b := &stagedBlock{tenant: t, records: h.records}
	if s.stage == s.blocks.Store() { // the objects are written directly to the store
		var err error
		if b.opened, err = s.blocks.BeginBlock(ctx, t.id); err != nil {
			return err
		}
	}
	var m *block.Meta
	var err error
	s.attempts.build(h.records, of.crashes, func() {
		m, err = s.blocks.Build(ctx, s.stage, h.set, block.WriteOptions{Tenant: t.id, ClusterID: s.opts.ClusterID,
			Rules: s.opts.Limits.Known(t.id).Derived(), Coverage: h.coverage()})
	})
	switch {
	case errors.Is(err, block.ErrEmpty):
		// Every span of every portion was rejected, so there is nothing to store.
		version, err := s.blocks.Cover(ctx, t.id, h.coverage())
		if err != nil {
			return err
		}
		t.removeHead(h)
		s.dropBuilt(t.id, h.coverage(), h.records, version)
	case err != nil:
		return err
	default:
		failpoint.Reach("built")
		if err := s.openStaged(b, m); err != nil {
			return err
		}
		s.logger.Info("block built", "tenant", t.id, "block", m.Block, "spans", m.Rows, "traces", m.Traces,
			"live_bytes", h.size, "took", time.Since(began).Round(time.Millisecond))
		t.replaceHead(h, b)
		s.adds.add(t.id, b)
	}
	s.Release(h)
	return nil
}

// dropIfCovered drops a head that other ingesters built while this process was paused or down (R18). If
// the manifest cannot be read, the head is kept, because a duplicate block is harmless.
func (s *Spans) dropIfCovered(ctx context.Context, t *tenantState, h *Head) bool {
	list, err := s.List(ctx, t.id, *s.resumedAt.Load())
	if err != nil || len(h.portions) == 0 || !list.CoversAll(h.coverage()) {
		return false
	}
	t.raiseDropped(list.Version)
	t.removeHead(h)
	s.dropBuilt(t.id, h.coverage(), h.records, list.Version)
	s.Release(h)
	s.logger.Info("dropped live spans that other ingesters have already stored in blocks", "tenant", t.id, "spans", h.rows)
	return true
}
