package compactor

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// All compactors share the work for a large tenant. The ring assigns each piece by a name that does not change
// while other pieces are done, so they need no locks and rarely do anything twice:
//
//	a merge                    by the time of its first input
//	a thinning                 by the time of its blocks, which the outputs of one merge have in common, and their trace IDs
//	a check for deleted data   by the block, or with the merge that needs it
//	the trace index            by task (segments.go)
//	the duplicate index        by hour (duplicates_hourly.go)
//
// The owner of the tenant keeps what reads no spans: the rules in effect, expiry, sweeps and the rounds of a
// deletion.

const (
	// largeBlocks is the size, in full blocks, from which a tenant is large.
	largeBlocks = 128
	// blockSlots is the number of names among which the blocks of a tenant are divided.
	blockSlots = 1024
	// Only the compactor that has found a block damaged knows that, and the others would wait for it forever. So
	// an idle owner also runs the merges of blocks that are older than overdueAfter, and checks the blocks
	// for a deletion that has made no progress for stalledAfter.
	overdueAfter, stalledAfter = 3 * time.Hour, 30 * time.Minute
)

// checkLarge records and reports whether several compactors share the work for a tenant.
func (c *Compactor) checkLarge(id tenant.ID, s *manifest.State) (large bool) {
	if c.opts.Owns != nil && !c.manifests.ListMode() && c.allShare() {
		bytes := uint64(0)
		large = slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { bytes += e.Bytes(); return bytes >= c.largeBytes })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state(id).large = large
	return large
}

// allShare reports whether every process is of a release that knows large tenants and their indexes. These are the
// releases that read block format 4.
func (c *Compactor) allShare() bool { return c.opts.Writes().Block >= firstFormatWithThinning }

// isLarge returns the last result of checkLarge.
func (c *Compactor) isLarge(id tenant.ID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state(id).large
}

// largeTenants returns the tenants for which isLarge is true.
func (c *Compactor) largeTenants() (ids []tenant.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, w := range c.tenants {
		if w.large {
			ids = append(ids, id)
		}
	}
	return ids
}

// ownerOf returns a function that reports whether this compactor has the piece of a large tenant's work with
// some number. The function caches its results, so use it for one decision only.
func (c *Compactor) ownerOf(id tenant.ID, work string) func(n int64) bool {
	known := map[int64]bool{}
	return func(n int64) bool {
		owns, ok := known[n]
		if !ok {
			owns = c.opts.Owns(string(id) + "/" + work + "/" + strconv.FormatInt(n, 10))
			known[n] = owns
		}
		return owns
	}
}

// ownMerges returns the merges of a large tenant that the ring assigns to this compactor. Those of small blocks
// by day and month depend on the rules in effect, and are left to the owner.
func (c *Compactor) ownMerges(id tenant.ID, jobs []Job) []Job {
	owns, owner := c.ownerOf(id, "merge"), c.owns(id)
	return slices.DeleteFunc(slices.Clone(jobs), func(j Job) bool {
		if j.Level > int(hour.level) {
			return !owner
		}
		return !owns(j.Inputs[0].Committed)
	})
}

// overdueMerge returns a merge that another compactor should have run long ago, or nothing. It is the one that
// the others would run last.
func overdueMerge(jobs []Job, now time.Time) []Job {
	for _, j := range slices.Backward(jobs) {
		if now.Sub(time.Unix(0, j.Inputs[len(j.Inputs)-1].Committed)) > overdueAfter {
			return []Job{j}
		}
	}
	return nil
}

