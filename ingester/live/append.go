package live

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/reasons"
)

// Append logs a portion that this ingester builds, and decodes it while the disk syncs. The
// caller calls logged when the commit is durable, which ends the arrival. Errors: those of the
// log, and *portion.Refusal.
func (s *Spans) Append(a *ledger.Arrival, p *portion.Portion) (c *wal.Commit, logged func(), err error) {
	if err := s.checkTenant(p); err != nil {
		return nil, nil, err
	}
	have, ok := s.reserve(int64(p.RawSize))
	defer s.reserved.Add(-int64(p.RawSize))
	if !ok {
		s.refused.Store(int64(p.RawSize))
		s.CutUnder("memory")
		return nil, nil, s.noMemory(have)
	}
	s.refused.Store(0)
	raw, err := s.log.Decompress(p)
	if err != nil {
		return nil, nil, err
	}
	t := s.tenant(p.Stream.Tenant)
	t.mu.Lock()
	defer t.mu.Unlock()
	pos, size, c, err := s.log.Append(p)
	if err != nil {
		return nil, nil, err
	}
	t.openHead().commit = c
	rejected, id := s.appendToHead(t, p, pos, raw), p.ID() // while the disk syncs
	return c, func() {
		s.log.AddBytes(t.id, size)
		s.ledger.FinishBuilder(a, rejected)
		s.queueQuarantine(t, id, pos, rejected)
	}, nil
}

// promotedPart is the part of the budget of live spans that others can have used up by
// promoting this ingester. More would take the trouble of one to the next (R5).
const promotedPart = 10

// AppendPromoted is Append for a portion that was logged for others to build: what is logged now
// is its new role.
func (s *Spans) AppendPromoted(a *ledger.Arrival, id portion.ID, k ledger.Kept) (c *wal.Commit, logged func(), err error) {
	if have, most := s.promoted.Load(), s.opts.MaxBytes/promotedPart; have >= most {
		return nil, nil, &portion.Refusal{Reason: reasons.Promotions, RetryAfter: time.Second,
			Detail: fmt.Sprintf("spans that other ingesters should build take %d bytes of at most %d, a tenth of ingester.max_live_bytes", have, most)}
	}
	p, err := s.log.Read(k.At)
	if err != nil {
		return nil, nil, err
	}
	raw, err := s.log.Decompress(p)
	if err != nil {
		return nil, nil, err
	}
	t := s.tenant(id.Tenant)
	t.mu.Lock()
	defer t.mu.Unlock()
	if c, err = s.log.AppendRole(k.At); err != nil {
		return nil, nil, err
	}
	h := t.openHead()
	h.promoted += int64(len(raw))
	h.commit = c
	s.promoted.Add(int64(len(raw)))
	rejected := s.appendToHead(t, p, k.At, raw)
	return c, func() {
		s.ledger.FinishBuilder(a, rejected)
		s.queueQuarantine(t, id, k.At, rejected)
	}, nil
}

// appendToHead decodes a portion of the log into the open head of a tenant, whose lock the
// caller holds, and cuts the head if it is full.
func (s *Spans) appendToHead(t *tenantState, p *portion.Portion, pos wal.Position, raw []byte) (rejected map[string]int) {
	h := t.openHead()
	rejected, bug := s.decode(h, p, raw)
	if bug == nil {
		h.add(p, pos)
		s.countSizes(t, raw)
	} else {
		rejected = s.reportUndecodable(t, p, bug)
	}
	if h.size >= int64(s.opts.Block.MaxBytes) {
		s.cut(t, "size")
	}
	return rejected
}

// decode appends a portion to the columns of h. Decoding is guarded: what hits a bug takes
// nothing else with it, and may have left some of its spans.
func (s *Spans) decode(h *Head, p *portion.Portion, raw []byte) (rejected map[string]int, bug error) {
	defer func() {
		if v := recover(); v != nil {
			rejected, bug = nil, fmt.Errorf("bug: %v\n%s", v, debug.Stack())
		}
		size, rows := h.set.Bytes(), int64(h.set.Len())
		s.bytes.Add(size - h.size)
		s.rows.Add(rows - h.rows)
		h.size, h.rows = size, rows
	}()
	res, err := h.set.Append(raw, p.ReceivedUnixNano)
	s.m.spans.Add(float64(res.Spans))
	if err != nil {
		s.logger.Error("portion is malformed", "tenant", p.Stream.Tenant, "seq", p.Seq, "err", err)
		rejected = map[string]int{reasons.MalformedSpan: p.Spans - res.Spans}
	}
	for reason, n := range res.Rejected {
		if rejected == nil {
			rejected = map[string]int{}
		}
		rejected[reason] += n
	}
	for reason, n := range rejected {
		s.m.rejected.WithLabelValues(reason).Add(float64(n))
	}
	return rejected, nil
}
