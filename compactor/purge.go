package compactor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// The owner of a tenant removes the bytes of its deletions in rounds (purge_round.go). A round exists only in
// memory. The records say whether one is needed, so after a crash or a change of owner it starts again.

// PurgeOptions connect the compactor to the other places that hold a tenant's data.
type PurgeOptions struct {
	// Expected makes the compactor look for new tombstones soon after each change of a manifest, instead of
	// once per Config.Interval.
	Expected bool
	// Ask runs the step Flushing or Erasing in every process, and returns what they still wait for.
	Ask func(ctx context.Context, step deletion.Step, id tenant.ID, records []*deletion.Record) (waitingFor []string)
	// Places are in the store, so only the tenant's owner erases them.
	Places *deletion.Places
	// QueryTimeout is how long a query may run.
	QueryTimeout time.Duration
	// Unreachable names the copies of a tenant's data that Clew cannot delete.
	Unreachable func(tenant.ID) []string
}

const (
	// purgeInterval is how often the compactor looks for new tombstones in the manifests that it has, and the
	// shortest pause between two attempts at a step.
	purgeInterval = time.Second
	// noticeWithin is how stale a changed manifest may be if PurgeOptions.Expected is set.
	noticeWithin = 5 * time.Second
	// urgentWithin is how close its deadline must be for a deletion to run as fast as it can.
	urgentWithin = 12 * time.Hour
	// maxRoundRecords limits the deletions that share a round.
	maxRoundRecords = 200
	// After each round, a deletion with late spans pauses for latePause longer, up to maxLatePause. Otherwise
	// a client that keeps sending would have the ingesters flush every minute.
	latePause, maxLatePause = 20 * time.Second, time.Hour
)

// tenantPurge is the state of a tenant's deletions. Only purgeAll uses it.
type tenantPurge struct {
	deletions map[ulid.ULID]*trackedDeletion // by the ID of the tombstone
	rounds    []*round
	version   uint64 // of the manifest at the last visit
}

func (p *tenantPurge) isNew(s *manifest.State) bool { return p == nil || p.version != s.Version }

// trackedDeletion is what the compactor knows of the record of a tombstone.
type trackedDeletion struct {
	record  *deletion.Record // nil until it is read, or if there is none
	settled bool             // nothing is left to do, until a rewrite finds late spans
	inRound bool
	warned  bool      // that it is overdue
	rounds  int       // completed by this process
	next    time.Time // when to read the record again
	seen    time.Time
}

// isUrgent reports whether a deletion must not wait for the normal grace period.
func isUrgent(r *deletion.Record, now time.Time) bool {
	if r.State == deletion.Finished { // late spans get as much time as the deletion had
		now = r.Created
	}
	return r.Now || r.Deadline.Sub(now) < urgentWithin
}

// purgeAll advances the deletions of the tenants that this compactor owns.
func (c *Compactor) purgeAll(ctx context.Context) error {
	// Other tenants cost no request: the other loops keep their manifests fresh.
	due := map[tenant.ID]bool{}
	c.manifests.Each(func(id tenant.ID, s *manifest.State) {
		if len(s.Tombstones) > 0 || c.purges[id] != nil {
			due[id] = true
		}
	})
	c.mu.Lock()
	for id, w := range c.tenants {
		if c.opts.Purge.Expected && time.Since(w.notified) < 2*noticeWithin {
			due[id] = true
		}
	}
	c.mu.Unlock()
	maps.DeleteFunc(c.purges, func(id tenant.ID, _ *tenantPurge) bool { return !c.owns(id) })
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(due)), func(id tenant.ID) bool { return !c.owns(id) })
	defer c.reportDeletions()
	return eachTenant(ctx, ids, func(id tenant.ID) error { return c.purgeTenant(ctx, id) })
}

func (c *Compactor) purgeTenant(ctx context.Context, id tenant.ID) error {
	c.mu.Lock()
	sinceChange := time.Since(c.state(id).notified)
	c.mu.Unlock()
	age := c.maxManifestAge(id)
	if c.opts.Purge.Expected {
		age = min(age, max(noticeWithin, sinceChange))
	}
	s, err := c.manifests.Read(ctx, id, age)
	if err != nil {
		return err
	}
	if c.purges[id].isNew(s) && !c.isLarge(id) && slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { return isUnchecked(s, e) }) {
		c.wakeMerges()
	}
	p := c.purges[id]
	if p == nil {
		p = &tenantPurge{deletions: map[ulid.ULID]*trackedDeletion{}}
		c.purges[id] = p
	}
	p.version = s.Version
	errs := []error{c.startRound(ctx, id, s, p)}
	for _, r := range p.rounds {
		errs = append(errs, r.advance(ctx))
	}
	p.rounds = slices.DeleteFunc(p.rounds, func(r *round) bool { return r.step == "" })
	if len(s.Tombstones)+len(p.rounds) == 0 {
		delete(c.purges, id)
	}
	return errors.Join(errs...)
}

