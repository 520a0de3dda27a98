// Package merge runs the merges that package plan asks for, and rewrites outdated blocks.
package merge

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

// Merger merges the blocks of one tenant. Its methods, except for Backlog, must be called with Env.Working held.
type Merger struct {
	*job.Tenant
	rewriter *rewrite.Rewriter
	upgrades *UpgradeRate
	medians  map[ulid.ULID]time.Time // cached median span starts
	outdated []*manifest.Entry       // as of the last plan; set only for the owner

	mu      sync.Mutex
	backlog Backlog
}

// Debt is the compaction backlog: the blocks that are waiting to be merged.
type Debt struct {
	Merges int    `json:"merges"`
	Blocks int    `json:"blocks"`
	Bytes  uint64 `json:"bytes"`
}

// Backlog is the work that was pending at a tenant's last plan. Only the tenant's owner reports it.
type Backlog struct {
	Debt     Debt
	Since    time.Time // since when there has been debt; zero if there is none
	Outdated int       // number of blocks that need an upgrade
}

// New returns the Merger of a tenant. All tenants share upgrades.
func New(rw *rewrite.Rewriter, upgrades *UpgradeRate) *Merger {
	return &Merger{Tenant: rw.Tenant, rewriter: rw, upgrades: upgrades, medians: map[ulid.ULID]time.Time{}}
}

// Backlog returns the pending work.
func (mg *Merger) Backlog() Backlog {
	mg.mu.Lock()
	defer mg.mu.Unlock()
	return mg.backlog
}

// Plan sets the limits and the merges of a pass.
func (mg *Merger) Plan(ctx context.Context, p *job.Pass) {
	excluded, damaged := mg.rewriter.Excluded(p.Manifest)
	p.Limits = plan.Limits{Now: p.Clock.Latest, Retention: job.OrZero(p.Policy.Shortest()), BlockBytes: mg.BlockBytes(),
		Exclude: excluded, Shared: mg.CheckShared(p.Manifest), MedianStart: mg.MedianStarts(ctx, p.Manifest)}
	mergeable := p.Blocks.Select(p.MayMerge)
	p.Planned = plan.Blocks(mergeable, p.Limits)
	p.Own = mg.own(p)

	var debt []plan.Job
	mg.outdated = nil
	if mg.Owned() {
		debt, mg.outdated = p.Planned, mg.outdatedBlocks(p.Blocks)
		if len(excluded) > len(damaged) { // failed merges that will be retried also count as debt
			limits := p.Limits
			limits.Exclude = damaged
			debt = plan.Blocks(mergeable, limits)
		}
	}
	mg.setBacklog(debt)
}

func (mg *Merger) setBacklog(jobs []plan.Job) {
	d := Debt{Merges: len(jobs)}
	for i := range jobs {
		d.Blocks += len(jobs[i].Inputs)
		d.Bytes += jobs[i].Bytes
	}
	mg.mu.Lock()
	defer mg.mu.Unlock()
	b := &mg.backlog
	b.Debt, b.Outdated = d, len(mg.outdated)
	if d.Blocks == 0 {
		b.Since = time.Time{}
	} else if b.Since.IsZero() {
		b.Since = mg.Now()
	}
}

// Run runs the first of some merges that fits on the disk, and reports whether the manifest has changed. If the
// merge fails, its inputs are left out of the next plans.
func (mg *Merger) Run(ctx context.Context, p *job.Pass, jobs []plan.Job) (changed bool, err error) {
	j, err := mg.rewriter.Progress.FirstThatFits(jobs)
	if j == nil || err != nil {
		return false, err
	}
	if j.Upgrade {
		mg.chargeUpgrade(j)
	}
	err = mg.rewriter.Progress.Track(mg.ID, j, func() (*block.Merged, error) { return mg.Merge(ctx, p.Manifest, j, job.NewID(p.Now)) })
	switch {
	case err == nil:
		if j.Upgrade {
			mg.Metrics.Upgraded.Inc()
		}
		return true, nil
	case ctx.Err() != nil:
		return false, ctx.Err()
	}
	if lost, err := mg.rewriter.LostRace(ctx, job.IDsOf(j.Inputs), err); lost || err != nil {
		return lost, err
	}
	mg.rewriter.Failed(ctx, j, err)
	return false, nil
}

// Merge writes the outputs of a job, and swaps them for the inputs in the manifest. id names that change.
func (mg *Merger) Merge(ctx context.Context, s *manifest.State, j *plan.Job, id ulid.ULID) (*block.Merged, error) {
	o := block.MergeOptions{Level: j.Level, MaxRows: j.MaxSpans, Origin: rewrite.OriginOf(j.Inputs...)}
	if err := keepThinning(&o, j.Inputs, id); err != nil {
		return nil, err
	}
	r := mg.rewriter.Begin(s, id, j.Inputs)
	defer r.End()
	m, err := r.Write(ctx, j.Inputs, o)
	if err != nil {
		return nil, r.Abandon(ctx, err)
	}
	return m, r.Commit(ctx, r.Replace())
}

// keepThinning has a merge pass on what retention rules have decided for its inputs. o must have an Origin.
func keepThinning(o *block.MergeOptions, inputs []*manifest.Entry, id ulid.ULID) error {
	first := inputs[0]
	for _, e := range inputs {
		if e.Share() != first.Share() || e.Weight() != first.Weight() || e.RollupsOnly() != first.RollupsOnly() {
			return fmt.Errorf("blocks %s and %s cannot be merged: retention rules have downsampled them differently", first.ID, e.ID)
		}
	}
	if first.Thinning == nil {
		return nil
	}
	t := *first.Thinning
	t.Kept = nil
	for _, e := range inputs {
		for _, k := range retention.KeptIn(e) {
			t.Kept = retention.AddKept(t.Kept, k)
		}
	}
	o.Thinning = &t
	if first.RollupsOnly() {
		o.Origin.Job = id
	}
	return nil
}

// MedianStarts returns the Limits.MedianStart function for a manifest. It reads each block once and caches
// the result. It ignores read errors, which the merge will report.
func (mg *Merger) MedianStarts(ctx context.Context, s *manifest.State) func(*manifest.Entry) (time.Time, bool) {
	known := mg.medians
	maps.DeleteFunc(known, func(b ulid.ULID, _ time.Time) bool { return s.Block(b) == nil })
	consecutiveFailures := 0 // after three, the store may be unavailable
	return func(e *manifest.Entry) (time.Time, bool) {
		median, ok := known[e.ID]
		if ok || consecutiveFailures == 3 {
			return median, ok
		}
		b, err := mg.Open(e.Meta(mg.ID))
		var minutes *block.StartMinutes
		if err == nil {
			minutes, err = b.StartMinutes(ctx)
		}
		if err != nil {
			consecutiveFailures++
			return median, false
		}
		known[e.ID], consecutiveFailures = minutes.Median(), 0
		return minutes.Median(), true
	}
}
