package merge

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/manifest"
)

// shareThreshold is the number of pending merges at which other compactors start to help the owner of a small tenant.
const shareThreshold = 4

// own returns the planned merges that this compactor should run. If two compactors run the same merge, the manifest
// accepts the first commit.
func (mg *Merger) own(p *job.Pass) []plan.Job {
	owns, owner := mg.OwnerOf("merge"), mg.Owned()
	helped := !p.Shared && mg.Owns != nil && len(p.Ready(p.Planned)) >= shareThreshold
	return slices.DeleteFunc(slices.Clone(p.Planned), func(j plan.Job) bool {
		switch {
		case helped:
			return !mg.Owns(string(mg.ID) + "/" + j.Inputs[0].ID.String())
		case j.Level > int(manifest.HourLevel): // merges by day and month depend on the rules in effect
			return !owner
		default:
			return !owns(j.Inputs[0].Committed)
		}
	})
}

// Overdue returns, for the owner of a large tenant, a merge that another compactor should have run long ago, or
// nothing. It is the one that the others would run last.
func (mg *Merger) Overdue(p *job.Pass) []plan.Job {
	if !p.Shared || !mg.Owned() {
		return nil
	}
	for _, j := range slices.Backward(p.Ready(p.Planned)) {
		if p.Now.Sub(time.Unix(0, j.Inputs[len(j.Inputs)-1].Committed)) > job.OverdueAfter {
			return []plan.Job{j}
		}
	}
	return nil
}
