package compactor

import (
	"context"
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The owner of a tenant, or any compactor if it is large, checks every block against the tombstones that it has not applied, and rewrites it if
// it holds deleted data. No other merge takes a block before that check. So the record of a deletion learns
// of every block with late spans, whose WAL records another round of the purge must erase.

const (
	// maxBlocksChecked is how many blocks are searched for deleted traces before the clean ones are
	// recorded in the manifest.
	maxBlocksChecked = 100
	// tombstoneGrace is how long a tombstone outlives the retention of its spans, because a WAL that still
	// has the spans may reappear.
	tombstoneGrace = 7 * 24 * time.Hour
	// tombstoneCacheBytes is the memory for the filters of large sets of deleted traces, which every new block
	// is checked against.
	tombstoneCacheBytes = 64 << 20
	// The pauses between the attempts to update the record of a deletion grow from recordPause.
	recordPause, maxRecordPause = 4 * time.Second, 5 * time.Minute
)

// isUnchecked reports whether a block may hold deleted data.
func isUnchecked(s *manifest.State, e *manifest.Entry) bool {
	return len(s.Tombstones) > 0 && e.AppliedTombstones < s.Tombstones[len(s.Tombstones)-1].Seq
}

// isReady reports whether all inputs of a merge have been checked.
func isReady(s *manifest.State, j Job) bool {
	return !slices.ContainsFunc(j.Inputs, func(e *manifest.Entry) bool { return isUnchecked(s, e) })
}

// readyJobs returns those of some merges whose inputs have been checked.
func readyJobs(s *manifest.State, jobs []Job) []Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j Job) bool { return !isReady(s, j) })
}

