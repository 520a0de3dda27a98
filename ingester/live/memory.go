package live

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// usage is the memory that spans use, or that log records use. Spans have all of Options.MaxBytes, whatever records
// use. Records get a share of it in addition, and only while both together are within Options.MaxBytes.
type usage struct {
	bytes    atomic.Int64 // memory of heads, as of their last append
	reserved atomic.Int64 // wire size of portions that are not decoded yet
	retained atomic.Int64 // memory of heads that only queries still need; see readers
	promoted atomic.Int64 // decompressed bytes of promoted portions in heads
}

func (u *usage) held() int64 { return u.retained.Load() + u.bytes.Load() }

func (s *Spans) usageOf(id tenant.ID) *usage {
	if id.IsLogs() {
		return &s.ofRecords
	}
	return &s.ofSpans
}

// Bytes returns the memory of all live columns, including columns that only queries still retain.
func (s *Spans) Bytes() int64 { return s.ofSpans.held() + s.ofRecords.held() }

// headBytes is Bytes without what only queries retain.
func (s *Spans) headBytes() int64 { return s.ofSpans.bytes.Load() + s.ofRecords.bytes.Load() }

// recordsAreFull reports whether log records use their whole share of memory.
func (s *Spans) recordsAreFull() bool {
	return s.ofRecords.held() >= s.opts.MaxBytes/record.MemoryShare
}

// UsesMoreThan reports whether the live columns of spans use more than n bytes, or exceed their memory budget.
// For a companion it compares those of log records with their share of n. Memory that queries retain is freed soon,
// so it counts only toward the budget.
func (s *Spans) UsesMoreThan(id tenant.ID, n int64) bool {
	if id.IsLogs() {
		return s.ofRecords.bytes.Load() > n/record.MemoryShare || s.recordsAreFull() || s.Bytes() > s.opts.MaxBytes
	}
	return s.ofSpans.bytes.Load() > n || s.ofSpans.held() > s.opts.MaxBytes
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

// checkRecords is checkTenant for a companion, whose own limit may be 0.
func (s *Spans) checkRecords(p *portion.Portion, most int64) error {
	id, have := p.Stream.Tenant, int64(0)
	for _, h := range s.tenant(id).view.Load().heads {
		have += h.set.Bytes()
	}
	if most == 0 || have == 0 || have+int64(p.RawSize) <= most {
		return nil
	}
	s.CutFor(id, "memory")
	return &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("log records of tenant %s that are in no block yet take %d bytes of at most %d (limits.ingest.max_live_bytes)", id.Owner(), have, most)}
}

// reserve reserves n bytes of a tenant's memory budget for a portion's wire form until the portion is decoded, and
// returns a refusal if they do not fit. The decoded size is unknown beforehand, but the columns of typical spans are
// smaller than their wire form. The caller must release the n bytes in either case.
func (s *Spans) reserve(id tenant.ID, n int64) *portion.Refusal {
	u := s.usageOf(id)
	have := u.held() + u.reserved.Add(n)
	if id.IsLogs() {
		return s.admitRecords(have-n, n)
	}
	if have > s.opts.MaxBytes {
		s.refused.Store(n)
		return s.noMemory(have)
	}
	s.refused.Store(0)
	return nil
}

// admitRecords returns a refusal unless log records that have some bytes may take n more. A portion that is alone may
// exceed their share.
func (s *Spans) admitRecords(have, n int64) *portion.Refusal {
	most := s.opts.MaxBytes / record.MemoryShare
	room := max(s.opts.MaxBytes-s.ofSpans.held(), 0)
	if have == 0 || room < most {
		most = room
	}
	if have+n <= most {
		return nil
	}
	return &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("log records that are in no block yet would take %d bytes of at most %d, their share of ingester.max_live_bytes", have+n, most)}
}

// noMemory returns the refusal for a portion that would raise memory use to have bytes.
func (s *Spans) noMemory(have int64) *portion.Refusal {
	detail := fmt.Sprintf("spans that are in no block yet take %d bytes of at most %d (ingester.max_live_bytes)", have, s.opts.MaxBytes)
	if n := s.ofSpans.retained.Load(); n > 0 {
		detail += fmt.Sprintf(", including %d that are already in blocks but still held by running queries", n)
	}
	return &portion.Refusal{Reason: reasons.LiveBytes, RetryAfter: time.Second, Detail: detail}
}

// Full returns why the last portion did not fit into memory. It returns nil if the portion did
// fit, would fit now, or no more memory can be freed for it.
func (s *Spans) Full() *portion.Refusal {
	if n, have := s.refused.Load(), s.ofSpans.held(); n > 0 && have > 0 && have+n > s.opts.MaxBytes {
		return s.noMemory(have + n)
	}
	return nil
}

// awaitMemory waits until builds have freed enough memory for n more bytes. Replay cannot be refused, so
// it uses the memory that pushes leave.
func (s *Spans) awaitMemory(ctx context.Context, id tenant.ID, n int) error {
	for {
		freed := s.freed.next()
		have := s.Bytes()
		fits := have == 0 || have+int64(n) <= s.opts.MaxBytes
		overShare := id.IsLogs() && s.recordsAreFull() && s.hasHeadsOfRecords()
		if !s.replayComesFirst() {
			s.builds.signal()
		}
		switch {
		case !fits:
			s.CutAll("memory")
		case overShare:
			s.cutHeadsFor(id, "memory")
		default:
			return nil
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// hasHeadsOfRecords reports whether a build can free memory of log records. It cannot free standby columns, which
// only the goroutine that replays may release.
func (s *Spans) hasHeadsOfRecords() bool {
	for _, t := range s.allTenants() {
		for _, h := range t.view.Load().heads {
			if t.id.IsLogs() && h.set.Len() > 0 {
				return true
			}
		}
	}
	return false
}

// Release frees the memory of a head that new Views no longer contain, as soon as no query reads it.
func (s *Spans) Release(h *Head) {
	if u := h.usage; u != nil {
		u.bytes.Add(-h.size) // subtract first (held reads it last), or the head could count twice and refuse pushes
		u.promoted.Add(-h.promoted)
	}
	s.changeReaders(h, 0, h.size)
	s.rows.Add(-h.rows)
	s.freed.signal()
}
