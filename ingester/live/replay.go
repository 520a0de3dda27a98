package live

import (
	"context"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
)

// LoggedPortion is a portion that was read from the WAL and waits to be decoded.
type LoggedPortion struct {
	p   *portion.Portion
	pos wal.Position
	raw []byte
	err error // the decompression error, if raw is nil
}

// Decompress prepares a portion from the WAL for Replay. It does not retain the payload, so the caller may
// overwrite it afterwards.
func (s *Spans) Decompress(p *portion.Portion, pos wal.Position) LoggedPortion {
	l := LoggedPortion{p: p, pos: pos}
	l.raw, l.err = s.log.Decompress(p)
	p.Payload = nil
	return l
}

// Replay decodes a portion from the WAL that this ingester builds. It waits for memory, and returns an
// error only if ctx ends.
func (s *Spans) Replay(ctx context.Context, l *LoggedPortion) error {
	if err := s.awaitMemory(ctx, l.p.Stream.Tenant, l.p.RawSize); err != nil {
		return err
	}
	t := s.tenant(l.p.Stream.Tenant)
	t.mu.Lock()
	defer t.mu.Unlock()
	var rejected map[string]int
	if l.err == nil {
		l.err = s.attempts.decode(l.pos, func() { rejected = s.appendToHead(t, l.p, l.pos, l.raw) })
	}
	if l.err != nil { // the checksum matched, so the portion was pushed like this
		rejected = s.reportUndecodable(t, l.p, l.err)
	}
	s.ledger.AddBuilding(l.p.Stream, block.Intervals{{From: l.p.Seq, To: l.p.Seq}})
	s.queueQuarantine(t, l.p.ID(), l.pos, rejected)
	return nil
}

// IsInBlock reports, during replay, whether a portion is already in a block and need not be decoded. If
// so, it arranges for the WAL record to be dropped as soon as that is safe. Only one goroutine may call
// it.
func (s *Spans) IsInBlock(ctx context.Context, p *portion.Portion, pos wal.Position) bool {
	t, c := s.tenant(p.Stream.Tenant), p.Stream.Coverage()
	journaled := s.opts.Flushed.Has(p.ID())
	if !s.coverageUnknown {
		list, err := s.blocks.View(ctx, t.id, 0)
		if of := list.Stream(&c); of != nil && of.Intervals.Contains(p.Seq) {
			t.raiseDropped(of.Version)
			if !journaled { // a crash came in between, or a release without a journal flushed it
				role := flushed.Role(p.Stream.Builder.Name == s.log.WAL.Header().Name)
				s.recordFlushed(portion.Set{Stream: p.Stream, Seqs: block.Intervals{{From: p.Seq, To: p.Seq}}}, of.Version, role)
			}
			s.log.Drop(t.id, pos)
			return true
		}
		if err != nil && ctx.Err() == nil {
			s.coverageUnknown = true
			s.logger.Warn("cannot read the manifest; replaying more of the WAL than necessary", "err", err)
		}
	}
	if journaled { // LearnDropped keeps queries from planning with too old a manifest
		if !s.coverageUnknown {
			s.removed[t.id] += p.Spans
		}
		s.log.Drop(t.id, pos)
		return true
	}
	for _, b := range t.view.Load().staged {
		if b.covers(&c, p.Seq) {
			if !b.addRecord(pos) {
				s.log.Drop(t.id, pos)
			}
			return true
		}
	}
	return false
}
