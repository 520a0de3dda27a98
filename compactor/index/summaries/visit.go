package summaries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// maxBuilds limits how often each kind is built for one block.
const maxBuilds = 3

// undoTime limits the check after a write, which may outlast its visit.
const undoTime = 10 * time.Second

// attempts counts the work of a group's visits.
type attempts struct {
	built map[corrections.Name]int // by name without its digest
	begun map[corrections.Name]int // see kind.maxBegun
}

func newAttempts() *attempts {
	return &attempts{built: map[corrections.Name]int{}, begun: map[corrections.Name]int{}}
}

var errOvertaken = errors.New("the data has changed during the visit")

// visit builds the missing objects of a group, and then deletes its outdated ones. more is true if it must be
// repeated. A visit that fails deletes nothing, so an outage of the store costs no objects.
func (k *Keeper) visit(ctx context.Context, r *reader, g group, p *pace) (more bool, err error) {
	b, err := k.newBuilder(ctx, g)
	if err != nil {
		return false, err
	}
	more, err = r.run(ctx, k.Tenant, p.local, b, p.visitTime)
	if more && err == nil && p.planTime > 0 && b.puts == 0 { // it would be repeated for ever
		err = fmt.Errorf("nothing was finished in %v", p.visitTime)
	}
	switch {
	case errors.Is(err, errOvertaken):
		return true, nil
	case err != nil && g.blocks != nil:
		return false, fmt.Errorf("summarize block %s: %w", g.blocks[0], err)
	case err != nil || more:
		return more, err
	case p.local && len(b.current) == 0: // the block was skipped for a new tombstone
		return true, nil
	}
	stored := b.catalog.stored
	if g.blocks == nil {
		g.blocks = stored.blocks()
	}
	return false, k.delete(ctx, stored, stored.where(g.blocks, func(o object) bool { return kindOf(o.Name).local == p.local && !b.current[o.Name] }))
}

// builder is the corrections.Sink of a visit.
type builder struct {
	group
	k             *Keeper
	lastTombstone uint64 // when the visit began
	current       map[corrections.Name]bool
	puts          int
}

func (k *Keeper) newBuilder(ctx context.Context, g group) (*builder, error) {
	s, err := k.Manifests.Read(ctx, k.ID, job.PurgeInterval)
	if err != nil {
		return nil, err
	}
	if g.catalog == nil {
		stored, err := k.listBlocks(ctx, g.blocks)
		if err != nil {
			return nil, err
		}
		g.catalog = &catalog{stored: stored}
	}
	g.attempts = cmp.Or(g.attempts, newAttempts())
	return &builder{group: g, k: k, lastTombstone: s.LastTombstone, current: map[corrections.Name]bool{}}, nil
}

func (b *builder) Blocks() []ulid.ULID { return b.blocks }

func (b *builder) Kind() corrections.Kind { return "" }

func (b *builder) Wants(e *manifest.Entry, n corrections.Name) bool {
	b.current[n] = true
	of := kindOf(n)
	wanted := n.Kind.Due(e, b.k.Now()) && !b.catalog.stored.has(n) && b.attempts.built[withoutDigest(n)] < b.k.buildsFor(e)
	if !wanted || of.maxBegun == 0 {
		return wanted
	}
	b.attempts.begun[n]++
	if b.attempts.begun[n] == of.maxBegun+1 {
		b.k.Logger.Warn("cannot finish a summary: queries read its blocks instead, which is slower", "tenant", b.k.ID, "object", n.Key(b.k.ID))
	}
	return b.attempts.begun[n] <= of.maxBegun
}

// buildsFor returns how often each kind may be built for a block. Near the end of the retention period, its edge
// deltas change whenever a block expires in which its long-running traces started. That is too often to follow.
func (k *Keeper) buildsFor(e *manifest.Entry) int {
	if keep := job.OrZero(k.policy.Known().Longest()); keep > 0 && k.Now().Sub(time.Unix(0, e.Committed)) > keep/2 {
		return 1
	}
	return maxBuilds
}

// Put leaves nothing stored that may have data which was deleted during the visit. Its purge may be over already.
func (b *builder) Put(ctx context.Context, n corrections.Name, contents []byte) error {
	k := b.k
	delete(b.attempts.begun, n) // it does not take too long, whatever becomes of it now
	if err := b.checkInputs(ctx, n); err != nil {
		return err
	}
	b.attempts.built[withoutDigest(n)]++
	if len(contents) > n.Kind.MaxBytes() {
		return nil
	}
	err := corrections.Put(ctx, k.Store, k.ID, n, contents)
	if err := cmp.Or(b.undoIfOvertaken(ctx, n), err); err != nil {
		b.catalog.valid = false // the object may be stored
		return err
	}
	b.catalog.stored.add(object{Name: n})
	b.puts++
	if !kindOf(n).local {
		k.Metrics.Corrections.Inc()
	}
	return nil
}

// checkInputs returns errOvertaken if the block of an object is gone, or if data that it counts may have been deleted.
func (b *builder) checkInputs(ctx context.Context, n corrections.Name) error {
	s, err := b.k.Manifests.Read(ctx, b.k.ID, job.PurgeInterval)
	if err == nil && (s.Block(n.Block) == nil || !kindOf(n).local && s.LastTombstone != b.lastTombstone) {
		return errOvertaken
	}
	return err
}

// undoIfOvertaken deletes an object unless checkInputs still passes, because its write may have stalled for a whole
// purge. A write that has failed or was canceled may have stored it too.
func (b *builder) undoIfOvertaken(ctx context.Context, n corrections.Name) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTime)
	defer cancel()
	err := b.checkInputs(ctx, n)
	if err == nil {
		return nil
	}
	b.attempts.built[withoutDigest(n)]--
	return cmp.Or(b.k.Store.Delete(ctx, n.Key(b.k.ID)), err)
}

func withoutDigest(n corrections.Name) corrections.Name {
	return corrections.Name{Block: n.Block, Kind: n.Kind}
}
