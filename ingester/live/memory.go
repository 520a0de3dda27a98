package live

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/reasons"
)

// Bytes is the memory of all live columns, and of those that queries retain.
func (s *Spans) Bytes() int64 { return s.retained.Load() + s.bytes.Load() }

// TakeMoreThan reports whether live columns take more than n bytes, or have used up their budget. What queries
// retain is soon free, so it counts toward the latter alone.
func (s *Spans) TakeMoreThan(n int64) bool { return s.bytes.Load() > n || s.Bytes() > s.opts.MaxBytes }

// checkTenant refuses a portion of a tenant that has too much in memory already, and cuts
// what it has, so that there is room soon.
func (s *Spans) checkTenant(p *portion.Portion) error {
	id := p.Stream.Tenant
	most := int64(s.opts.Limits.Of(id).Ingest.MaxLiveBytes)
	if most == 0 {
		return nil
	}
	t, have := s.tenant(id), int64(p.RawSize)
	heads := t.view.Load().heads
	for _, h := range heads {
		have += h.set.Bytes()
	}
	if have <= most || len(heads) == 0 { // one that is too large alone is taken
		return nil
	}
	t.mu.Lock()
	s.cut(t, "memory")
	t.mu.Unlock()
	return &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("spans of tenant %s that are in no block yet would take %d bytes of at most %d (limits.ingest.max_live_bytes): send less, or have the limit raised", id, have, most)}
}

// reserve takes n bytes of wire form from the budget of live spans until they
// are decoded, and reports whether they fit, and what is taken with them. What a
// portion becomes is known only once it is decoded; the columns of ordinary
// spans are smaller than their wire form. The caller gives the n bytes back.
func (s *Spans) reserve(n int64) (have int64, ok bool) {
	have = s.Bytes() + s.reserved.Add(n)
	return have, have <= s.opts.MaxBytes
}

// noMemory is the refusal of a portion with which so many bytes would be taken.
func (s *Spans) noMemory(have int64) *portion.Refusal {
	detail := fmt.Sprintf("spans that are in no block yet take %d bytes of at most %d (ingester.max_live_bytes)", have, s.opts.MaxBytes)
	if n := s.retained.Load(); n > 0 {
		detail += fmt.Sprintf(", counting %d that are free when the queries end which began before their blocks were built", n)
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

// awaitMemory waits until building has freed memory for n more bytes. Replay may
// not be refused; it takes what pushes leave.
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

// Release gives the memory of a head back that is in no new View, once no query reads it.
func (s *Spans) Release(h *Head) {
	s.bytes.Add(-h.size) // first, and Bytes reads it last: a head that counted twice would have pushes refused
	s.changeReaders(&h.readers, 0, h.size)
	s.rows.Add(-h.rows)
	s.promoted.Add(-h.promoted)
	s.freed.signal()
}
