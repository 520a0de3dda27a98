// Package sweep deletes objects: those of the blocks that have left the manifest, after their grace period, and
// those that crashes have left behind. It deletes only blocks that no manifest lists.
package sweep

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
)

// orphanAge is how old the newest object of an unfinished block must be for the block to count as an
// orphan. A writer that resumes the block after that has to build it again.
const orphanAge = 6 * time.Hour

// activeFor is how long every sweep includes a tenant after its manifest has changed. The writer may have left
// objects behind, and by the end of this time they are old enough to delete.
const activeFor = orphanAge + 8*time.Hour

// Sweeper deletes the objects of one tenant. It is safe for concurrent use.
type Sweeper struct {
	*job.Tenant
	policy *policy.Keeper

	mu           sync.Mutex
	last         Last
	removed      map[ulid.ULID]*removedBlock // blocks that were removed from the manifest
	inputsOfLost map[ulid.ULID]bool          // see noteLostBlocks
}

// Last describes the sweeps of a tenant.
type Last struct {
	Ended    time.Time // by time.Now; zero before the first sweep
	Running  int
	Unlisted int // blocks missing from the manifest that the last sweep kept
}

// New returns the Sweeper of a tenant.
func New(k *policy.Keeper) *Sweeper {
	return &Sweeper{Tenant: k.Tenant, policy: k, removed: map[ulid.ULID]*removedBlock{}}
}

// Last describes the sweeps so far.
func (sw *Sweeper) Last() Last {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	return sw.last
}

// RecentlyActive reports whether the tenant may have left something that no sweep has found yet.
func (sw *Sweeper) RecentlyActive() bool {
	return sw.Last().Ended.IsZero() || time.Since(sw.Seen().Active) < activeFor
}

// Sweep cleans up what crashes left behind. It is the only job that lists all objects of a tenant.
func (sw *Sweeper) Sweep(ctx context.Context) error {
	sw.mu.Lock()
	sw.last.Running++
	sw.mu.Unlock()
	kept, err := sw.sweepTenant(ctx)
	if err == nil {
		_, err = sw.Manifests.Sweep(ctx, sw.ID)
	}
	if err != nil {
		sw.MarkActive() // makes the next sweep retry this tenant
	}
	sw.mu.Lock()
	defer sw.mu.Unlock()
	sw.last = Last{Ended: time.Now(), Running: sw.last.Running - 1, Unlisted: kept}
	return err
}

// Folder is what a LIST request reveals about a block.
type Folder struct {
	Block  ulid.ULID
	newest time.Time
	whole  bool // the meta object, which is written last, exists
}

// sweepTenant sweeps the blocks, the trace index and the tombstones. It returns what SweepBlocks has kept.
func (sw *Sweeper) sweepTenant(ctx context.Context) (kept int, err error) {
	clock, err := sw.Clock.Read(ctx)
	if err != nil {
		return 0, err
	}
	before := clock.Due.Add(-orphanAge)
	abandoned := func(f *Folder) bool { return storeclock.Stamp(f.newest, f.Block.Timestamp()).Before(before) }
	if sw.Store.Local() { // only this process writes to it, so earlier writers are gone
		if started := sw.startByStoreClock(clock.Store); started.After(before) {
			before = started
		}
		abandoned = func(f *Folder) bool { return f.newest.Before(before) }
	}
	if kept, err = sw.SweepBlocks(ctx, abandoned); err != nil {
		return kept, err
	}
	s, err := sw.Manifest(ctx)
	if err != nil {
		return kept, err
	}
	if err := traceindex.DeleteOrphans(ctx, sw.Store, sw.ID, before, traces.UsedBySegments(sw.ID, s)); err != nil {
		return kept, err
	}
	return kept, sw.sweepTombstones(ctx, s, job.OrZero(sw.policy.Known().Longest()), clock.Due)
}

// SweepBlocks aborts those blocks that are not in the manifest for which abandoned reports that no writer is working
// on them. kept is the number of such blocks that may hold the only copy of their spans.
func (sw *Sweeper) SweepBlocks(ctx context.Context, abandoned func(*Folder) bool) (kept int, err error) {
	clock, err := sw.Clock.Read(ctx)
	if err != nil {
		return 0, err
	}
	earlier, err := sw.Manifest(ctx)
	if err != nil {
		return 0, err
	}
	folders, err := sw.Folders(ctx)
	if err != nil {
		return 0, err
	}
	sw.skipDeleted(earlier, folders)
	// Read the manifest after the LIST, so that it includes every block that was added before the LIST.
	s, err := sw.Manifests.Read(ctx, sw.ID, 0)
	if err != nil {
		return 0, err
	}
	sw.BackUpTimes(ctx, s, folders)
	hasLost := sw.noteLostBlocks(earlier, s, folders)
	a, change, tenantDeleted := manifest.Abort{}, job.NewID(clock.Latest), deletion.StoredBefore(s.Tombstones)
	var recent []Folder
	deadJobs := map[ulid.ULID]bool{}
	for _, f := range folders {
		if s.Block(f.Block) != nil || s.WasRemoved(f.Block) {
			continue
		}
		if !abandoned(&f) {
			sw.MarkActive() // a writer is, or recently was, working on the block
			recent = append(recent, f)
			continue
		}
		if s.IsAborted(f.Block) {
			sw.deleteAgain(f.Block)
			continue
		}
		// If the clocks disagree on whether the block belongs to a deleted tenant, it is neither deleted nor added.
		deleted := f.newest.UnixNano() <= tenantDeleted
		if f.whole && (!deleted || begunAfterDeletion(s, f.Block)) {
			m, err := sw.ReadMeta(ctx, f.Block)
			if err != nil || !redundant(s, m) {
				if err != nil || deleted || !sw.adopt(ctx, s, m, storeclock.Stamp(f.newest, m.Created)) {
					kept++
				}
				continue
			}
			if hasLost {
				kept++
				continue
			}
			if m.Origin != nil && !m.Origin.Job.IsZero() {
				deadJobs[m.Origin.Job] = true
			}
		}
		a.Blocks = append(a.Blocks, manifest.Removed{ID: f.Block, Job: change})
	}
	rest, err := sw.outputsOf(ctx, deadJobs, recent)
	if err != nil {
		return kept, err
	}
	for _, b := range rest {
		if !s.IsAborted(b) {
			a.Blocks = append(a.Blocks, manifest.Removed{ID: b, Job: change})
		}
	}
	if kept > 0 {
		sw.Logger.Warn("blocks are missing from the manifest and may hold the only copy of their spans: clew inspect manifest --rebuild restores them", "tenant", sw.ID, "blocks", kept)
	}
	if len(a.Blocks) == 0 {
		return kept, nil
	}
	if _, err := sw.Manifests.Commit(ctx, sw.ID, a); errors.Is(err, manifest.ErrRefused) {
		return kept, nil // a block was added in the meantime; the next sweep handles the others
	} else if err != nil {
		return kept, err
	}
	sw.Metrics.Orphans.Add(float64(len(a.Blocks)))
	sw.Logger.Info("unfinished blocks are deleted", "tenant", sw.ID, "blocks", len(a.Blocks))
	return kept, nil
}

