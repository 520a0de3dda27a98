package live

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Bytes returns the memory of all live columns, including columns that only queries still retain.
func (s *Spans) Bytes() int64 { return s.retained.Load() + s.bytes.Load() }

// UsesMoreThan reports whether the live columns of spans use more than n bytes, or all exceed their memory budget.
// For a companion it compares those of log records with their share of n. Memory that queries retain is freed soon,
// so it counts only toward the budget.
func (s *Spans) UsesMoreThan(id tenant.ID, n int64) bool {
	used := s.recordBytes.Load()
	if id.IsLogs() {
		n /= record.Share
	} else {
		used = s.bytes.Load() - used
	}
	return used > n || s.Bytes() > s.opts.MaxBytes
}

// checkTenant refuses a portion if its tenant is over its memory limit. It also cuts the tenant's head, so
// that memory is freed soon.
func (s *Spans) checkTenant(p *portion.Portion) error {
	id := p.Stream.Tenant
	most := int64(s.opts.Limits.Of(id).Ingest.MaxLiveBytes)
	if id.IsLogs() {
		return s.checkRecords(p, most)
	}
	if most == 0 {
		return nil
	}
	t, have := s.tenant(id), int64(p.RawSize)
	heads := t.view.Load().heads
	for _, h := range heads {
		have += h.set.Bytes()
	}
	if have <= most || len(heads) == 0 { // a single portion that exceeds the limit is accepted
		return nil
	}
	t.mu.Lock()
	s.cut(t, "memory")
	t.mu.Unlock()
	return &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("spans of tenant %s that are in no block yet would take %d bytes of at most %d (limits.ingest.max_live_bytes): send less, or have the limit raised", id, have, most)}
}

// checkRecords is checkTenant for a companion, whose own limit may be 0. All companions together get only a share
// of the budget, so that a flood of log records leaves the rest to spans.
func (s *Spans) checkRecords(p *portion.Portion, own int64) error {
	t, size, mine := s.tenant(p.Stream.Tenant), int64(p.RawSize), int64(0)
	for _, h := range t.view.Load().heads {
		mine += h.set.Bytes()
	}
	all, most := s.recordBytes.Load(), s.opts.MaxBytes/record.Share
	overOwn := own > 0 && mine > 0 && mine+size > own
	if !overOwn && (all == 0 || all+size <= most) {
		return nil
	}
	s.CutFor(t.id, "memory")
	detail := fmt.Sprintf("log records that are in no block yet take %d bytes of at most %d, their share of ingester.max_live_bytes", all, most)
	if overOwn {
		detail = fmt.Sprintf("log records of tenant %s that are in no block yet take %d bytes of at most %d (limits.ingest.max_live_bytes)", t.id.Owner(), mine, own)
	}
	return &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: time.Second, Detail: detail}
}

// reserve reserves n bytes of the memory budget for a portion's wire form until the portion is decoded. It
// returns the total in use, including n, and whether that fits. The decoded size is unknown beforehand,
// but the columns of typical spans are smaller than their wire form. The caller must release the n bytes.
func (s *Spans) reserve(n int64) (have int64, ok bool) {
	have = s.Bytes() + s.reserved.Add(n)
	return have, have <= s.opts.MaxBytes
}

// noMemory returns the refusal for a portion that would raise memory use to have bytes.
func (s *Spans) noMemory(have int64) *portion.Refusal {
	detail := fmt.Sprintf("spans that are in no block yet take %d bytes of at most %d (ingester.max_live_bytes)", have, s.opts.MaxBytes)
	if n := s.retained.Load(); n > 0 {
		detail += fmt.Sprintf(", including %d that are already in blocks but still held by running queries", n)
	}
	return &portion.Refusal{Reason: reasons.LiveBytes, RetryAfter: time.Second, Detail: detail}
}

// Full returns why the last portion did not fit into memory. It returns nil if the portion did
// fit, would fit now, or no more memory can be freed for it.
func (s *Spans) Full() *portion.Refusal {
	if n, have := s.refused.Load(), s.Bytes(); n > 0 && have > 0 && have+n > s.opts.MaxBytes {
		return s.noMemory(have + n)
	}
	return nil
}

// awaitMemory waits until builds have freed enough memory for n more bytes. Replay cannot be refused, so
// it uses the memory that pushes leave.
func (s *Spans) awaitMemory(ctx context.Context, n int) error {
	for {
		freed := s.freed.next()
		have := s.Bytes()
		ok := have+int64(n) <= s.opts.MaxBytes
		if !s.replayComesFirst() {
			s.builds.signal()
		}
		if ok || have == 0 {
			return nil
		}
		s.CutAll("memory")
		select {
		case <-freed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Release frees the memory of a head that new Views no longer contain, as soon as no query reads it.
func (s *Spans) Release(h *Head) {
	s.bytes.Add(-h.size) // subtract first (Bytes reads it last), or the head could count twice and refuse pushes
	s.changeReaders(&h.readers, 0, h.size)
	s.rows.Add(-h.rows)
	s.recordBytes.Add(-h.recordBytes)
	s.promoted.Add(-h.promoted)
	s.freed.signal()
}
