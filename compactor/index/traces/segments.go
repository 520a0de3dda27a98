package traces

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A tenant gets a segmented trace index when it has too many traces, or too many split traces, for the index
// that is rebuilt as a whole. Its owner advances the rounds, and all compactors run their tasks.

// segmentsState is what the compactor knows of a tenant's segmented index.
type segmentsState struct {
	index  *segments.Index // nil if there is none, or if it has not been read
	absent bool            // the owner has looked for it in vain
	purge  uint64          // see segments.Plan.Purge
}

// RequestPurge has the next round drop the hashes of the blocks that had left the manifest by some version.
func (ix *Index) RequestPurge(version uint64) {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.segmented.purge, ix.segmented.absent = max(ix.segmented.purge, version), false
}

// Segments returns the segmented index, or nil if there is none or it has not been read.
func (ix *Index) Segments() *segments.Index {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	return ix.segmented.index
}

// MayBeSegmented reports whether a tenant has a segmented index, or its owner has not looked for one yet.
func (ix *Index) MayBeSegmented(s *manifest.State) bool {
	ix.mu.Lock()
	absent := ix.segmented.absent
	ix.mu.Unlock()
	return !absent && segments.Possible(s.Blocks)
}

func (ix *Index) setSegments(x *segments.Index) {
	owner := ix.Owned()
	ix.mu.Lock()
	defer ix.mu.Unlock()
	w := &ix.segmented
	w.index, w.absent = x, x == nil && owner
}

// advanceSegments does the owner's part for a segmented index, and reports whether the tenant has one.
func (ix *Index) advanceSegments(ctx context.Context, s *manifest.State) (segmented bool, err error) {
	ix.mu.Lock()
	known := ix.segmented
	ix.mu.Unlock()
	if !segments.Possible(s.Blocks) {
		if known.index != nil {
			err = ix.DeleteSegments(ctx)
		}
		return false, err
	}
	traces := uint64(0)
	needed := ix.whole.over || slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { traces += e.Traces(); return traces > ix.SegmentedTraces })
	if known.absent && !needed {
		return false, nil
	}
	x, err := segments.Read(ctx, ix.Store, ix.ID, known.index)
	switch {
	case errors.Is(err, segments.ErrUnusable):
		ix.Logger.Warn("the trace index is built again", "tenant", ix.ID, "err", err)
	case err != nil:
		return true, err
	case x == nil && !needed:
		ix.setSegments(nil)
		return false, nil
	}
	if known.index == nil { // the segmented index replaces them
		if err := errors.Join(traceindex.Delete(ctx, ix.Store, ix.ID), ix.Store.Delete(ctx, duplicates.TableKey(ix.ID))); err != nil {
			return true, err
		}
	}
	if x == nil {
		x = segments.New(ix.Store, ix.ID)
	}
	x, err = x.Advance(ctx, segments.Plan{Manifest: s, Now: ix.Now(), Purge: known.purge, SortedAtOnce: uint64(memory.Fit(segments.DefaultSortedAtOnce))})
	ix.setSegments(x)
	if err != nil {
		return true, err
	}
	return true, ix.runIndexTasks(ctx, x)
}

// helpWithSegments does the part of a compactor that does not own the tenant.
func (ix *Index) helpWithSegments(ctx context.Context) (err error) {
	var x *segments.Index
	if ix.Shared() {
		if x, err = segments.Read(ctx, ix.Store, ix.ID, ix.Segments()); err != nil && !errors.Is(err, segments.ErrUnusable) {
			return err
		}
	}
	ix.setSegments(x)
	if x == nil {
		return nil
	}
	return ix.runIndexTasks(ctx, x)
}

// runIndexTasks runs this compactor's tasks of the current step.
func (ix *Index) runIndexTasks(ctx context.Context, x *segments.Index) error {
	tasks, err := x.Tasks(ctx)
	if ix.Shared() {
		tasks = slices.DeleteFunc(tasks, func(t segments.Task) bool { return !ix.Owns(t.Object) })
	}
	if err != nil || len(tasks) == 0 {
		return err
	}
	s, err := ix.Manifests.Read(ctx, ix.ID, 0) // at least as new as the one that the round was planned from
	for i := 0; i < len(tasks) && err == nil; i++ {
		if ix.Model != nil {
			err = ix.Model.Index(ctx, tasks[i])
		} else {
			err = x.Run(ctx, tasks[i], func(ctx context.Context, b ulid.ULID) ([2][]trace.ID, error) { return ix.traceIDs(ctx, s.Block(b)) })
		}
		if err == nil {
			ix.Metrics.IndexedTraces.Add(float64(tasks[i].Traces))
		}
	}
	return err
}

// traceIDs implements segments.TraceIDs. e is nil for a block that has left the manifest.
func (ix *Index) traceIDs(ctx context.Context, e *manifest.Entry) (ids [2][]trace.ID, err error) {
	if e == nil || int(e.MinReader) > block.FormatVersion() {
		return ids, segments.ErrUnreadable
	}
	b, err := ix.Open(e.Meta(ix.ID))
	for kind := 0; kind < len(ids) && err == nil; kind++ {
		if p, some := b.Part(kind == 1); some {
			ids[kind], _, err = p.TraceIDs(ctx)
		}
	}
	if job.IsDamage(err) {
		err = fmt.Errorf("%w: %w", segments.ErrUnreadable, err)
	}
	return ids, err
}

// DeleteSegments deletes the indexes that only a very large tenant has.
func (ix *Index) DeleteSegments(ctx context.Context) error {
	err := duplicates.PruneHours(ctx, ix.Store, ix.ID, nil)
	if err == nil {
		err = segments.Delete(ctx, ix.Store, ix.ID)
	}
	if err == nil {
		ix.setSegments(nil)
	}
	return err
}

// UsedBySegments reports which keys under traceindex.Prefix a sweep must leave to the indexes of a very large
// tenant. Only their names have a dot.
func UsedBySegments(id tenant.ID, s *manifest.State) func(key string) bool {
	if !segments.Possible(s.Blocks) {
		return func(string) bool { return false }
	}
	byHour := duplicates.ByHour(s.Blocks)
	return func(key string) bool {
		if h, ok := duplicates.ParseHour(id, key); ok {
			return byHour[h] != nil
		}
		return strings.Contains(path.Base(key), ".")
	}
}
