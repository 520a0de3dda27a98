package phases

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// The outage of one customer and then that of another have the same place and the same error. Sampled traces lack the
// attributes that tell them apart, so the causes before a pause are compared with those after it.

// Handover is a pause after which the trouble of a culprit has another cause.
type Handover struct {
	Culprit  string
	From, To int64
}

// Overlaps reports whether two handovers may be the same.
func (h Handover) Overlaps(o Handover) bool {
	return h.Culprit == o.Culprit && h.From < o.To && o.From < h.To
}

// Stints parts some clues at the longest pauses that leave enough of them on each side.
func (c *Cutter) Stints(clues []Clue) [][]Clue {
	var pauses []int
	for i := changes.MinBadCalls; i <= len(clues)-changes.MinBadCalls; i++ {
		last := clues[i-1]
		next := clues[i]
		if next.Start-last.Start >= int64(minPhase) && next.Step-last.Step <= changes.MaxSilentSteps && c.recoversBetween(last, next) {
			pauses = append(pauses, i)
		}
	}
	if len(pauses) == 0 {
		return [][]Clue{clues}
	}
	length := func(i int) int64 { return clues[i].Start - clues[i-1].Start }
	cut := slices.MaxFunc(pauses, func(a, b int) int { return cmp.Compare(length(a), length(b)) })
	return append(c.Stints(clues[:cut]), c.Stints(clues[cut:])...)
}

// MarkVictims gives each clue the number of its culprit's handovers before it, so that callers are split there too.
func MarkVictims(clues []Clue, handovers []Handover) {
	for i, c := range clues {
		earlier := tally.Count(handovers, func(h Handover) bool {
			return h.Culprit == c.Values[Culprit] && c.Start > h.From+(h.To-h.From)/2
		})
		clues[i].Values[victims] = strconv.Itoa(earlier)
	}
}
