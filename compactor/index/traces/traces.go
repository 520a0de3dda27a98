// Package traces keeps the trace index, which tells which blocks contain which traces. It is rebuilt as a whole, or
// kept in segments if the tenant has too many traces for that.
package traces

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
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

// Index keeps the trace index of one tenant. Update, Rebuild and DeleteSegments must be called with Env.Indexing held.
type Index struct {
	*job.Tenant
	whole wholeState

	mu        sync.Mutex
	segmented segmentsState
}

// New returns the Index of a tenant.
func New(t *job.Tenant) *Index { return &Index{Tenant: t} }

// Update does this compactor's part of bringing the index up to date, if that saves queries enough work.
func (ix *Index) Update(ctx context.Context) error {
	if !ix.Owned() {
		ix.whole = wholeState{} // another compactor writes the index now
		return ix.helpWithSegments(ctx)
	}
	s, err := ix.Manifest(ctx)
	if err != nil {
		return err
	}
	segmented, err := ix.advanceSegments(ctx, s)
	if segmented || err != nil {
		return err
	}
	return ix.indexTraces(ctx, s)
}

// Rebuild builds the whole index again after a deletion, or deletes it if it cannot be built.
func (ix *Index) Rebuild(ctx context.Context, s *manifest.State) error {
	n := wholeState{blocks: map[ulid.ULID]bool{}}
	if len(s.Blocks) > 0 {
		if err := ix.buildTraceIndex(ctx, s, &n); err != nil {
			return err
		}
	}
	if len(s.Blocks) == 0 || n.over {
		if err := traceindex.Delete(ctx, ix.Store, ix.ID); err != nil {
			return err
		}
	}
	ix.whole = n
	return nil
}

// wholeState is what the compactor knows of the index that is rebuilt as a whole.
type wholeState struct {
	blocks map[ulid.ULID]bool // the indexed blocks; nil if not known yet
	next   time.Time          // earliest time of the next rebuild
	over   bool               // there are too many traces to index, and that has been logged
	empty  bool               // the tenant has no blocks and no index
}

// indexTraces rebuilds a tenant's trace index if it lacks many blocks.
func (ix *Index) indexTraces(ctx context.Context, s *manifest.State) error {
	n := ix.whole
	if ix.Now().Before(n.next) {
		return nil
	}
	if n.blocks == nil {
		n.blocks = map[ulid.ULID]bool{}
		if t := traceindex.New(ix.Store, ix.Logger).Of(ctx, ix.ID); t != nil {
			for _, e := range s.Blocks {
				_, n.blocks[e.ID] = t.Part(e.ID, false)
			}
		}
	}
	due, traces := n.due(s)
	if len(s.Blocks) == 0 && !n.empty {
		if err := errors.Join(traceindex.Delete(ctx, ix.Store, ix.ID), ix.Store.Delete(ctx, duplicates.TableKey(ix.ID))); err != nil {
			return err
		}
	}
	n.empty = len(s.Blocks) == 0
	if due {
		if err := ix.buildTraceIndex(ctx, s, &n); err != nil {
			return err
		}
		n.next = ix.Now().Add(time.Duration(traces) * idBytes * time.Second / indexBytesPerSecond)
	}
	ix.whole = n
	return nil
}

// due reports whether the index lacks enough blocks to be rebuilt, and returns the total number of traces.
func (n *wholeState) due(s *manifest.State) (due bool, traces uint64) {
	blocks, fresh := 0, uint64(0)
	for _, e := range s.Blocks {
		traces += e.Traces()
		if !n.blocks[e.ID] && !e.RollupsOnly() {
			blocks, fresh = blocks+1, fresh+e.Traces()
		}
	}
	return len(s.Blocks) > maxUnindexedBlocks && (blocks > maxUnindexedBlocks || fresh > traces/minNewShare), traces
}

func (ix *Index) buildTraceIndex(ctx context.Context, s *manifest.State, n *wholeState) error {
	began := time.Now()
	var blocks []*block.Block
	for _, e := range s.Blocks {
		if int(e.MinReader) > block.FormatVersion() || e.RollupsOnly() {
			continue
		}
		b, err := ix.Open(e.Meta(ix.ID))
		if err != nil {
			return err
		}
		blocks = append(blocks, b)
	}
	made, err := traceindex.Build(ctx, ix.Store, ix.ID, blocks)
	if errors.Is(err, traceindex.ErrTooLarge) {
		if !n.over && !segments.Possible(s.Blocks) { // otherwise advanceSegments takes over
			ix.Logger.Warn("cannot build the trace index; searches check all blocks for the spans of traces that pause", "tenant", ix.ID, "err", err)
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
	ix.Metrics.IndexedTraces.Add(float64(made.Traces))
	ix.Logger.Debug("rebuilt the trace index", "tenant", ix.ID, "blocks", made.Blocks, "traces", made.Traces, "shared", made.Shared, "took", time.Since(began))
	return nil
}
