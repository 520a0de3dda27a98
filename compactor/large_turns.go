package compactor

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// A deletion may have to rewrite every block of a large tenant, which takes days. Merges and thinnings
// cannot wait for that. So a compactor first checks the blocks that those jobs need, and gives the other blocks
// the time that is left.

const (
	// checkAhead is how long before its thinning a block is checked for deleted data. If it must be rewritten, the
	// trace index then has time to cover the new block.
	checkAhead = 2 * time.Hour
	// checkEvery is how often a compactor checks other blocks although it has more urgent work.
	checkEvery = 10 * time.Minute
)

// nextOfLarge is nextOfSmall for a large tenant.
func (c *Compactor) nextOfLarge(ctx context.Context, p *pass) (jobs []Job, more bool, err error) {
	id, s := p.tenant, p.manifest
	c.mu.Lock()
	w := c.state(id)
	c.mu.Unlock()
	own, checks := c.ownMerges(id, p.planned), c.checksOf(p)
	check := func(blocks iter.Seq[*manifest.Entry]) ([]Job, bool, error) {
		return c.nextRewrite(ctx, p, blocks, checks)
	}
	checkOthers := func() ([]Job, bool, error) {
		w.checkedOthers = c.now()
		return check(p.blocks.Newest(p.isUnchecked))
	}
	for _, step := range []func() ([]Job, bool, error){
		func() ([]Job, bool, error) {
			if c.now().Sub(w.checkedOthers) < checkEvery {
				return nil, false, nil
			}
			return checkOthers()
		},
		func() ([]Job, bool, error) { // before the merges, because the index and then the thinning must follow
			if len(s.Tombstones) == 0 {
				return nil, false, nil
			}
			policy, err := c.policyInEffect(ctx, p)
			if policy == nil {
				return nil, false, err
			}
			schedule, soon := policy.Schedule(), p.Now.Add(checkAhead)
			return check(slices.Values(p.blocks.Select(func(e *manifest.Entry) bool {
				return p.isUnchecked(e) && (schedule.Due(e, p.Now) || schedule.Due(e, soon))
			})))
		},
		func() ([]Job, bool, error) { // one merge at a time, so that the others do not delay it
			if len(own) == 0 || isReady(s, own[0]) {
				return nil, false, nil
			}
			return check(slices.Values(own[0].Inputs))
		},
		func() ([]Job, bool, error) { return readyJobs(s, own), false, nil },
		func() ([]Job, bool, error) { return c.nextForRules(ctx, p) },
		func() ([]Job, bool, error) {
			if !c.owns(id) {
				return nil, false, nil
			}
			return overdueMerge(readyJobs(s, p.planned), p.Now), false, nil
		},
		checkOthers,
	} {
		if jobs, more, err = step(); len(jobs) > 0 || more || err != nil {
			return jobs, more, err
		}
	}
	return c.nextUpgrade(p.outdated, p.Exclude), false, nil
}
