package purge

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/manifest"
)

// A deletion may have to rewrite every block of a large tenant, which takes days. Merges and thinnings cannot wait
// for that. So a compactor first checks the blocks that those jobs need, and gives the other blocks their turn and
// the time that is left.

const (
	// checkAhead is how long before its thinning a block is checked for deleted data. If it must be rewritten, the
	// trace index then has time to cover the new block.
	checkAhead = 2 * time.Hour
	// checkEvery is how often a compactor checks other blocks of a large tenant although it has more urgent work.
	checkEvery = 10 * time.Minute
	// blockSlots is the number of names among which the blocks of a tenant are divided.
	blockSlots = 1024
	// stalledAfter is how long the checks may make no progress before the owner takes over. Only the compactor that
	// has found a block damaged knows that, and the others would wait for it forever.
	stalledAfter = 30 * time.Minute
)

// Checks are this compactor's checks in one pass. Each method returns the job that rewrites the first block with
// deleted data. If it has only recorded clean blocks in the manifest, it sets more. Env.Working must be held.
type Checks struct {
	c   *Checker
	p   *job.Pass
	own func(*manifest.Entry) bool // nil if this compactor checks no block
}

// For returns the checks of a pass.
func (c *Checker) For(p *job.Pass) Checks { return Checks{c, p, c.ownChecks(p)} }

// InTurn is Rest, if the deletion has waited long enough for other work. In a small tenant, which is soon rewritten,
// that is after each other job.
func (k Checks) InTurn(ctx context.Context) (jobs []plan.Job, more bool, err error) {
	c := k.c
	waited := !c.rewroteLast
	if k.p.Shared {
		waited = c.Now().Sub(c.checkedOthers) >= checkEvery
	}
	c.rewroteLast = false
	if !waited {
		return nil, false, nil
	}
	return k.Rest(ctx)
}

// ForThinning checks the blocks that are soon to be thinned.
func (k Checks) ForThinning(ctx context.Context) (jobs []plan.Job, more bool, err error) {
	if k.own == nil {
		return nil, false, nil
	}
	p := k.p
	rules, err := k.c.policy.InEffect(ctx, p)
	if rules == nil {
		return nil, false, err
	}
	schedule, soon := rules.Schedule(), p.Now.Add(checkAhead)
	due := p.Blocks.Select(func(e *manifest.Entry) bool {
		return p.IsUnchecked(e) && (schedule.Due(e, p.Now) || schedule.Due(e, soon))
	})
	return k.c.nextRewrite(ctx, p, slices.Values(due), k.own)
}

// ForMerge checks the inputs of this compactor's first merge only, so that those of the others do not delay it.
func (k Checks) ForMerge(ctx context.Context) (jobs []plan.Job, more bool, err error) {
	if len(k.p.Own) == 0 || k.p.IsReady(k.p.Own[0]) {
		return nil, false, nil
	}
	return k.c.nextRewrite(ctx, k.p, slices.Values(k.p.Own[0].Inputs), k.own)
}

// Rest checks all blocks, newest first.
func (k Checks) Rest(ctx context.Context) (jobs []plan.Job, more bool, err error) {
	k.c.checkedOthers = k.c.Now()
	jobs, more, err = k.c.nextRewrite(ctx, k.p, k.p.Blocks.Newest(k.p.IsUnchecked), k.own)
	k.c.rewroteLast = len(jobs) > 0
	return jobs, more, err
}

// ownChecks returns a function that reports whether this compactor checks a block for deleted data, or nil if it
// checks none.
func (c *Checker) ownChecks(p *job.Pass) func(*manifest.Entry) bool {
	owner := c.Owned()
	switch {
	case len(p.Manifest.Tombstones) == 0, !p.Shared && !owner:
		return nil
	case !p.Shared, owner && c.haveStalled(p):
		return func(*manifest.Entry) bool { return true }
	}
	inMerge, owns := map[*manifest.Entry]bool{}, c.OwnerOf("block")
	for own, jobs := range [...][]plan.Job{p.Planned, p.Own} {
		for _, j := range jobs {
			for _, e := range j.Inputs {
				inMerge[e] = own == 1
			}
		}
	}
	return func(e *manifest.Entry) bool {
		if own, planned := inMerge[e]; planned {
			return own
		}
		return owns((int64(e.ID[14])<<8 | int64(e.ID[15])) % blockSlots)
	}
}

// stall is the last progress of the checks for deleted data.
type stall struct {
	unchecked int
	since     time.Time
}

func (c *Checker) haveStalled(p *job.Pass) bool {
	unchecked, now := 0, c.Now()
	before := now.Add(-stalledAfter).UnixNano()
	for e := range p.Blocks.Newest(p.IsUnchecked) {
		if e.Committed < before {
			unchecked++
		}
	}
	if unchecked == 0 || unchecked != c.stall.unchecked {
		c.stall = stall{unchecked, now}
	}
	return now.Sub(c.stall.since) > stalledAfter
}
