package summaries

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// checkTime limits one run that learns the current names.
const checkTime = time.Minute

// Loss is the way in which data has left a tenant's blocks. Each value includes those before it.
type Loss int

// The values of Loss.
const (
	Expired  Loss = iota // whole blocks are gone
	Deleted              // traces were deleted by their IDs, whether or not a block still had them
	Matched              // or by a query
	Redacted             // or an attribute was
)

// Change is the reason for a call of Prune.
type Change struct {
	Loss      Loss
	Segmented bool // the tenant has a segmented trace index
}

// Prune deletes every object that may hold data which the blocks have lost. It builds nothing. Env.Working must not be
// held: Prune takes it if it must read the indexes as a visit does, and may then return job.ErrBusy.
func (k *Keeper) Prune(ctx context.Context, change Change) error {
	stored, s, err := k.list(ctx, func(corrections.Name) bool { return true })
	if err != nil {
		return err
	}
	prune := func() error {
		found, err := k.prune(ctx, stored, s, change)
		if found || change.Loss > Expired {
			k.pruned.Store(true)
		}
		if found && err == nil && change.Segmented {
			k.traces.RequestPurge(s.Version) // which tells all compactors to visit their groups again
		}
		return err
	}
	needsCheck := func(o object) bool { return !kindOf(o.Name).local }
	if change.Segmented || change.Loss == Expired || len(stored.where(stored.blocks(), needsCheck)) == 0 {
		return prune()
	}
	return k.Working.Try(ctx, prune)
}

// prune is Prune for a listing. It reports whether there was something to delete.
func (k *Keeper) prune(ctx context.Context, stored listing, s *manifest.State, change Change) (found bool, err error) {
	c := &check{Change: change, k: k, manifest: s, intactAfter: intactAfter(s), asked: map[scope]bool{}, current: map[corrections.Name]bool{}}
	defer c.reader.close()
	outdated := stored.where(stored.blocks(), func(o object) bool { return s.Block(o.Block) == nil || !kindOf(o.Name).clean(ctx, c, o) })
	if ctx.Err() != nil { // the check was cut short
		return false, ctx.Err()
	}
	return len(outdated) > 0, k.delete(ctx, stored, outdated)
}

// intactAfter returns the Entry.Committed up to which blocks may have expired or been downsampled.
func intactAfter(s *manifest.State) int64 {
	var oldest, thinned int64
	for i, e := range s.Blocks {
		if i == 0 || e.Committed < oldest {
			oldest = e.Committed
		}
		if e.Thinning != nil {
			thinned = max(thinned, e.Committed)
		}
	}
	return max(oldest, thinned)
}

// scope is the summaries of one day. The zero scope is all kinds that are not local, of all blocks.
type scope struct{ anchor ulid.ULID }

// check learns which names are current. It is a corrections.Sink that wants nothing built.
type check struct {
	Change
	k           *Keeper
	manifest    *manifest.State
	intactAfter int64
	reader      reader
	asking      scope
	asked       map[scope]bool
	current     map[corrections.Name]bool
}

// isCurrent reports whether a run for a scope shows a name to be current. What a failed run has not reached counts
// as outdated: queries can do without it, and a deletion must not wait for it.
func (c *check) isCurrent(ctx context.Context, n corrections.Name, in scope) bool {
	if c.current[n] || c.asked[in] || c.k.Correct == nil {
		return c.current[n]
	}
	c.asked[in] = true
	c.asking = in
	more, err := c.reader.run(ctx, c.k.Tenant, false, c, checkTime)
	if (more || err != nil) && ctx.Err() == nil {
		c.k.Logger.Warn("cannot check all edge deltas and summaries of days, so the unchecked ones are deleted: queries are slower until they are built again",
			"tenant", c.k.ID, "err", cmp.Or(err, context.DeadlineExceeded))
	}
	return c.current[n]
}

func (c *check) Blocks() []ulid.ULID {
	if c.asking == (scope{}) {
		return nil
	}
	return []ulid.ULID{c.asking.anchor}
}

func (c *check) Kind() corrections.Kind {
	if c.asking == (scope{}) {
		return ""
	}
	return corrections.DayEdges // it stands for all kinds of days
}

func (c *check) Wants(_ *manifest.Entry, n corrections.Name) bool {
	c.current[n] = true
	return false
}

func (c *check) Put(context.Context, corrections.Name, []byte) error { return errors.ErrUnsupported }