// outputsOf returns the whole blocks among some folders that certain jobs have written. They must be aborted with
// the older outputs, because a rebuild of the manifest takes the last output as evidence that the others exist.
func (sw *Sweeper) outputsOf(ctx context.Context, jobs map[ulid.ULID]bool, folders []Folder) (out []ulid.ULID, err error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	for _, f := range folders {
		if !f.whole {
			continue
		}
		m, err := sw.ReadMeta(ctx, f.Block)
		if err != nil && !job.IsDamage(err) && !errors.Is(err, block.ErrNewer) {
			return nil, err
		}
		if err == nil && m.Origin != nil && jobs[m.Origin.Job] {
			out = append(out, f.Block)
		}
	}
	return out, nil
}

// begunAfterDeletion reports whether, by the machines' clocks, a block was begun well after the last request to
// delete its whole tenant.
func begunAfterDeletion(s *manifest.State, b ulid.ULID) bool {
	return !slices.ContainsFunc(s.Tombstones, func(t manifest.Tombstone) bool {
		return t.StoredBefore != 0 && b.Timestamp().Sub(t.ID.Timestamp()) < orphanAge
	})
}

// startByStoreClock returns this process's start time, adjusted to the store's current time. Without the
// adjustment, a store clock that is behind (for example, after it was set back) would make every new
// object look older than the process, and no long merge would ever finish.
func (sw *Sweeper) startByStoreClock(now time.Time) time.Time {
	if byStore := now.Add(storeclock.MaxSkew - time.Since(sw.Started)).Round(0); byStore.Before(sw.Started) {
		return byStore
	}
	return sw.Started
}

// Folders lists the tenant's blocks that have objects in the store.
func (sw *Sweeper) Folders(ctx context.Context) (out []Folder, err error) {
	prefix := string(sw.ID) + "/blocks/"
	err = sw.Store.List(ctx, prefix, func(o backend.Object) error {
		name, object, _ := strings.Cut(strings.TrimPrefix(o.Key, prefix), "/")
		b, err := ulid.ParseStrict(name)
		if err != nil {
			return nil // not a block
		}
		if len(out) == 0 || out[len(out)-1].Block != b {
			out = append(out, Folder{Block: b})
		}
		f := &out[len(out)-1]
		f.whole = f.whole || object == block.MetaObject
		if o.Modified.After(f.newest) {
			f.newest = o.Modified
		}
		return nil
	})
	return out, err
}

// adopt adds to the manifest a block that an ingester wrote and whose portions are in no other block. Such
// a block exists if the ingester lost its disk before it could commit the block, or if an earlier version
// of Clew without manifests ran for a while.
func (sw *Sweeper) adopt(ctx context.Context, s *manifest.State, m *block.Meta, stored time.Time) bool {
	if len(m.Lineage) > 0 || len(m.Coverage) == 0 {
		return false
	}
	_, err := sw.Manifests.Commit(ctx, m.Tenant, manifest.Add{Block: manifest.NewEntry(m, stored), BegunAt: s.Version,
		Coverage: block.MergeCoverage(m.Coverage, m.Quarantined)})
	if err != nil {
		sw.Logger.Error("cannot add a block that is missing from the manifest", "tenant", m.Tenant, "block", m.Block, "err", err)
		return false
	}
	sw.Logger.Info("added a block that was missing from the manifest", "tenant", m.Tenant, "block", m.Block, "spans", m.Rows)
	return true
}

// redundant reports whether all data of a complete block is, or was, in blocks of the manifest: either its
// portions are covered, or it was merged from blocks that the manifest knows. Because sweeps delete only
// redundant blocks, no data is lost when a manifest is lost and recreated.
func redundant(s *manifest.State, m *block.Meta) bool {
	for _, input := range m.Lineage {
		if s.Block(input) == nil && !s.WasRemoved(input) {
			return false
		}
	}
	return len(m.Lineage) > 0 || len(m.Coverage) > 0 && s.CoversAll(block.MergeCoverage(m.Coverage, m.Quarantined))
}

// deleteAgain schedules another deletion of a block, for objects that were written after it was deleted.
func (sw *Sweeper) deleteAgain(b ulid.ULID) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	if g := sw.removed[b]; g != nil {
		g.deleted = false
	}
}
