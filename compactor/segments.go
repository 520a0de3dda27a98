package compactor

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A tenant gets a segmented trace index when it has too many traces, or too many split traces, for the index
// that is rebuilt as a whole. Its owner advances the rounds, and all compactors run their tasks.

// segmentedTraces is the number of traces at which a rebuild of the trace index would take over four hours.
const segmentedTraces = 1 << 30

// segmentsState is what the compactor knows of a tenant's segmented index.
type segmentsState struct {
	index  *segments.Index // nil if there is none, or if it has not been read
	absent bool            // the owner has looked for it in vain
	purge  uint64          // see segments.Plan.Purge
	deltas *dividedState   // only correctSegmented uses what it points to
}

func (c *Compactor) segmentsOf(id tenant.ID) *segments.Index {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state(id).segments.index
}

// mayBeSegmented reports whether a tenant has a segmented index, or its owner has not looked for one yet.
func (c *Compactor) mayBeSegmented(id tenant.ID, s *manifest.State) bool {
	c.mu.Lock()
	absent := c.state(id).segments.absent
	c.mu.Unlock()
	return !absent && segments.Possible(s.Blocks)
}

func (c *Compactor) setSegments(id tenant.ID, x *segments.Index) {
	owner := c.owns(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.state(id).segments
	w.index, w.absent = x, x == nil && owner
}

// advanceSegments does the owner's part for a segmented index, and reports whether the tenant has one.
func (c *Compactor) advanceSegments(ctx context.Context, id tenant.ID, s *manifest.State) (segmented bool, err error) {
	c.mu.Lock()
	known, over := c.state(id).segments, c.state(id).traceIndex.over
	c.mu.Unlock()
	if !segments.Possible(s.Blocks) {
		if known.index != nil {
			err = c.deleteSegments(ctx, id)
		}
		return false, err
	}
	traces := uint64(0)
	needed := over || slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { traces += e.Traces(); return traces > c.segmentedTraces })
	if needed = needed && c.allShare(); known.absent && !needed {
		return false, nil
	}
	x, err := segments.Read(ctx, c.store, id, known.index)
	switch {
	case errors.Is(err, segments.ErrUnusable):
		c.log.Warn("the trace index is built again", "tenant", id, "err", err)
	case err != nil:
		return true, err
	case x == nil && !needed:
		c.setSegments(id, nil)
		return false, nil
	}
	if known.index == nil { // an earlier release may have written them since the last time
		if err := errors.Join(traceindex.Delete(ctx, c.store, id), c.store.Delete(ctx, duplicates.TableKey(id))); err != nil {
			return true, err
		}
	}
	if x == nil {
		x = segments.New(c.store, id)
	}
	x, err = x.Advance(ctx, segments.Plan{Manifest: s, Now: c.now(), Purge: known.purge, SortedAtOnce: uint64(memory.Fit(segments.DefaultSortedAtOnce))})
	if c.setSegments(id, x); err != nil {
		return true, err
	}
	return true, c.runIndexTasks(ctx, id, x)
}

// helpWithSegments does the part of a compactor that does not own the tenant.
func (c *Compactor) helpWithSegments(ctx context.Context, id tenant.ID) (err error) {
	var x *segments.Index
	if c.isLarge(id) {
		if x, err = segments.Read(ctx, c.store, id, c.segmentsOf(id)); err != nil && !errors.Is(err, segments.ErrUnusable) {
			return err
		}
	}
	if c.setSegments(id, x); x == nil {
		return nil
	}
	return c.runIndexTasks(ctx, id, x)
}

// runIndexTasks runs this compactor's tasks of the current step.
func (c *Compactor) runIndexTasks(ctx context.Context, id tenant.ID, x *segments.Index) error {
	tasks, err := x.Tasks(ctx)
	if c.isLarge(id) {
		tasks = slices.DeleteFunc(tasks, func(t segments.Task) bool { return !c.opts.Owns(t.Object) })
	}
	if err != nil || len(tasks) == 0 {
		return err
	}
	s, err := c.manifests.Read(ctx, id, 0) // at least as new as the one that the round was planned from
	for i := 0; i < len(tasks) && err == nil; i++ {
		if c.opts.Model != nil {
			err = c.opts.Model.Index(ctx, tasks[i])
		} else {
			err = x.Run(ctx, tasks[i], func(ctx context.Context, b ulid.ULID) ([2][]trace.ID, error) { return c.traceIDs(ctx, id, s.Block(b)) })
		}
		if err == nil {
			c.m.indexedTraces.Add(float64(tasks[i].Traces))
		}
	}
	return err
}

// traceIDs implements segments.TraceIDs. e is nil for a block that has left the manifest.
func (c *Compactor) traceIDs(ctx context.Context, id tenant.ID, e *manifest.Entry) (ids [2][]trace.ID, err error) {
	if e == nil || int(e.MinReader) > block.FormatVersion() {
		return ids, segments.ErrUnreadable
	}
	b, err := c.open(id, e.Meta(id))
	for kind := 0; kind < len(ids) && err == nil; kind++ {
		if p, some := b.Part(kind == 1); some {
			ids[kind], _, err = p.TraceIDs(ctx)
		}
	}
	if isDamage(err) {
		err = fmt.Errorf("%w: %w", segments.ErrUnreadable, err)
	}
	return ids, err
}

// deleteSegments deletes the indexes that only a very large tenant has.
func (c *Compactor) deleteSegments(ctx context.Context, id tenant.ID) error {
	err := duplicates.PruneHours(ctx, c.store, id, nil)
	if err == nil {
		err = segments.Delete(ctx, c.store, id)
	}
	if err == nil {
		c.setSegments(id, nil)
	}
	return err
}

// usedByLargeIndexes reports which keys under traceindex.Prefix a sweep must leave to the indexes of a very large
// tenant. Only their names have a dot.
func usedByLargeIndexes(id tenant.ID, s *manifest.State) func(key string) bool {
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

// purgeSegments is the part of the step Indexing for a tenant with a segmented index. The hashes of the deleted
// traces must leave it and the duplicate index of each hour, and their counts must leave the edge deltas.
func (r *round) purgeSegments(ctx context.Context) (waitingFor []string, err error) {
	c, id := r.c, r.tenant
	if r.segmentsPurged || !r.any(func(d *deletion.Record) bool { return d.Purge.Blocks > d.Purge.Erased || d.DeletesTenant() }) {
		return nil, nil
	}
	s, err := c.manifests.Read(ctx, id, purgeInterval)
	if err != nil {
		return nil, err
	}
	x, err := segments.Read(ctx, c.store, id, c.segmentsOf(id))
	if x != nil { // before the index, whose purge has the compactors compute them again
		if err := r.purgeDeltas(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case errors.Is(err, segments.ErrUnusable), x != nil && !segments.Possible(s.Blocks):
		err = c.indexing.try(ctx, func() error { return c.deleteSegments(ctx, id) })
	case x == nil:
	case x.HasPurged(r.version):
		err = duplicates.PruneHours(ctx, c.store, id, s.Blocks)
	default:
		c.mu.Lock()
		defer c.mu.Unlock()
		w := &c.state(id).segments
		w.purge, w.absent = max(w.purge, r.version), false
		return []string{"the compactors, which rewrite the trace index"}, nil
	}
	r.segmentsPurged = err == nil
	return nil, err
}
