package manifest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// ErrExists reports that Rebuild would replace a manifest.
var ErrExists = errors.New("a manifest already exists: confirm with --replace to overwrite it")

// Rebuild reconstructs a lost or damaged manifest from the meta.json files of the tenant's blocks. It
// replaces an existing manifest only if replace is set. No other process may write to the store while it
// runs. The caller must report State.Undecided.
func (m *Manifests) Rebuild(ctx context.Context, id tenant.ID, replace bool) (*State, error) {
	return m.rebuildFrom(ctx, id, m.store, replace)
}

// RebuildCopy is Rebuild for a store that has just become a copy of another one. The blocks are as old as in
// the original.
func (m *Manifests) RebuildCopy(ctx context.Context, id tenant.ID, original backend.Store) (*State, error) {
	return m.rebuildFrom(ctx, id, original, false)
}

func (m *Manifests) rebuildFrom(ctx context.Context, id tenant.ID, original backend.Store, replace bool) (*State, error) {
	if err := m.settleMode(ctx); err != nil {
		return nil, err
	}
	l := m.forTenant(id)
	var tag backend.Tag
	var err error
	if l.ListMode() {
		tag, err = l.roots(ctx)
	} else if _, tag, err = l.store.Read(ctx, l.key(rootName), ""); errors.Is(err, backend.ErrNotFound) {
		err = nil
	}
	if err == nil && tag != "" && !replace {
		err = ErrExists
	}
	if err == nil && tag != "" {
		if old, unreadable := l.read(ctx, time.Now()); unreadable == nil {
			err = l.backUpReplaced(ctx, old.state)
		}
	}
	k := snapshot{at: time.Now()}
	if err == nil {
		k.state, k.tag, err = l.rebuild(ctx, original, tag)
	}
	if err != nil {
		return nil, fmt.Errorf("rebuild manifest of tenant %s: %w", id, err)
	}
	return l.update(k).state, nil
}

func (l *tenantManifest) rebuild(ctx context.Context, original backend.Store, old backend.Tag) (*State, backend.Tag, error) {
	s, err := l.scanBlocks(ctx, original)
	if err != nil {
		return nil, "", err
	}
	if err := l.resetRemoteWrite(ctx); err != nil {
		return nil, "", err
	}
	s, tag, err := l.save(ctx, s, old)
	if errors.Is(err, errListMode) {
		err = nil
	}
	return s, tag, err
}

