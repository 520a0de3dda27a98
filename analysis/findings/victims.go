package findings

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/analysis/findings/tally"
)

// The outage of one customer and then that of another have the same place and the same error. Sampled traces lack the
// attributes that tell them apart, so the causes before a pause are compared with those after it.

// handover is a pause after which the trouble of a culprit has another cause.
type handover struct {
	culprit  string
	from, to int64
}

// findHandovers adds the handovers of an episode to s.handovers, if its trouble arises in its own service.
func (s *sampler) findHandovers(ctx context.Context, c *cutter) error {
	if len(c.stints(c.clues)) == 1 {
		return nil
	}
	isOwn := func(one clue) bool { return one.at != nil && one.at.service == c.service }
	for _, phase := range c.phases(c.clues) {
		if float64(tally.Count(phase, isOwn)) < typicalShare*float64(len(phase)) {
			continue
		}
		stints := c.stints(coreOf(phase))
		for i := len(stints) - 1; i > 0 && s.causeChecks < maxCauseChecks; i-- {
			before := stints[i-1]
			after := stints[i]
			h := handover{after[0].values[culprit], before[len(before)-1].call.start, after[0].call.start}
			if slices.ContainsFunc(s.handovers, h.overlaps) {
				continue
			}
			s.causeChecks++
			old, err := s.causeOf(ctx, c.episode, before)
			if err != nil {
				return err
			}
			if old.Attribute == "" {
				continue
			}
			next, err := s.causeOf(ctx, c.episode, after)
			if err != nil {
				return err
			}
			if old.Excludes(next) {
				s.handovers = append(s.handovers, h)
			}
		}
	}
	return nil
}

func (h handover) overlaps(o handover) bool {
	return h.culprit == o.culprit && h.from < o.to && o.from < h.to
}

// stints parts some clues at the longest pauses that leave enough of them on each side.
func (c *cutter) stints(clues []clue) [][]clue {
	var pauses []int
	for i := minBadCalls; i <= len(clues)-minBadCalls; i++ {
		last := clues[i-1].call
		next := clues[i].call
		if next.start-last.start >= int64(minPhase) && next.step-last.step <= maxSilentSteps && c.recoversBetween(last, next) {
			pauses = append(pauses, i)
		}
	}
	if len(pauses) == 0 {
		return [][]clue{clues}
	}
	length := func(i int) int64 { return clues[i].call.start - clues[i-1].call.start }
	cut := slices.MaxFunc(pauses, func(a, b int) int { return cmp.Compare(length(a), length(b)) })
	return append(c.stints(clues[:cut]), c.stints(clues[cut:])...)
}

// causeOf returns the first cause of an episode in the time of some clues, or the zero value.
func (s *sampler) causeOf(ctx context.Context, e *episode, clues []clue) (Cause, error) {
	first := clues[0].call
	last := clues[len(clues)-1].call
	stint := s.fleet.stretchOf(e, first.step, last.step+1, cuts{first.start, last.start + 1})
	g := &group{fleet: s.fleet, line: s.fleet.line, members: []*linked{{traced: untraced(e)}}, from: e.from, to: e.to}
	q := s.finder.causeQuery(&ranked{group: g}, periodOf(s.fleet.readableOf(stint)))
	d, err := q.Compare(ctx)
	if err != nil {
		return Cause{}, err
	}
	causes, _, err := q.FindCauses(ctx, d)
	if len(causes) == 0 || causes[0].Changed {
		return Cause{}, err
	}
	return causes[0], err
}

// markVictims gives each clue the number of its culprit's handovers before it, so that callers are split there too.
func (s *sampler) markVictims(clues []clue) {
	for i, c := range clues {
		earlier := tally.Count(s.handovers, func(h handover) bool {
			return h.culprit == c.values[culprit] && c.call.start > h.from+(h.to-h.from)/2
		})
		clues[i].values[victims] = strconv.Itoa(earlier)
	}
}
