package paging

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
)

// Counts date work by its start. So if a restart cuts streams or long jobs, they seem to have failed ever since the oldest
// began. Their ends show that it took a moment.

const (
	// Ends are compared in slots of time. An outage of blipSlots wakes nobody.
	slot      = uint64(10 * time.Second)
	blipSlots = 3
)

// isCut reports whether the harm of a new condition is long work that has ended at once, or pod by pod. Work that is
// usually quick has hung until then. Needed by TestWorkIsJudgedWhenItEnds.
func (j *judge) isCut(ctx context.Context, e *Entry, c *Condition) bool {
	if c.Signal == Slow || e.usualSeconds(e.index(c.Onset())) < patience || !j.mayCheck() {
		return false
	}
	// The last minutes may hold only one run of a job. In all minutes, a cut may outweigh the failures that follow it.
	return endTogether(j.newHarmCheck(ctx, e, c, checkedMinutes)) && endTogether(j.newHarmCheck(ctx, e, c, History))
}

// endTogether reports whether the harmed requests of a check, which may be nil, end in a few moments.
func endTogether(h *harmCheck) bool {
	if h == nil {
		return false
	}
	var starts, ends []uint64
	for i := range h.harmed {
		for _, s := range spans.In(&h.harmed[i]) {
			starts = append(starts, s.Start/slot)
			ends = append(ends, s.End/slot)
		}
	}
	slices.Sort(starts)
	slices.Sort(ends)
	ends = slices.Compact(ends)
	return ends[len(ends)-1]-ends[0] <= blipSlots || blipSlots*len(ends) <= len(slices.Compact(starts))
}