// resetRemoteWrite deletes the saved counters of remote write, which then restart at 0. Every restore rebuilds the
// manifest, and nothing else shows one. Restored counters would fall back to old values, which a receiver counts again.
func (l *tenantManifest) resetRemoteWrite(ctx context.Context) error {
	var keys []string
	err := l.store.List(ctx, string(l.id)+"/state/remote_write.", func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	l.log.Info("the counters of remote write will restart at 0, because the store may have been restored", "tenant", l.id)
	return l.store.Delete(ctx, keys...)
}

// scannedBlock is a block whose meta.json, the object that is written last, is in the store.
type scannedBlock struct {
	sizes    map[string]int64 // by object name
	modified time.Time        // of meta.json
	meta     *block.Meta
	err      error // why meta is nil
	listed   bool  // the backups of times show that it was in the manifest
	// ancestors are those blocks in the store that its inputs have replaced.
	ancestors []ulid.ULID
}

// whole reports whether the listing shows every object of the block with its expected size.
func (f *scannedBlock) whole() bool {
	if f.meta == nil {
		return false
	}
	for _, o := range f.meta.Objects {
		if size, ok := f.sizes[o.Name]; !ok || uint64(size) != o.Size {
			return false
		}
	}
	return true
}

// scanBlocks builds a manifest from all blocks in the store. It includes an unreadable block with an
// unlimited time range, so that query results report the block as missing.
//
// Tombstones and times are restored from their backups. Pins are lost. So is the coverage of a merged block whose
// inputs were deleted. If one of those portions is still in a WAL, its spans are written to a second block,
// and queries count the duplicates once.
func (l *tenantManifest) scanBlocks(ctx context.Context, original backend.Store) (*State, error) {
	blocks, err := l.findBlocks(ctx, original)
	if err != nil {
		return nil, err
	}
	times, _, err := l.readTimes(ctx)
	if err != nil {
		return nil, err
	}
	// The time in milliseconds exceeds every earlier version, because a manifest changes less than once
	// per millisecond.
	s := &State{Version: max(uint64(time.Now().UnixMilli()), l.cached().state.Version)}
	s.ForgottenUpTo = s.Version
	for id, f := range blocks {
		_, f.listed = times[id]
	}
	old := superseded(blocks)
	if !l.id.IsLogs() { // no rollups count removed log records
		s.Undecided = undecided(blocks, old)
	}
	for _, u := range s.Undecided {
		l.log.Error("the rebuilt manifest may give wrong counts", "tenant", l.id, "why", u.String())
	}
	var coverage []block.Coverage
	for id, f := range blocks {
		stored := times.of(id, f.modified, original.Local())
		if !f.whole() {
			if f.err == nil {
				f.err = errors.New("objects are missing")
			}
			l.log.Error("cannot read a block; query results will report it as missing", "tenant", l.id, "block", id, "err", f.err)
			s.Blocks = append(s.Blocks, &Entry{ID: id, Committed: stored.UnixNano(), Normal: Part{Rows: 1, Traces: 1, MaxStart: 1<<64 - 1, MaxEnd: 1<<64 - 1, MaxTraceStart: 1<<64 - 1}})
			continue
		}
		coverage = append(append(coverage, f.meta.Coverage...), f.meta.Quarantined...)
		if job, ok := old[id]; ok {
			s.Removed = append(s.Removed, Removed{ID: id, Version: s.Version, Blooms: uint32(len(f.meta.Blooms)), Why: Merged, Job: job})
			continue
		}
		e := NewEntry(f.meta, stored)
		e.Committed = max(e.Committed, times[id]) // the manifest may have had a later time than the Origin
		s.Blocks = append(s.Blocks, e)
	}
	slices.SortFunc(s.Blocks, compareEntries)
	s.Removed = sorted(s.Removed)
	s.Coverage = cover(nil, coverage, s.Version)
	return l.restoreTombstones(ctx, s, blocks)
}

// findBlocks lists the tenant's blocks in original, which is the store or has the same blocks, and reads their
// meta.json files.
func (l *tenantManifest) findBlocks(ctx context.Context, original backend.Store) (map[ulid.ULID]*scannedBlock, error) {
	out := map[ulid.ULID]*scannedBlock{}
	prefix := string(l.id) + "/blocks/"
	err := original.List(ctx, prefix, func(o backend.Object) error {
		folder, name, _ := strings.Cut(o.Key[len(prefix):], "/")
		id, err := ulid.ParseStrict(folder)
		if err != nil {
			return nil // not ours
		}
		if out[id] == nil {
			out[id] = &scannedBlock{sizes: map[string]int64{}}
		}
		if out[id].sizes[name] = o.Size; name == block.MetaObject {
			out[id].modified = o.Modified
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	stored := byFingerprint(out)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for id, f := range out {
		if _, ok := f.sizes[block.MetaObject]; !ok {
			delete(out, id) // never finished, or being deleted
			continue
		}
		g.Go(func() error {
			b, _, err := l.store.Read(ctx, backend.BlockPrefix(l.id, id)+block.MetaObject, "")
			if f.err = err; err != nil {
				if l.store.Local() {
					return nil // a disk error is permanent, so a retry would not help
				}
				return err
			}
			if f.meta, f.err = block.ParseMeta(b); f.err == nil && (f.meta.Block != id || f.meta.Tenant != l.id) {
				f.err = fmt.Errorf("%s belongs to block %s of tenant %s: the objects were moved", block.MetaObject, f.meta.Block, f.meta.Tenant)
				f.meta = nil
			}
			f.findAncestors(stored)
			return nil
		})
	}
	return out, g.Wait()
}

// superseded returns the blocks that a rebuilt manifest omits, each with the job or the block that is the reason.
func superseded(blocks map[ulid.ULID]*scannedBlock) map[ulid.ULID]ulid.ULID {
	omitted := supersededByThinning(blocks)
	old := mergedInputs(blocks, omitted)
	maps.Copy(old, omitted)
	maps.Copy(old, ancestorsOfThinned(blocks))
	return old
}

// mergedInputs returns the inputs of finished merges, each mapped to one output of its merge. All their
// spans are also in the outputs. An output that is omitted replaces nothing.
func mergedInputs(blocks map[ulid.ULID]*scannedBlock, omitted map[ulid.ULID]ulid.ULID) map[ulid.ULID]ulid.ULID {
	merges := map[string][]*block.Meta{}
	for _, f := range blocks {
		if f.whole() && len(f.meta.Lineage) > 0 && !f.ofThinning() && omitted[f.meta.Block].IsZero() {
			var inputs []byte
			for _, id := range f.meta.Lineage {
				inputs = append(inputs, id[:]...)
			}
			merges[string(inputs)] = append(merges[string(inputs)], f.meta)
		}
	}
	out := map[ulid.ULID]ulid.ULID{}
	for _, outputs := range merges {
		if finished(outputs, blocks) {
			for _, id := range outputs[0].Lineage {
				out[id] = outputs[0].Block
			}
		}
	}
	return out
}

// finished reports whether the outputs contain all spans of their inputs: their trace ID ranges do not
// overlap, and the span counts add up. A merge that dropped deleted traces never passes this check, so its
// inputs stay in the manifest.
func finished(outputs []*block.Meta, blocks map[ulid.ULID]*scannedBlock) bool {
	spans := uint64(0)
	for i, m := range outputs {
		for _, o := range outputs[:i] {
			if overlap(&m.Normal, &o.Normal) || overlap(&m.Wild, &o.Wild) {
				return false
			}
		}
		spans += m.Rows + m.Duplicates
	}
	for _, id := range outputs[0].Lineage {
		f := blocks[id]
		if f == nil || f.meta == nil {
			return false
		}
		spans -= f.meta.Rows
	}
	return spans == 0
}

func overlap(a, b *block.PartMeta) bool {
	less := func(a, b *trace.ID) bool { return bytes.Compare(a[:], b[:]) < 0 }
	return a.Traces > 0 && b.Traces > 0 && !less(&a.IDs.Max, &b.IDs.Min) && !less(&b.IDs.Max, &a.IDs.Min)
}
