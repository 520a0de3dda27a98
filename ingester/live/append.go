package live

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Append writes a portion that this ingester builds to the WAL, and decodes it during the fsync. When the
// commit is durable, the caller must call logged, which ends the arrival. The error is a WAL error or a
// *portion.Refusal.
func (s *Spans) Append(a *ledger.Arrival, p *portion.Portion) (c *wal.Commit, logged func(), err error) {
	if err := s.checkTenant(p); err != nil {
		return nil, nil, err
	}
	refusal := s.reserve(p.Stream.Tenant, int64(p.RawSize))
	defer s.usageOf(p.Stream.Tenant).reserved.Add(-int64(p.RawSize))
	if refusal != nil {
		s.CutFor(p.Stream.Tenant, "memory")
		return nil, nil, refusal
	}
	raw, err := s.log.DecompressPushed(p)
	if err != nil {
		return nil, nil, err
	}
	t := s.tenant(p.Stream.Tenant)
	t.mu.Lock()
	defer t.mu.Unlock()
	// The portions that waited for the lock before this one may have taken much more than they had reserved.
	if have := s.ofSpans.held(); have > s.opts.MaxBytes+s.opts.MaxBytes/2 {
		return nil, nil, s.noMemory(have)
	}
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

// promotedPart limits promoted portions to 1/promotedPart of the memory budget for live spans. A higher
// limit would let one ingester's overload spread to the next (R5).
const promotedPart = 10

// AppendPromoted is Append for a kept portion. The portion is already in the WAL, so only its new role is
// written.
func (s *Spans) AppendPromoted(a *ledger.Arrival, id portion.ID, k ledger.Kept) (c *wal.Commit, logged func(), err error) {
	u := s.usageOf(id.Tenant)
	have, most, part := u.promoted.Load(), s.opts.MaxBytes/promotedPart, "a tenth"
	if id.Tenant.IsLogs() {
		most, part = most/record.Share, "for log records a fortieth"
	}
	if have >= most || id.Tenant.IsLogs() && s.recordsAreFull() {
		return nil, nil, &portion.Refusal{Reason: reasons.Promotions, RetryAfter: time.Second,
			Detail: fmt.Sprintf("spans that other ingesters should build take %d bytes of at most %d, %s of ingester.max_live_bytes", have, most, part)}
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
	u.promoted.Add(int64(len(raw)))
	rejected := s.appendToHead(t, p, k.At, raw)
	return c, func() {
		s.ledger.FinishBuilder(a, rejected)
		s.queueQuarantine(t, id, k.At, rejected)
	}, nil
}

// appendToHead decodes a portion into the tenant's open head, and cuts the head if it is full. The caller
// holds the tenant's lock.
func (s *Spans) appendToHead(t *tenantState, p *portion.Portion, pos wal.Position, raw []byte) (rejected map[string]int) {
	h := t.openHead()
	rejected, bug := s.decode(h, p, raw)
	if bug == nil {
		h.add(p, pos)
		t.hasNews = true
		s.countSizes(t, raw)
	} else {
		rejected = s.reportUndecodable(t, p, bug)
	}
	most := int64(s.opts.Block.MaxBytes)
	if t.id.IsLogs() { // leave room for the records that arrive during the build
		most = min(most, s.opts.MaxBytes/record.MemoryShare/2)
	}
	if h.size >= most {
		s.cut(t, "size")
	}
	return rejected
}

// decode appends a portion to the columns of h. It recovers from panics, so a portion that triggers a bug
// affects no other portion. Some of that portion's spans may remain in h.
func (s *Spans) decode(h *Head, p *portion.Portion, raw []byte) (rejected map[string]int, bug error) {
	defer func() {
		if v := recover(); v != nil {
			rejected, bug = nil, fmt.Errorf("bug: %v\n%s", v, debug.Stack())
		}
		size, rows := h.set.Bytes(), int64(h.set.Len())
		h.usage = s.usageOf(p.Stream.Tenant)
		h.usage.bytes.Add(size - h.size)
		if p.Stream.Tenant.IsLogs() {
			rows = 0 // records are not counted as spans
		}
		s.rows.Add(rows - h.rows)
		h.size, h.rows = size, rows
	}()
	res, err := h.set.Append(raw, p.ReceivedUnixNano)
	if !p.Stream.Tenant.IsLogs() {
		s.m.spans.Add(float64(res.Spans))
	}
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
