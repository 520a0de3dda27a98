package rewrite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
)

// salvageBytes is the memory of the columns at which salvaged traces are written as a block.
const salvageBytes = 64 << 20

// Salvage replaces a damaged block, which no merge can rewrite, with blocks of the traces that can still be read.
// Those blocks are then checked and rewritten like any other. Before it drops spans, it says so to note.
func (rw *Rewriter) Salvage(ctx context.Context, e *manifest.Entry, note func(context.Context, string) error) error {
	damage := rw.Check(ctx, e)
	if damage == nil { // it was restored
		rw.mu.Lock()
		defer rw.mu.Unlock()
		delete(rw.excluded, e.ID)
		return nil
	}
	if !job.IsDamage(damage) {
		return damage
	}
	s, err := rw.Manifests.Read(ctx, rw.ID, 0)
	if err != nil || s.Block(e.ID) == nil {
		return err
	}
	clock, err := rw.Clock.Read(ctx)
	if err != nil {
		return err
	}
	r := rw.Begin(s, job.NewID(clock.Latest), []*manifest.Entry{e})
	defer r.End()
	outputs, err := r.writeSalvaged(ctx, e)
	lost := e.Rows()
	for _, m := range outputs { // they have applied no tombstones
		r.outputs = append(r.outputs, manifest.NewEntry(m, time.Unix(0, e.Committed)))
		lost -= min(m.Rows, lost)
	}
	if err == nil && lost > 0 {
		err = note(ctx, fmt.Sprintf("Block %s was damaged. It was replaced with its readable traces, and %d of its %d spans were dropped.", e.ID, lost, e.Rows()))
	}
	if err != nil {
		return r.Abandon(ctx, fmt.Errorf("salvage block %s: %w", e.ID, err))
	}
	if err := r.Commit(ctx, r.Replace()); err != nil {
		return err
	}
	rw.Logger.Warn("a deletion has replaced a damaged block with its readable traces", "tenant", rw.ID, "block", e.ID, "dropped_spans", lost, "err", damage)
	return nil
}

// writeSalvaged copies a damaged block whole if its data is intact, and otherwise trace by trace.
func (r *Rewrite) writeSalvaged(ctx context.Context, e *manifest.Entry) (outputs []*block.Meta, err error) {
	rw := r.rw
	o := block.WriteOptions{Tenant: rw.ID, ClusterID: rw.ClusterID, Level: int(e.Level), Lineage: r.Replaced,
		Rules: rw.Rules(rw.ID), Thinning: e.Thinning, Origin: OriginOf(e)}
	if o.Origin.Ancestors, err = rw.ancestorsOf(ctx, r.Replaced); err != nil {
		return nil, err
	}
	e, objects, err := rw.withIndex(ctx, e)
	if err != nil {
		return nil, err
	}
	undo := r.Mark()
	outputs, err = rw.copyWhole(ctx, e, objects, r.outputsIn(ctx), o)
	if !job.IsDamage(err) {
		return outputs, err
	}
	if err := undo(ctx); err != nil {
		return nil, err
	}
	return rw.copyReadable(ctx, e, objects, r.outputsIn(ctx), o)
}

