package live

import (
	"errors"
	"slices"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
)

// RecordFlushed records in the flush journal that another ingester has flushed some portions in the
// given manifest version. It drops nothing.
func (s *Spans) RecordFlushed(of portion.Set, version uint64) {
	of.Seqs = of.Seqs.Without(s.opts.Flushed.Among(of))
	s.recordFlushed(of, version, flushed.Replica)
}

func (s *Spans) recordFlushed(of portion.Set, version uint64, role flushed.Role) {
	t := s.tenant(of.Tenant)
	for old := t.flushedIn.Load(); old < version && !t.flushedIn.CompareAndSwap(old, version); {
		old = t.flushedIn.Load()
	}
	s.opts.Flushed.Add(of, role)
}

// DropFlushed drops the kept portions of a set that are in the flush journal.
func (s *Spans) DropFlushed(of portion.Set) {
	if of.Seqs = s.opts.Flushed.Among(of); len(of.Seqs) > 0 {
		s.DropCovered(of, s.tenant(of.Tenant).flushedIn.Load())
	}
}

// flushedOf returns the part of some coverage that the flush journal has.
func (s *Spans) flushedOf(t *tenantState, of []block.Coverage) (out []block.Coverage) {
	for _, c := range of {
		if c.Intervals = s.opts.Flushed.Among(portion.Covered(t.id, &c)); len(c.Intervals) > 0 {
			out = append(out, c)
		}
	}
	return out
}

// isFlushed reports whether the flush journal has all portions of a block.
func (s *Spans) isFlushed(m *block.Meta) bool {
	return len(m.Coverage) > 0 && !slices.ContainsFunc(m.Coverage, func(c block.Coverage) bool {
		return !s.opts.Flushed.Among(portion.Covered(m.Tenant, &c)).ContainsAll(c.Intervals)
	})
}

// evictFlushed removes from a sealed head the portions that another ingester flushed after they were
// decoded here. Columns cannot delete rows, so the remaining portions are decoded again into a replacement
// head. This does not wait for memory, because only builds free memory.
func (s *Spans) evictFlushed(of *sealedHead) {
	t, old := of.tenant, of.head
	done := s.flushedOf(t, old.coverage())
	if len(done) == 0 {
		return
	}
	isDone := func(p *portion.Portion) bool {
		return slices.ContainsFunc(done, func(c block.Coverage) bool {
			return portion.Covered(t.id, &c).Stream == p.Stream && c.Intervals.Contains(p.Seq)
		})
	}
	rest := NewHead(t.id)
	var dropped []wal.Position
	for _, pos := range old.records {
		p, err := s.log.Read(pos)
		switch {
		case errors.Is(err, wal.ErrMissing): // dropped already, or never acknowledged
			continue
		case err == nil && isDone(p):
			dropped = append(dropped, pos)
		case err == nil:
			err = s.ReplayInto(rest, p, pos)
		}
		if err != nil { // duplicates count once, so the old head is better than none
			s.logger.Warn("cannot take flushed spans out of a head; they go into a second block", "tenant", t.id, "err", err)
			s.Release(rest)
			return
		}
	}
	rest.set.Seal()
	t.raiseDropped(t.flushedIn.Load())
	t.swapHead(old, rest)
	of.head = rest
	s.dropBuilt(t.id, done, dropped, 0)
	s.logger.Info("dropped live spans that another ingester has flushed", "tenant", t.id, "spans", old.rows-rest.rows)
	s.Release(old)
}
