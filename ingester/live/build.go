package live

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/failpoint"
)

// replayComesFirst reports whether building should wait: after a start, finding
// what is in the log matters more than moving it into blocks, as long as there
// is memory. Whoever waits for memory signals the builder.
func (s *Spans) replayComesFirst() bool {
	return s.Replaying() && s.bytes.Load() < s.opts.MaxBytes/2
}

// build makes a block of a head on the local disk, where queries read it from then
// on, and drops the head.
func (s *Spans) build(ctx context.Context, of *sealedHead) error {
	t, h := of.tenant, of.head
	began := time.Now()
	if h.commit != nil { // what is covered before it is known to be here is never forgotten
		_ = h.commit.Wait(ctx) // whoever pushed it deals with an error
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
	b := &stagedBlock{tenant: t, records: h.records}
	if s.stage == s.blocks.Store() { // the objects are where they belong as they are written
		var err error
		if b.opened, err = s.blocks.BeginBlock(ctx, t.id); err != nil {
			return err
		}
	}
	m, err := s.blocks.Build(ctx, s.stage, h.set, block.WriteOptions{Tenant: t.id, ClusterID: s.opts.ClusterID, Format: s.opts.Writes().Block, Coverage: h.coverage()})
	switch {
	case errors.Is(err, block.ErrEmpty):
		// Every span of every portion was refused: there is nothing to keep.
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

// dropIfCovered drops a head that others have built while this process stood still, or was not
// there (R18). If the list cannot be read now, another block does no harm.
func (s *Spans) dropIfCovered(ctx context.Context, t *tenantState, h *Head) bool {
	list, err := s.List(ctx, t.id, *s.resumedAt.Load())
	if err != nil || len(h.portions) == 0 || !list.CoversAll(h.coverage()) {
		return false
	}
	t.raiseDropped(list.Version)
	t.removeHead(h)
	s.dropBuilt(t.id, h.coverage(), h.records, list.Version)
	s.Release(h)
	s.logger.Info("live spans are in blocks of other ingesters", "tenant", t.id, "spans", h.rows)
	return true
}
