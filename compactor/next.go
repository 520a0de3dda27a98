package compactor

import (
	"context"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
)

// A choice returns the jobs of one kind that are due, best first. It may do some work instead, and then sets more,
// because the manifest needs a new plan.
type choice func(context.Context) (jobs []plan.Job, more bool, err error)

// rewriteNext runs the most urgent job that replaces blocks of a tenant, and reports whether the manifest has
// changed. Env.Working must be held.
func (t *tenantJobs) rewriteNext(ctx context.Context) (changed bool, err error) {
	p := &job.Pass{}
	if p.Manifest, err = t.Manifest(ctx); err != nil {
		return false, err
	}
	p.Blocks = t.Inventory(p.Manifest)
	changed, err = t.thinner.Restore(ctx, p.Blocks)
	if changed || err != nil {
		return changed, err
	}
	if p.Clock, err = t.Clock.Read(ctx); err != nil {
		return false, err
	}
	if p.Policy, err = t.policy.Current(ctx, p.Manifest, p.Clock); err != nil {
		return false, err
	}
	t.merger.Plan(ctx, p)
	t.thinner.Report(p)
	for _, choose := range t.priorities(p) {
		jobs, more, err := choose(ctx)
		if more || err != nil {
			return more, err
		}
		if len(jobs) > 0 { // if none of them fits on the disk, a merge still may
			return t.merger.Run(ctx, p, append(jobs, p.Ready(p.Own)...))
		}
	}
	return false, nil
}

// priorities returns the kinds of jobs, the most urgent first. They are the same for small and large tenants.
func (t *tenantJobs) priorities(p *job.Pass) []choice {
	checks := t.checker.For(p)
	return []choice{
		checks.InTurn,
		checks.ForThinning, // before the merges, because the index and then the thinning must follow
		checks.ForMerge,
		func(context.Context) ([]plan.Job, bool, error) { return p.Ready(p.Own), false, nil },
		func(ctx context.Context) ([]plan.Job, bool, error) { return t.thinner.Next(ctx, p) },
		func(context.Context) ([]plan.Job, bool, error) { return t.merger.Overdue(p), false, nil },
		checks.Rest,
		func(context.Context) ([]plan.Job, bool, error) { return t.merger.NextUpgrade(p), false, nil },
	}
}