// startRound starts a round for the deletions that need one.
func (c *Compactor) startRound(ctx context.Context, id tenant.ID, s *manifest.State, p *tenantPurge) error {
	c.mu.Lock()
	found := c.state(id).found
	c.state(id).found = nil
	c.mu.Unlock()
	live := make(map[ulid.ULID]bool, len(s.Tombstones))
	large := c.isLarge(id) // other compactors find late spans too, and only the record shows that
	r := &round{c: c, tenant: id, name: ulid.Make().String()}
	var errs []error
	for i := range s.Tombstones {
		t := &s.Tombstones[i]
		d := p.deletions[t.ID]
		if live[t.ID] = true; d == nil {
			d = &trackedDeletion{seen: c.now()}
			p.deletions[t.ID] = d
		}
		d.settled = d.settled && !found[t.ID]
		if d.settled && !large || d.inRound || c.now().Before(d.next) || len(r.deletions) == maxRoundRecords {
			continue
		}
		record, err := deletion.Get(ctx, c.store, id, t.ID)
		d.next = c.now().Add(pauseAfter(c.now().Sub(d.seen)))
		switch {
		case errors.Is(err, backend.ErrNotFound): // merges still apply the tombstone
			d.settled = true
		case err != nil:
			errs = append(errs, err)
		case record.NeedsPurge():
			d.record, r.deletions = record, append(r.deletions, d)
		default:
			d.record, d.settled = record, record.State != deletion.Matching
		}
	}
	maps.DeleteFunc(p.deletions, func(b ulid.ULID, d *trackedDeletion) bool { return !live[b] && !d.inRound })
	if len(r.deletions) > 0 {
		for _, d := range r.deletions {
			d.inRound = true
		}
		r.enter(deletion.Flushing)
		p.rounds = append(p.rounds, r)
	}
	return errors.Join(errs...)
}

// nextPurge returns the delay before the next call of purgeAll.
func nextPurge(err error) time.Duration {
	if err != nil {
		return 5 * purgeInterval
	}
	return purgeInterval
}

// pauseAfter returns how long to wait before the next attempt at something that has taken a while.
func pauseAfter(waited time.Duration) time.Duration {
	return min(max(waited/20, purgeInterval/2), time.Minute)
}

// reportDeletions updates the gauges of open and overdue deletions.
func (c *Compactor) reportDeletions() {
	var open, overdue float64
	for id, p := range c.purges {
		for _, d := range p.deletions {
			r := d.record
			if r == nil || !r.State.Open() {
				continue
			}
			if open++; c.now().After(r.Deadline) {
				if overdue++; !d.warned {
					d.warned = true
					c.log.Warn("deletion is overdue", "tenant", id, "deletion", r.ID, "deadline", r.Deadline, "step", r.Purge.Step, "waiting_for", r.Purge.WaitingFor)
				}
			}
		}
	}
	c.m.openDeletions.Set(open)
	c.m.overdueDeletions.Set(overdue)
}

// AwaitMerge is a deletion.Place. It waits for a merge of the tenant's blocks that began before the deletion
// took effect, because that merge may still write the data. It also waits for a merge that reads a block
// which has left the manifest, and so may have the data in scratch files.
func (c *Compactor) AwaitMerge(ctx context.Context, id tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	c.mu.Lock()
	running := slices.Clone(c.state(id).filters)
	c.mu.Unlock()
	if len(running) == 0 {
		return true, "", nil
	}
	s, err := c.manifests.Read(ctx, id, purgeInterval)
	if err != nil {
		return false, "", err
	}
	t := s.Tombstone(r.ID)
	outdated := slices.ContainsFunc(running, func(f *tombstoneFilter) bool {
		return t != nil && f.seq < t.Seq || slices.ContainsFunc(f.inputs, func(e *manifest.Entry) bool { return s.Block(e.ID) == nil })
	})
	return !outdated, "a merge that began earlier is still running", nil
}

// lock is a mutex whose waiters are served in order and can give up.
type lock chan struct{}

// hold takes the lock, and returns the function that releases it. Unlike a sync.Mutex, it lets a virtual clock
// advance while the holder waits for the store.
func (l lock) hold() (release func()) {
	l <- struct{}{}
	return func() { <-l }
}

// do calls fn while it holds the lock.
func (l lock) do(ctx context.Context, fn func() error) error {
	select {
	case l <- struct{}{}:
		defer func() { <-l }()
		return fn()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// errBusy reports that try has not got the lock.
var errBusy = errors.New("the compactor is busy with a merge or an index")

// try is like do, but waits only briefly, so that the caller can attend to other deletions meanwhile.
func (l lock) try(ctx context.Context, fn func() error) error {
	select {
	case l <- struct{}{}:
		defer func() { <-l }()
		return fn()
	case <-time.After(time.Minute):
		return errBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}