// withRewrites returns this compactor's jobs to choose from, for a small tenant. Rewrites and merges take turns, so
// that neither delays the other for long. If more is true, the manifest has changed and needs a new plan.
func (c *Compactor) withRewrites(ctx context.Context, p *pass) (jobs []Job, more bool, err error) {
	jobs = c.ownJobs(p.tenant, readyJobs(p.manifest, p.planned))
	c.mu.Lock()
	w := c.state(p.tenant)
	mergeFirst := w.rewroteLast && len(jobs) > 0
	w.rewroteLast = false
	c.mu.Unlock()
	if mergeFirst {
		return jobs, false, nil
	}
	rewrite, more, err := c.nextRewrite(ctx, p, p.blocks.Newest(p.isUnchecked), c.checksOf(p))
	if rewrite == nil || err != nil {
		return jobs, more, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w.rewroteLast = true
	return rewrite, false, nil
}

// nextRewrite looks for the first of some blocks that contains deleted data, and returns the job that rewrites it.
// It records in the manifest which blocks contain none. If there were only such blocks, it sets more. checks comes
// from checksOf.
func (c *Compactor) nextRewrite(ctx context.Context, p *pass, blocks iter.Seq[*manifest.Entry], checks func(*manifest.Entry) bool) (j []Job, more bool, err error) {
	if checks == nil {
		return nil, false, nil
	}
	id, s := p.tenant, p.manifest
	out, _ := c.excludedBlocks(id, s)
	clean := manifest.ApplyTombstones{Seq: s.LastTombstone}
	sets := map[uint64]*deletion.Set{} // by Entry.AppliedTombstones
	for e := range blocks {
		if !isUnchecked(s, e) || out[e.ID] || !checks(e) {
			continue
		}
		if sets[e.AppliedTombstones] == nil {
			sets[e.AppliedTombstones] = deletion.Deleted(c.store, c.tombstones, id, s.Tombstones, e.AppliedTombstones)
		}
		rewrite := jobOf([]*manifest.Entry{e}, e.Level, uint64(c.cfg.BlockBytes))
		found, err := c.findDeleted(ctx, id, s, e, sets[e.AppliedTombstones])
		if isDamage(err) {
			found, err = unreadable(s, e), nil // a merge needs fewer objects than a lookup, and may succeed
		}
		if err == nil && len(found) > 0 {
			err = c.countFound(ctx, id, e, found)
		}
		switch {
		case ctx.Err() != nil:
			return nil, false, ctx.Err()
		case err != nil:
			c.failed(ctx, id, &rewrite, err)
			return nil, false, nil
		case len(found) > 0:
			j = []Job{rewrite}
		default:
			clean.Blocks = append(clean.Blocks, e.ID)
		}
		if j != nil || len(clean.Blocks) == maxBlocksChecked {
			break
		}
	}
	if len(clean.Blocks) > 0 {
		_, err = c.manifests.Commit(ctx, id, clean)
	}
	return j, j == nil && len(clean.Blocks) > 0, err
}

// finding is what a block holds of one deletion.
type finding struct {
	deletion ulid.ULID
	spans    uint64
	unsure   bool // the block could not be read
}

func unreadable(s *manifest.State, e *manifest.Entry) (found []finding) {
	for _, t := range s.Tombstones {
		if t.Seq > e.AppliedTombstones {
			found = append(found, finding{deletion: t.ID, unsure: true})
		}
	}
	return found
}

// findDeleted returns the deletions whose data a block holds. deleted has the traces of all tombstones that
// the block has not applied. For most blocks, the Bloom filters or the time range decide without further reads.
func (c *Compactor) findDeleted(ctx context.Context, id tenant.ID, s *manifest.State, e *manifest.Entry, deleted *deletion.Set) (found []finding, err error) {
	if e.Traces() == 0 {
		return c.findInRollups(ctx, id, s, e)
	}
	if c.opts.Model != nil {
		return c.findInModel(ctx, s, e)
	}
	cache, _, err := readingMemory()
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	b, err := block.Open(ctx, backend.BlockObjects(c.reads, id, e.ID), e.Meta(id), cache)
	if err != nil {
		return nil, err
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		return nil, err
	}
	hasTraces, err := inAny(parts, func(p storage.Source) (bool, error) { return deleted.InSource(ctx, p) })
	for i := 0; i < len(s.Tombstones) && err == nil; i++ {
		t, f, has := &s.Tombstones[i], finding{deletion: s.Tombstones[i].ID}, false
		switch {
		case t.Seq <= e.AppliedTombstones:
		case t.Attribute != "":
			has, err = c.hasAttribute(ctx, id, t, parts)
		case hasTraces:
			f.spans, err = countSpans(ctx, deletion.Of(c.store, c.tombstones, id, t), parts)
			has = f.spans > 0
		}
		if has {
			found = append(found, f)
		}
	}
	if len(found) == 0 && err == nil {
		return findEmptyColumns(ctx, s, e, b)
	}
	return found, err
}

func inAny(parts []storage.Source, has func(storage.Source) (bool, error)) (bool, error) {
	for _, p := range parts {
		if found, err := has(p); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// hasAttribute reports whether a block may hold the attribute that a tombstone redacts.
func (c *Compactor) hasAttribute(ctx context.Context, id tenant.ID, t *manifest.Tombstone, parts []storage.Source) (bool, error) {
	rules, err := deletion.Redactions(c.store, c.tombstones, id, []manifest.Tombstone{*t}, 0)
	if err != nil {
		return false, err
	}
	return inAny(parts, func(p storage.Source) (bool, error) { return rules.Affects(ctx, p) })
}

// countSpans returns how many spans of some traces a block has.
func countSpans(ctx context.Context, of *deletion.Set, parts []storage.Source) (spans uint64, err error) {
	for _, p := range parts {
		ordinals, err := ordinalsOf(ctx, of, p.(*block.Part))
		if err != nil {
			return 0, err
		}
		for some := range slices.Chunk(ordinals, 4096) {
			summaries, err := p.Summaries(ctx, some)
			if err != nil {
				return 0, err
			}
			for i := range summaries {
				spans += uint64(summaries[i].Spans)
			}
		}
	}
	return spans, nil
}

func ordinalsOf(ctx context.Context, of *deletion.Set, p *block.Part) (ordinals []uint32, err error) {
	ids, few := of.Listed()
	if few {
		places, err := p.Locate(ctx, ids)
		for _, at := range places {
			if at.Found {
				ordinals = append(ordinals, at.Ordinal)
			}
		}
		return ordinals, err
	}
	var first uint32
	if ids, first, err = p.TraceIDs(ctx); err != nil {
		return nil, err
	}
	found, err := of.Has(ctx, ids)
	for i := range ids {
		if found != nil && found.Has(i) {
			ordinals = append(ordinals, first+uint32(i))
		}
	}
	return ordinals, err
}

// countFound adds a block to the records of the deletions whose data it holds. This precedes the rewrite, so
// that no crash can hide the need for a round.
func (c *Compactor) countFound(ctx context.Context, id tenant.ID, e *manifest.Entry, found []finding) error {
	c.mu.Lock()
	w := c.state(id)
	w.newestFound = max(w.newestFound, e.Committed)
	c.mu.Unlock()
	for _, f := range found {
		_, err := c.updateRecord(ctx, id, f.deletion, func(r *deletion.Record) {
			if p := &r.Purge; p.LastBlock != e.ID && (!f.unsure || r.State.Open()) {
				p.LastBlock, p.Blocks, p.Spans = e.ID, p.Blocks+1, p.Spans+f.spans
				if r.State == deletion.Finished {
					p.LateSpans += f.spans
				}
			}
		})
		if err != nil && !isLostRecord(err) {
			return err
		}
		c.mu.Lock()
		if w.found == nil {
			w.found = map[ulid.ULID]bool{}
		}
		w.found[f.deletion] = true
		c.mu.Unlock()
	}
	failpoint.Reach("purge-counted")
	return nil
}

// updateRecord changes the record of a deletion. All compactors write that of a large tenant, and the store may
// throttle them, so it then keeps trying for a few minutes.
func (c *Compactor) updateRecord(ctx context.Context, id tenant.ID, record ulid.ULID, change func(*deletion.Record)) (*deletion.Record, error) {
	for pause := recordPause; ; pause *= 2 {
		r, err := deletion.Update(ctx, c.store, id, record, func(r *deletion.Record) error { change(r); return nil })
		if err == nil || isLostRecord(err) || !c.isLarge(id) || pause > maxRecordPause || !wait.Sleep(ctx, rand.N(pause)) {
			return r, err
		}
	}
}

func isLostRecord(err error) bool {
	return errors.Is(err, backend.ErrNotFound) || errors.Is(err, deletion.ErrDamaged)
}

// tombstoneFilter applies the tombstones of a manifest to one merge.
type tombstoneFilter struct {
	inputs []*manifest.Entry
	seq    uint64 // the last tombstone that it applies
	cursor *deletion.Cursor
	found  bool // isDeleted has returned true
}

// filterFor returns the filter for a merge of some blocks. AwaitMerge counts the merge as running until end is
// called.
func (c *Compactor) filterFor(ctx context.Context, id tenant.ID, s *manifest.State, inputs []*manifest.Entry) (f *tombstoneFilter, end func()) {
	applied := s.LastTombstone
	for _, e := range inputs {
		applied = min(applied, e.AppliedTombstones)
	}
	f = &tombstoneFilter{inputs: inputs, seq: s.LastTombstone, cursor: deletion.Deleted(c.store, c.tombstones, id, s.Tombstones, applied).Cursor(ctx)}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.filters = append(w.filters, f)
	return f, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		w.filters = slices.DeleteFunc(w.filters, func(o *tombstoneFilter) bool { return o == f })
	}
}

// isDeleted reports whether a trace has a tombstone. Its results are valid only if err returns nil afterwards.
func (f *tombstoneFilter) isDeleted(id *trace.ID) bool {
	deleted := f.cursor.Has(id)
	f.found = f.found || deleted
	return deleted
}

func (f *tombstoneFilter) err() error { return f.cursor.Err() }

// expiredTombstones returns operations that drop the tombstones that are no longer needed. A tombstone is
// dropped when it has expired, has been applied to every block that was stored before its expiry, and its
// deletion has nothing left to purge.
func (c *Compactor) expiredTombstones(ctx context.Context, id tenant.ID, s *manifest.State, retention time.Duration, now time.Time) (out []manifest.Op) {
	if retention == 0 {
		return nil
	}
	backups := sync.OnceValues(func() (map[ulid.ULID]time.Time, error) { return c.tombstoneBackups(ctx, id) })
	for _, m := range s.Tombstones {
		end := m.ID.Timestamp().Add(retention + tombstoneGrace)
		needed := now.Before(end)
		for i := 0; i < len(s.Blocks) && !needed; i++ {
			needed = s.Blocks[i].AppliedTombstones < m.Seq && s.Blocks[i].Committed < end.UnixNano()
		}
		if needed {
			continue
		}
		// The ID has the time of a machine, whose clock may have been behind.
		written, err := backups()
		if err != nil || now.Sub(written[m.ID]) < retention+tombstoneGrace {
			continue
		}
		r, err := deletion.Get(ctx, c.store, id, m.ID)
		if err == nil && !r.State.Open() && !r.NeedsPurge() || isLostRecord(err) {
			out = append(out, manifest.DropTombstone{Seq: m.Seq})
		}
	}
	return out
}

// sweepTombstones deletes the trace IDs and the backups of tombstones that expired at least an hour ago, so
// that no query still reads them.
func (c *Compactor) sweepTombstones(ctx context.Context, id tenant.ID, s *manifest.State, retention time.Duration, now time.Time) error {
	if s.LastTombstone == 0 || retention == 0 {
		return nil
	}
	written, err := c.tombstoneBackups(ctx, id)
	if err != nil {
		return err
	}
	for _, t := range slices.SortedFunc(maps.Keys(written), ulid.ULID.Compare) {
		if s.Tombstone(t) != nil || now.Sub(storeclock.Stamp(written[t], t.Timestamp())) <= retention+tombstoneGrace+time.Hour {
			continue
		}
		if err := deletion.DeleteIDs(ctx, c.store, id, t); err != nil {
			return err
		}
	}
	return nil
}

// tombstoneBackups returns when the backup of each tombstone was written, by the store's clock.
func (c *Compactor) tombstoneBackups(ctx context.Context, id tenant.ID) (map[ulid.ULID]time.Time, error) {
	written := map[ulid.ULID]time.Time{}
	prefix := strings.TrimSuffix(manifest.TombstoneBackupKey(id, ulid.ULID{}), ulid.ULID{}.String())
	err := c.store.List(ctx, prefix, func(o backend.Object) error {
		if t, err := ulid.ParseStrict(strings.TrimPrefix(o.Key, prefix)); err == nil {
			written[t] = o.Modified
		}
		return nil
	})
	return written, err
}
