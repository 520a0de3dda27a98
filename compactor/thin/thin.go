// Package thin removes the traces whose retention rule has ended from the blocks of one hour:
//
//	judge the traces ─► write a block for each weight ─► compare the service graphs ─► write the rollups
//	                                                                                   of what was removed
//
// One change of the manifest then replaces the inputs with all outputs, so no query sees a part of it.
package thin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

const (
	// thinnedAtOnce is the number of traces up to which a thinning takes further blocks that are due.
	thinnedAtOnce = 2 << 20
	// thinBytes is the memory budget for judging, and linkBytes limits the span links that are held afterwards.
	// That is enough for about 400,000 links.
	thinBytes, linkBytes = 512 << 20, 768 << 20
	// maxRebases is how often a thinning tries to commit while others remove the ends of its span links.
	maxRebases = 50
)

// Thinner thins the blocks of one tenant. Its methods must be called with Env.Working held.
type Thinner struct {
	*job.Tenant
	rewriter     *rewrite.Rewriter
	policy       *policy.Keeper
	index        *traces.Index
	links        map[ulid.ULID]int  // see retention.Job
	neverThinned map[ulid.ULID]bool // see Restore
}

// New returns the Thinner of a tenant.
func New(rw *rewrite.Rewriter, k *policy.Keeper, index *traces.Index) *Thinner {
	return &Thinner{Tenant: rw.Tenant, rewriter: rw, policy: k, index: index, links: map[ulid.ULID]int{}}
}

// Next runs the next thinning, and reports whether there was one. If none is due, it returns a merge of thinned
// blocks, if there is one. Those merges wait, so that they find all blocks of their period.
func (th *Thinner) Next(ctx context.Context, in *job.Pass) (jobs []plan.Job, thinned bool, err error) {
	if !in.Shared && (!th.Owned() || hasOtherWork(in)) {
		return nil, false, nil
	}
	p, err := th.policy.InEffect(ctx, in)
	if p == nil {
		return nil, false, err
	}
	l := in.Limits
	l.Now = in.Clock.For(p.Ends()...).Due
	due, alone := th.own(in, withoutMisdated(Due(in.Blocks, p, l), in, p), p, l.Now)
	switch {
	case len(due) == 0:
		jobs = th.ownMerges(in.Ready(planThinned(in.Blocks, p, l)))
		return jobs[:min(len(jobs), 1)], false, nil
	case !in.Clock.Settled || th.Judge == nil:
		return nil, false, nil
	}
	th.policy.Forget() // another compactor may have recorded other rules
	if _, err := th.policy.Current(ctx, in.Manifest, in.Clock); err != nil || th.Owned() && th.policy.Known().Checksum() != p.Checksum() {
		return nil, false, err
	}
	maps.DeleteFunc(th.links, func(b ulid.ULID, _ int) bool { return in.Manifest.Block(b) == nil })
	order := retention.Job{Policy: p, Now: l.Now, Blocks: oldestHour(due), Alone: alone, LinkBytes: int64(memory.Fit(linkBytes)), Links: th.links}
	thinned, err = th.run(ctx, in, order)
	return nil, thinned, err
}

// hasOtherWork reports whether blocks wait for a merge, or for a check for deleted data. A small tenant's thinning
// waits for those, because it takes the other blocks of its traces along.
func hasOtherWork(in *job.Pass) bool {
	for e := range in.Blocks.Newest(in.IsUnchecked) {
		if !in.Exclude[e.ID] {
			return true
		}
	}
	return len(in.Ready(in.Planned)) > 0
}

// run runs a thinning if it fits on the disk, and reports whether it or a rival has changed the manifest.
func (th *Thinner) run(ctx context.Context, in *job.Pass, order retention.Job) (bool, error) {
	shown := plan.JobOf(order.Blocks, levelOf(order.Blocks), in.BlockBytes)
	fits, err := th.rewriter.Progress.FirstThatFits([]plan.Job{shown})
	if fits == nil {
		return false, err
	}
	err = th.rewriter.Progress.Track(th.ID, &shown, func() (*block.Merged, error) { return th.Thin(ctx, in.Manifest, order) })
	switch {
	case err == nil:
		return true, nil
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, manifest.ErrChanged): // the blocks are not at fault, so they need no backoff
		th.Metrics.Failures.WithLabelValues("refused").Inc()
		return false, nil
	}
	if lost, err := th.rewriter.LostRace(ctx, neededBy(in.Manifest, order, err), err); lost || err != nil {
		return lost, err
	}
	th.failed(ctx, in.Manifest, &shown, err)
	return false, nil
}

