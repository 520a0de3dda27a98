package compactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
)

// salvageBytes is the memory of the columns at which salvaged traces are written as a block.
const salvageBytes = 64 << 20

// salvage replaces a damaged block, which no merge can rewrite, with blocks of the traces that can still be
// read. Those blocks are then checked and rewritten like any other.
func (r *round) salvage(ctx context.Context, e *manifest.Entry) error {
	c, id := r.c, r.tenant
	damage := c.check(ctx, id, e)
	if damage == nil { // it was restored
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.state(id).excluded, e.ID)
		return nil
	}
	if !isDamage(damage) {
		return damage
	}
	s, err := c.manifests.Read(ctx, id, 0)
	if err != nil || s.Block(e.ID) == nil {
		return err
	}
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return err
	}
	replace := manifest.Replace{Job: newJob(clock.Latest), Inputs: []ulid.ULID{e.ID}, Why: manifest.Merged, BegunAt: s.Version}
	o := block.WriteOptions{Tenant: id, ClusterID: c.opts.ClusterID, Level: int(e.Level), Lineage: replace.Inputs,
		Format: c.opts.Writes().Block, Rules: c.opts.Rules(id), Thinning: e.Thinning, Origin: originOf(e)}
	if o.Origin.Ancestors, err = c.ancestorsOf(ctx, id, replace.Inputs); err != nil {
		return err
	}
	var made []ulid.ULID
	next := func() (ulid.ULID, block.Output, error) {
		made = append(made, ulid.Make())
		return made[len(made)-1], backend.BlockOutput(ctx, c.store, id, made[len(made)-1]), nil
	}
	objects, err := r.withIndex(ctx, e)
	var outputs []*block.Meta
	if err == nil {
		if outputs, err = r.copyWhole(ctx, e, objects, next, o); isDamage(err) {
			if err = c.discard(ctx, id, made); err == nil {
				outputs, err = r.copyReadable(ctx, e, objects, next, o)
			}
		}
	}
	lost := e.Rows()
	for _, m := range outputs {
		replace.Outputs, lost = append(replace.Outputs, manifest.NewEntry(m, time.Unix(0, e.Committed))), lost-min(m.Rows, lost)
	}
	if err == nil && lost > 0 {
		err = r.note(ctx, fmt.Sprintf("Block %s was damaged. It was replaced with its readable traces, and %d of its %d spans were dropped.", e.ID, lost, e.Rows()))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("salvage block %s: %w", e.ID, err), c.discard(ctx, id, made))
	}
	if len(replace.Outputs) == 0 {
		replace.Why = manifest.Dropped
	}
	if _, err := c.manifests.Commit(ctx, id, replace); err != nil {
		return err // the outputs are leftovers of this round, or of the next sweep
	}
	c.log.Warn("a deletion has replaced a damaged block with its readable traces", "tenant", id, "block", e.ID, "dropped_spans", lost, "err", damage)
	return nil
}

// nextOutput creates a block.
type nextOutput = func() (ulid.ULID, block.Output, error)

// copyWhole copies a block whose data is intact. Unlike a normal merge, it does not compare sample traces with
// the input, because that needs the input's Bloom filters.
func (r *round) copyWhole(ctx context.Context, e *manifest.Entry, objects block.Objects, next nextOutput, o block.WriteOptions) ([]*block.Meta, error) {
	b, err := block.Open(ctx, objects, e.Meta(r.tenant), nil)
	if err != nil {
		return nil, err
	}
	m, err := block.Merge(ctx, []*block.Block{b}, next, block.MergeOptions{Tenant: o.Tenant, ClusterID: o.ClusterID, Level: o.Level, Lineage: o.Lineage,
		Format: o.Format, Rules: o.Rules, Thinning: o.Thinning, Origin: o.Origin, Scratch: r.c.opts.Scratch})
	if err != nil {
		return nil, err
	}
	for _, output := range m.Blocks {
		if b, err = r.c.open(r.tenant, output); err == nil {
			_, err = b.Verify(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return m.Blocks, nil
}

// copyReadable copies the traces of a block one by one, and skips those that cannot be read.
func (r *round) copyReadable(ctx context.Context, e *manifest.Entry, objects block.Objects, next nextOutput, o block.WriteOptions) (outputs []*block.Meta, err error) {
	err = r.eachReadable(ctx, e, objects, func(set *columns.Set) (err error) {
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
func (r *round) eachReadable(ctx context.Context, e *manifest.Entry, objects block.Objects, write func(*columns.Set) error) error {
	cache, _, err := readingMemory()
	if err != nil {
		return err
	}
	defer cache.Close()
	b, err := block.Open(ctx, objects, e.Meta(r.tenant), cache)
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
		if err != nil && !isDamage(err) {
			return err
		}
		for i, id := range ids {
			if otlp, _, err = p.Fragment(ctx, otlp[:0], id); err == nil {
				if set == nil {
					set = columns.New("salvage", window)
				}
				_, err = set.Append(otlp, arrival)
			}
			if err != nil && !isDamage(err) {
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

// withIndex returns the objects of a block. If the data is intact, their index is rebuilt from it, in case the
// stored one is what is damaged.
func (r *round) withIndex(ctx context.Context, e *manifest.Entry) (block.Objects, error) {
	objects := backend.BlockObjects(r.c.reads, r.tenant, e.ID)
	m, err := r.c.readMeta(ctx, r.tenant, e.ID)
	if isDamage(err) {
		m = e.Meta(r.tenant)
	} else if err != nil {
		return nil, err
	}
	index, err := block.RebuildIndex(ctx, objects, m)
	switch {
	case err == nil && uint64(len(index)) == e.IndexBytes:
		return rebuiltIndex{objects, index}, nil
	case err == nil, isDamage(err), errors.Is(err, block.ErrRemovedLost):
		return objects, nil
	}
	return nil, err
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
