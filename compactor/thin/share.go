package thin

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

// own returns the blocks that this compactor should thin next, of those that are due.
//
// In a large tenant, the first thinning of a block takes no other block along, because other compactors are thinning
// them. Split traces therefore wait. Once all blocks of the hour have had that first thinning, one compactor takes
// those that are due again, together with the other blocks of their traces.
func (th *Thinner) own(in *job.Pass, due []*manifest.Entry, p *retention.Policy, now time.Time) (own []*manifest.Entry, alone bool) {
	if !in.Shared {
		return slices.DeleteFunc(due, in.IsUnchecked), false // deletions must learn what these hold
	}
	index, ownsFirst, ownsAgain := th.index.Segments(), th.OwnerOf("thin"), th.OwnerOf("waiting")
	var first, again []*manifest.Entry
	firstPending, checksum := now, p.Checksum()
	for _, e := range due {
		t, at := e.Thinning, retention.HourOf(e)
		judged := t != nil && t.Policy == checksum && t.At == p.LastEnded(now.Sub(at))
		// Deletions must learn what the block holds, and without the index each of its traces would be looked up.
		ready := !in.IsUnchecked(e) && (index == nil || index.Tried(e.ID))
		if (!judged || !ready) && at.Before(firstPending) {
			firstPending = at
		}
		switch {
		case !ready:
		case !judged && ownsFirst(e.Committed+QuarterOf(e)):
			first = append(first, e)
		case judged && ownsAgain(at.Unix()):
			again = append(again, e)
		}
	}
	again = slices.DeleteFunc(again, func(e *manifest.Entry) bool { return !retention.HourOf(e).Before(firstPending) })
	if len(again) > 0 {
		return again, false
	}
	return first, true
}

// QuarterOf returns the quarter of all trace IDs in which those of a block begin. A quarter of the outputs of a full
// merge is as much as one thinning takes.
func QuarterOf(e *manifest.Entry) int64 {
	if len(e.Blooms) == 0 {
		return 0
	}
	return int64(e.Blooms[0].First >> 61) // the first bit of a position tells the length of the ID
}

// ownMerges returns those merges of thinned blocks that this compactor should run.
func (th *Thinner) ownMerges(jobs []plan.Job) []plan.Job {
	owns := th.OwnerOf("thinned")
	return slices.DeleteFunc(jobs, func(j plan.Job) bool { return !owns(retention.HourOf(j.Inputs[0]).Unix()) })
}
