package live

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/spanlimit"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// A process that runs out of memory looks like one that was killed, so a crash in a build proves nothing by itself.
// These are the numbers of crashes in a row, in builds of the same portions, after which Clew acts.
const (
	// crashesOfOversized puts those portions into quarantine that expand beyond the limits of package spanlimit.
	crashesOfOversized = 2
	// crashesToDivide builds the portions in smallerBuilds blocks, which narrows the suspects with each further crash.
	crashesToDivide = 4
	smallerBuilds   = 16
	// crashesOfAny puts a portion into quarantine whose build crashes although it is alone.
	crashesOfAny = 12
)

// isolateSuspects replaces a head whose build keeps crashing the process with heads that can be built, or that tell
// which portion is the cause (R8). It reports whether it has.
func (s *Spans) isolateSuspects(of *sealedHead) (replaced bool) {
	last := s.attempts.lastCrash(of.head.records)
	if of.crashes > 0 || last.crashes == 0 {
		return false
	}
	of.crashes = last.crashes
	if last.crashes < crashesOfOversized {
		return false
	}
	suspects := slices.DeleteFunc(slices.Clone(of.head.records), func(pos wal.Position) bool { return !last.has(pos) })
	guilty := suspects
	if len(suspects) > 1 || last.crashes < crashesOfAny {
		guilty = slices.DeleteFunc(slices.Clone(suspects), func(pos wal.Position) bool { return !s.isOversized(pos) })
	}
	var groups [][]wal.Position
	if len(guilty) == 0 {
		if last.crashes < crashesToDivide || len(of.head.records) == 1 {
			return false
		}
		slices.Sort(suspects)
		groups = slices.Collect(slices.Chunk(suspects, (len(suspects)+smallerBuilds-1)/smallerBuilds))
	}
	if err := s.replaceSuspectHead(of, guilty, groups); err != nil {
		s.logger.Error("cannot isolate the portions whose build crashes the process", "tenant", of.tenant.id, "err", err)
		return false
	}
	return true
}

// isOversized reports whether a portion has a span with too many parts, or needs more than the whole memory budget.
func (s *Spans) isOversized(pos wal.Position) bool {
	p, err := s.log.Read(pos)
	if err != nil {
		return false
	}
	raw, err := s.log.Decompress(p)
	if err != nil {
		return false
	}
	budget := spanlimit.NewBudget(s.opts.MaxBytes)
	spanlimit.Traces.Limit(raw, &budget)
	return budget.Dropped[reasons.TooManyParts]+budget.Dropped[reasons.RequestTooLarge] > 0
}

// replaceSuspectHead puts some portions of a sealed head into quarantine, and queues a head for each group of
// suspects, and one for the rest. After an error nothing has changed.
func (s *Spans) replaceSuspectHead(of *sealedHead, guilty []wal.Position, groups [][]wal.Position) error {
	t := of.tenant
	heads := []*Head{NewHead(t.id)}
	headOf := map[wal.Position]int{}
	for _, group := range groups {
		for _, pos := range group {
			headOf[pos] = len(heads)
		}
		heads = append(heads, NewHead(t.id))
	}
	poison := map[wal.Position]*portion.Portion{}
	for _, pos := range of.head.records {
		p, err := s.log.Read(pos)
		switch {
		case errors.Is(err, wal.ErrMissing): // dropped already, or never acknowledged
			continue
		case err == nil && slices.Contains(guilty, pos):
			poison[pos] = p
		case err == nil:
			err = s.ReplayInto(heads[headOf[pos]], p, pos)
		}
		if err != nil {
			for _, h := range heads {
				s.Release(h)
			}
			return err
		}
	}
	for _, h := range heads {
		h.set.Seal()
	}
	why := fmt.Errorf("the process has ended %d times while this portion was written to a block", of.crashes)
	t.mu.Lock()
	for pos, p := range poison {
		s.queueQuarantine(t, p.ID(), pos, s.reportUndecodable(t, p, why))
	}
	t.mu.Unlock()
	t.swapHead(of.head, heads...)
	s.Release(of.head)
	if len(guilty) > 0 {
		s.attempts.forgetCrash()
	}
	for i, h := range heads {
		next := &sealedHead{tenant: t, head: h}
		if i > 0 {
			next.crashes = of.crashes
		}
		if len(h.records) > 0 {
			s.builds.add(t.id, next)
		} else {
			t.removeHead(h)
			s.Release(h)
		}
	}
	s.rebuilt.Add(1)
	return nil
}
