package job

import (
	"slices"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
)

// Pass is what the choice of a tenant's next rewrite depends on.
type Pass struct {
	plan.Limits
	Manifest *manifest.State
	Blocks   *inventory.Inventory
	Policy   *retention.Policy
	Clock    storeclock.Reading // merges remove nothing, so Limits.Now is its Latest
	Planned  []plan.Job         // the merges of all compactors
	Own      []plan.Job         // those that this compactor should run
}

// IsUnchecked reports whether a block may hold deleted data.
func IsUnchecked(s *manifest.State, e *manifest.Entry) bool {
	return len(s.Tombstones) > 0 && e.AppliedTombstones < s.Tombstones[len(s.Tombstones)-1].Seq
}

// IsUnchecked is an inventory.Filter for the blocks that may hold deleted data.
func (p *Pass) IsUnchecked(e *manifest.Entry) bool { return IsUnchecked(p.Manifest, e) }

// IsReady reports whether all inputs of a merge have been checked for deleted data.
func (p *Pass) IsReady(j plan.Job) bool { return !slices.ContainsFunc(j.Inputs, p.IsUnchecked) }

// Ready returns those of some merges whose inputs have been checked.
func (p *Pass) Ready(jobs []plan.Job) []plan.Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j plan.Job) bool { return !p.IsReady(j) })
}
