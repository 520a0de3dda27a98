package breakdown

import (
	"cmp"
	"context"
	"slices"
	"time"
)

const (
	// readWhole is the part of the limits up to which a selection is read whole, because a sample would save little.
	readWhole = 0.1
	// firstRound is the part of the limits that is read of a larger one before the margin is looked at. It usually
	// suffices, which matters because a second round decodes many of the same pages again.
	firstRound = 0.075
	// minRound is the number of traces below which a margin is too uncertain to stop for.
	minRound = 200
	// minGrowth is how many times larger than the last a round is at least.
	minGrowth = 1.25
)

// readEnough fills one side of the tree from ever larger draws of a sample, until its margin is small enough. It may
// take only a share of the time that is left. A larger draw changes all weights, so each round starts anew, and gets
// the earlier traces from the cache.
func (j *job) readEnough(ctx context.Context, side int, s *sample, timeShare float64) error {
	var until time.Time
	if deadline, ok := ctx.Deadline(); ok {
		until = time.Now().Add(time.Duration(timeShare * float64(time.Until(deadline))))
	}
	listed := s.readable()
	size := max(minRound, firstRound*ratio(float64(len(listed)), j.filledBy(listed)))
	drawn := listed
	var strata []stratum
	if j.Margin > 0 && j.filledBy(listed) > readWhole && len(listed) > minRound {
		strata = stratify(listed, size)
		drawn = draw(strata, size)
	}
	for cutOff := until; ; cutOff = (time.Time{}) { // a later round must not end with less than the first
		began := time.Now()
		j.tree.reset(side)
		if err := j.read(ctx, side, s, drawn, cutOff); err != nil {
			return err
		}
		s.margin = j.tree.margin((*moments).ofTraces)
		if s.margin <= j.Margin || len(drawn) == len(listed) || s.unread > 0 {
			break
		}
		excess := s.margin / j.Margin
		size *= max(minGrowth, min(surplus*excess*excess, float64(len(listed))))
		next := draw(strata, size)
		needed := time.Since(began).Seconds() * float64(len(next)) / float64(len(drawn))
		if !until.IsZero() && pageMargin*needed > time.Until(until).Seconds() {
			break
		}
		drawn = next
	}
	if s.ofSomeRowGroups { // more traces of the same row groups would not lower this
		s.margin = min(j.tree.margin((*moments).ofRowGroups)+s.unread, 1)
	}
	s.isReadInPart = len(drawn) < len(listed)
	j.tree.sides[side].tooLarge += len(s.traces) - len(listed)
	if s.isReadInPart || s.unread > 0 { // the margin or the time has ended the reading first
		s.limit = ""
	}
	return nil
}

// readable returns the traces that are not too large, and sets their periods.
func (s *sample) readable() []listedTrace {
	list := slices.DeleteFunc(slices.Clone(s.traces), func(t listedTrace) bool { return t.spans == 0 })
	byStart := pointersTo(list)
	slices.SortFunc(byStart, func(a, b *listedTrace) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.hash, b.hash)) })
	all, _ := totalsOf(list)
	before := 0.0
	for _, t := range byStart {
		t.period = min(uint8(periods*before/all), periods-1)
		weight, _ := t.totals()
		before += weight
	}
	return list
}
