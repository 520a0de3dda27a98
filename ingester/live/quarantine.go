package live

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// poisonPortion is a portion that cannot be decoded or built. It is copied to the store unchanged,
// and its WAL record is dropped (R8).
type poisonPortion struct {
	tenant *tenantState
	id     portion.ID
	pos    wal.Position
}

// reportUndecodable logs a portion that cannot be decoded, and makes query results report it. The caller
// holds the lock of t.
func (s *Spans) reportUndecodable(t *tenantState, p *portion.Portion, err error) (rejected map[string]int) {
	s.m.quarantined.Inc()
	name := fmt.Sprintf("portion %d of stream %s", p.Seq, p.Stream.Boot)
	s.logger.Error("portion cannot be decoded, and goes into quarantine", "tenant", p.Stream.Tenant, "portion", name, "spans", p.Spans, "err", err)
	t.nameQuarantined(storage.FailedSource{Name: name, Reason: err.Error()})
	return map[string]int{reasons.Quarantined: p.Spans}
}

// queueQuarantine queues a portion for quarantine if it could not be decoded. Its WAL record must be
// durable.
func (s *Spans) queueQuarantine(t *tenantState, id portion.ID, pos wal.Position, rejected map[string]int) {
	if rejected[reasons.Quarantined] > 0 {
		s.quarantines.add(t.id, &poisonPortion{t, id, pos})
	}
}

// quarantine copies a portion's WAL record to the store, and marks the portion as covered so that it no
// longer needs a block.
func (s *Spans) quarantine(ctx context.Context, p *poisonPortion) error {
	data, err := s.log.ReadRecord(p.pos)
	if errors.Is(err, wal.ErrMissing) {
		return nil // already dropped, because another owner quarantined it
	}
	if err != nil {
		return err
	}
	id := p.tenant.id
	key := fmt.Sprintf("%s%s-%s-%d", quarantineFolder(id), p.id.Boot, p.id.Builder.Incarnation, p.id.Seq)
	if err := s.blocks.Store().Put(ctx, key, data); err != nil {
		return err
	}
	if err := s.quarantined.add(id); err != nil {
		return err
	}
	c := p.id.Coverage()
	c.Intervals = block.Intervals{{From: p.id.Seq, To: p.id.Seq}}
	version, err := s.blocks.Cover(ctx, id, []block.Coverage{c})
	if err != nil {
		return err
	}
	s.logger.Warn("portion that cannot be decoded is in quarantine", "tenant", id, "key", key, "bytes", len(data))
	s.log.Drop(id, p.pos)
	s.DropCovered(portion.Set{Stream: p.id.Stream, Seqs: c.Intervals}, version)
	return nil
}