// neededBy returns the blocks of a manifest whose removal would explain the failure of a thinning.
func neededBy(s *manifest.State, order retention.Job, cause error) []ulid.ULID {
	needed := job.IDsOf(order.Blocks)
	if r, ok := errors.AsType[*rewriteError](cause); ok {
		needed = append(needed, r.inputs...)
	}
	var u *retention.UnreadableError
	if errors.As(cause, &u) && s.Block(u.Block) != nil {
		needed = append(needed, u.Block)
	}
	return needed
}

// Report exports, for the tenant's owner, how many blocks wait for thinning.
func (th *Thinner) Report(p *job.Pass) {
	if th.Owned() {
		due := Due(p.Blocks, p.Policy, plan.Limits{Now: p.Clock.For(p.Policy.Ends()...).Due})
		th.Metrics.SetDue(th.ID, p.Policy, len(withoutMisdated(due, p, p.Policy)))
	}
}

// Due returns the blocks that must be judged now.
func Due(blocks *inventory.Inventory, p *retention.Policy, l plan.Limits) []*manifest.Entry {
	schedule := p.Schedule()
	due := blocks.Select(func(e *manifest.Entry) bool {
		return schedule.Due(e, l.Now) && int(e.MinReader) <= block.FormatVersion()
	})
	return slices.DeleteFunc(due, func(e *manifest.Entry) bool { return l.Exclude[e.ID] })
}

// withoutMisdated leaves out the blocks that were stored while the clock was behind. They stay whole until they expire.
func withoutMisdated(due []*manifest.Entry, in *job.Pass, p *retention.Policy) []*manifest.Entry {
	longest := p.Longest()
	return slices.DeleteFunc(due, func(e *manifest.Entry) bool { return in.Clock.Misdated(time.Unix(0, e.Committed), longest) })
}

// oldestHour returns as many of the blocks of the oldest hour as one thinning takes, sorted by ID.
//
// It keeps the outputs of a merge together, because a thinning reads the span links of all blocks of the same time.
// Their IDs would not do that after a deletion, which rewrites them one by one.
func oldestHour(due []*manifest.Entry) (out []*manifest.Entry) {
	due = slices.SortedStableFunc(slices.Values(due), func(a, b *manifest.Entry) int {
		return cmp.Or(cmp.Compare(a.Committed, b.Committed), cmp.Compare(QuarterOf(a), QuarterOf(b)))
	})
	hour, traces := retention.HourOf(due[0]), uint64(0)
	for _, e := range due {
		if retention.HourOf(e).Equal(hour) && traces < thinnedAtOnce && len(out) < plan.MaxInputs {
			out, traces = append(out, e), traces+e.Traces()
		}
	}
	slices.SortFunc(out, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	return out
}

// failed is Rewriter.Failed for a thinning, which also reads blocks that are not its inputs.
func (th *Thinner) failed(ctx context.Context, s *manifest.State, j *plan.Job, cause error) {
	var u *retention.UnreadableError
	if errors.As(cause, &u) && s.Block(u.Block) != nil {
		if err := th.rewriter.Check(ctx, s.Block(u.Block)); job.IsDamage(err) {
			j, cause = &plan.Job{Inputs: []*manifest.Entry{s.Block(u.Block)}}, err
		}
	}
	th.rewriter.Failed(ctx, j, cause)
}

// withoutDamaged returns a manifest without the blocks that nobody can read. Otherwise one such block would
// stop all thinning.
func (th *Thinner) withoutDamaged(s *manifest.State) *manifest.State {
	_, damaged := th.rewriter.Excluded(s)
	if len(damaged) == 0 {
		return s
	}
	out := *s
	out.Blocks = slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return damaged[e.ID] })
	return &out
}
