package compactor

import (
	"context"
	"errors"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// The index is rebuilt when it lacks more than maxUnindexedBlocks blocks, because queries have to
	// check each of them. It is rebuilt sooner if the missing blocks hold more than 1/minNewShare of all
	// traces.
	maxUnindexedBlocks, minNewShare = 8, 16
	// indexBytesPerSecond limits the average rate at which trace IDs are read for rebuilds.
	indexBytesPerSecond = 1 << 20
	idBytes             = 16
)

// traceIndexState is the compactor's view of a tenant's trace index.
type traceIndexState struct {
	blocks map[ulid.ULID]bool // the indexed blocks; nil if not known yet
	next   time.Time          // earliest time of the next rebuild
	over   bool               // there are too many traces to index, and that has been logged
	empty  bool               // the tenant has no blocks and no index
}

// indexAllTraces rebuilds the trace indexes of the tenants that this compactor owns, if that saves queries
// enough work.
func (c *Compactor) indexAllTraces(ctx context.Context) error {
	return eachTenant(ctx, c.dueTenants(&c.turns.index), func(id tenant.ID) error {
		if !c.owns(id) {
			c.mu.Lock()
			c.state(id).traceIndex = traceIndexState{} // another compactor writes the index now
			c.mu.Unlock()
			return c.helpWithSegments(ctx, id)
		}
		s, err := c.readManifest(ctx, id)
		if err != nil {
			return err
		}
		if segmented, err := c.advanceSegments(ctx, id, s); segmented || err != nil {
			return err
		}
		return c.indexTraces(ctx, id, s)
	})
}

// indexTraces rebuilds a tenant's trace index if it lacks many blocks.
func (c *Compactor) indexTraces(ctx context.Context, id tenant.ID, s *manifest.State) error {
	c.mu.Lock()
	n := c.state(id).traceIndex
	c.mu.Unlock()
	if c.now().Before(n.next) {
		return nil
	}
	if n.blocks == nil {
		n.blocks = map[ulid.ULID]bool{}
		if t := traceindex.New(c.store, c.log).Of(ctx, id); t != nil {
			for _, e := range s.Blocks {
				_, n.blocks[e.ID] = t.Part(e.ID, false)
			}
		}
	}
	due, traces := n.due(s)
	if len(s.Blocks) == 0 && !n.empty {
		if err := errors.Join(traceindex.Delete(ctx, c.store, id), c.store.Delete(ctx, duplicates.TableKey(id))); err != nil {
			return err
		}
	}
	if n.empty = len(s.Blocks) == 0; due {
		if err := c.buildTraceIndex(ctx, id, s, &n); err != nil {
			return err
		}
		n.next = c.now().Add(time.Duration(traces) * idBytes * time.Second / indexBytesPerSecond)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state(id).traceIndex = n
	return nil
}

// due reports whether the index lacks enough blocks to be rebuilt, and returns the total number of traces.
func (n *traceIndexState) due(s *manifest.State) (due bool, traces uint64) {
	blocks, fresh := 0, uint64(0)
	for _, e := range s.Blocks {
		traces += e.Traces()
		if !n.blocks[e.ID] && !e.RollupsOnly() {
			blocks, fresh = blocks+1, fresh+e.Traces()
		}
	}
	return len(s.Blocks) > maxUnindexedBlocks && (blocks > maxUnindexedBlocks || fresh > traces/minNewShare), traces
}

func (c *Compactor) buildTraceIndex(ctx context.Context, id tenant.ID, s *manifest.State, n *traceIndexState) error {
	began := time.Now()
	var blocks []*block.Block
	for _, e := range s.Blocks {
		if int(e.MinReader) > block.FormatVersion() || e.RollupsOnly() {
			continue
		}
		b, err := c.open(id, e.Meta(id))
		if err != nil {
			return err
		}
		blocks = append(blocks, b)
	}
	made, err := traceindex.Build(ctx, c.store, id, blocks)
	if errors.Is(err, traceindex.ErrTooLarge) {
		if !n.over && (!segments.Possible(s.Blocks) || !c.allShare()) { // otherwise advanceSegments takes over
			c.log.Warn("cannot build the trace index; searches check all blocks for the spans of traces that pause", "tenant", id, "err", err)
		}
		n.over = true
		return nil
	}
	if err != nil {
		return err
	}
	n.over = false
	for _, e := range s.Blocks { // include unreadable blocks, so that they do not trigger another rebuild
		n.blocks[e.ID] = true
	}
	for b := range n.blocks {
		if s.Block(b) == nil {
			delete(n.blocks, b)
		}
	}
	c.m.indexedTraces.Add(float64(made.Traces))
	c.log.Debug("rebuilt the trace index", "tenant", id, "blocks", made.Blocks, "traces", made.Traces, "shared", made.Shared, "took", time.Since(began))
	return nil
}