// copyWhole copies a block whose data is intact. Unlike a normal merge, it does not compare sample traces with
// the input, because that needs the input's Bloom filters.
func (rw *Rewriter) copyWhole(ctx context.Context, e *manifest.Entry, objects block.Objects, next nextOutput, o block.WriteOptions) ([]*block.Meta, error) {
	b, err := block.Open(ctx, objects, e.Meta(rw.ID), nil)
	if err != nil {
		return nil, err
	}
	m, err := block.Merge(ctx, []*block.Block{b}, next, block.MergeOptions{Tenant: o.Tenant, ClusterID: o.ClusterID, Level: o.Level, Lineage: o.Lineage,
		Rules: o.Rules, Thinning: o.Thinning, Origin: o.Origin, Scratch: rw.Scratch})
	if err != nil {
		return nil, err
	}
	for _, output := range m.Blocks {
		if b, err = rw.Open(output); err == nil {
			_, err = b.Verify(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return m.Blocks, nil
}

// copyReadable copies the traces of a block one by one, and skips those that cannot be read.
func (rw *Rewriter) copyReadable(ctx context.Context, e *manifest.Entry, objects block.Objects, next nextOutput, o block.WriteOptions) (outputs []*block.Meta, err error) {
	err = rw.eachReadable(ctx, e, objects, func(set *columns.Set) (err error) {
		var out block.Output
		if o.ID, out, err = next(); err != nil {
			return err
		}
		set.Seal()
		m, err := block.Write(ctx, out, set, set.Order(), o)
		if err == nil {
			outputs = append(outputs, m)
		}
		return err
	})
	return outputs, err
}

// eachReadable passes the readable traces of a block to write, in sets of limited size.
func (rw *Rewriter) eachReadable(ctx context.Context, e *manifest.Entry, objects block.Objects, write func(*columns.Set) error) error {
	cache, _, err := job.ReadingMemory()
	if err != nil {
		return err
	}
	defer cache.Close()
	b, err := block.Open(ctx, objects, e.Meta(rw.ID), cache)
	if err != nil {
		return err
	}
	var set *columns.Set
	var otlp []byte
	for _, outOfWindow := range []bool{false, true} {
		p, ok := b.Part(outOfWindow)
		if !ok {
			continue
		}
		// The time of arrival is not stored, so choose a window that keeps each trace in its part.
		window, arrival := columns.Options{MaxAge: 100 * 365 * 24 * time.Hour, MaxAhead: 100 * 365 * 24 * time.Hour}, uint64(e.Committed)
		if outOfWindow {
			window = columns.DefaultOptions()
		}
		ids, _, err := p.TraceIDs(ctx)
		if err != nil && !job.IsDamage(err) {
			return err
		}
		for i, t := range ids {
			if otlp, _, err = p.Fragment(ctx, otlp[:0], t); err == nil {
				if set == nil {
					set = columns.New("salvage", window)
				}
				_, err = set.Append(otlp, arrival)
			}
			if err != nil && !job.IsDamage(err) {
				return err
			}
			if set != nil && (i == len(ids)-1 || set.Bytes() >= salvageBytes) {
				if err := write(set); err != nil && !errors.Is(err, block.ErrEmpty) {
					return err
				}
				set = nil
			}
		}
	}
	return nil
}

// withIndex returns the entry and the objects by which to read a block. If the data is intact, their index is rebuilt
// from it, in case the stored one is what is damaged. In a block of an earlier format, it then has another size.
func (rw *Rewriter) withIndex(ctx context.Context, e *manifest.Entry) (*manifest.Entry, block.Objects, error) {
	objects := backend.BlockObjects(rw.Reads, rw.ID, e.ID)
	m, err := rw.ReadMeta(ctx, e.ID)
	if job.IsDamage(err) {
		m = e.Meta(rw.ID)
	} else if err != nil {
		return nil, nil, err
	}
	index, err := block.RebuildIndex(ctx, objects, m)
	switch {
	case err == nil:
		rebuilt := *e
		rebuilt.IndexBytes = uint64(len(index))
		return &rebuilt, rebuiltIndex{objects, index}, nil
	case job.IsDamage(err), errors.Is(err, block.ErrRemovedLost):
		return e, objects, nil
	}
	return nil, nil, err
}

// rebuiltIndex replaces the index of a block.
type rebuiltIndex struct {
	block.Objects
	index []byte
}

// ReadRange implements block.Objects.
func (o rebuiltIndex) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	if object == block.IndexObject && off+length <= int64(len(o.index)) {
		return o.index[off : off+length], nil
	}
	return o.Objects.ReadRange(ctx, object, off, length)
}