// checksOf returns a function that reports whether this compactor checks a block for deleted data, or nil if it
// checks none.
func (c *Compactor) checksOf(p *pass) func(*manifest.Entry) bool {
	id, planned, owner := p.tenant, p.planned, c.owns(p.tenant)
	switch {
	case len(p.manifest.Tombstones) == 0, !p.Shared && !owner:
		return nil
	case !p.Shared, owner && c.checksHaveStalled(p):
		return func(*manifest.Entry) bool { return true }
	}
	inMerge, owns := map[*manifest.Entry]bool{}, c.ownerOf(id, "block")
	for own, jobs := range [...][]Job{planned, c.ownMerges(id, planned)} {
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

func (c *Compactor) checksHaveStalled(p *pass) bool {
	unchecked, now := 0, c.now()
	before := now.Add(-stalledAfter).UnixNano()
	for e := range p.blocks.Newest(p.isUnchecked) {
		if e.Committed < before {
			unchecked++
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(p.tenant)
	if unchecked == 0 || unchecked != w.checks.unchecked {
		w.checks = stall{unchecked, now}
	}
	return now.Sub(w.checks.since) > stalledAfter
}

// policyInEffect returns the policy that a tenant's owner has recorded. It returns nil while this compactor has
// other rules, because one of the two has not yet reloaded the file.
func (c *Compactor) policyInEffect(ctx context.Context, p *pass) (*retention.Policy, error) {
	id, now := p.tenant, p.Now
	if c.owns(id) {
		return p.policy, nil
	}
	h, err := retention.Read(ctx, c.store, id)
	if errors.Is(err, retention.ErrDamaged) { // the owner writes it again
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	byDefault := retention.OrForever(c.cfg.RetentionOf(id))
	if _, differs := h.With(c.configuredRules(id), byDefault, now, retention.Forever); differs {
		return nil, nil
	}
	return h.Policy(byDefault), nil
}

// ownThinning returns the blocks of a large tenant that this compactor should thin next, of those that are due.
//
// The first thinning of a block takes no other block along, because other compactors are thinning them. Split
// traces therefore wait. Once all blocks of the hour have had that first thinning, one compactor takes those
// that are due again, together with the other blocks of their traces.
func (c *Compactor) ownThinning(in *pass, due []*manifest.Entry, p *retention.Policy) (own []*manifest.Entry, alone bool) {
	id, now := in.tenant, in.clock.Due
	index, ownsFirst, ownsAgain := c.segmentsOf(id), c.ownerOf(id, "thin"), c.ownerOf(id, "waiting")
	var first, again []*manifest.Entry
	firstPending, checksum := now, p.Checksum()
	for _, e := range due {
		t, at := e.Thinning, retention.HourOf(e)
		judged := t != nil && t.Policy == checksum && t.At == p.LastEnded(now.Sub(at))
		// Deletions must learn what the block holds, and without the index each of its traces would be looked up.
		ready := !in.isUnchecked(e) && (index == nil || index.Tried(e.ID))
		if (!judged || !ready) && at.Before(firstPending) {
			firstPending = at
		}
		switch {
		case !ready:
		case !judged && ownsFirst(e.Committed+quarterOf(e)):
			first = append(first, e)
		case judged && ownsAgain(at.Unix()):
			again = append(again, e)
		}
	}
	if again = slices.DeleteFunc(again, func(e *manifest.Entry) bool { return !retention.HourOf(e).Before(firstPending) }); len(again) > 0 {
		return again, false
	}
	return first, true
}

// quarterOf returns the quarter of all trace IDs in which those of a block begin. A quarter of the outputs of a full
// merge is as much as one thinning takes.
func quarterOf(e *manifest.Entry) int64 {
	if len(e.Blooms) == 0 {
		return 0
	}
	return int64(e.Blooms[0].First >> 61) // the first bit of a position tells the length of the ID
}

// ownThinnedMerges is ownMerges for the merges of thinned blocks.
func (c *Compactor) ownThinnedMerges(id tenant.ID, jobs []Job) []Job {
	owns := c.ownerOf(id, "thinned")
	return slices.DeleteFunc(jobs, func(j Job) bool { return !owns(retention.HourOf(j.Inputs[0]).Unix()) })
}
