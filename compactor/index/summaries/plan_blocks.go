package summaries

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

var blockPace = pace{local: true, atOnce: 1, visitTime: 10 * time.Minute, turnTime: 30 * time.Second, maxErrors: 1, lastRetry: 7 * 24 * time.Hour}

// blockPlan is what a compactor knows of the local kinds.
type blockPlan struct {
	queue   queue
	catalog catalog
	listed  time.Time

	task    string                    // the rules, and the pieces that this compactor owns
	done    map[ulid.ULID]bool        // the blocks that have all their summaries for task
	settled map[int64]*inventory.Hour // the hours that have no work for task, until their blocks change
}

// UpdateBlocks keeps the local kinds of this compactor's blocks, newest first. Env.Working must be held.
func (k *Keeper) UpdateBlocks(ctx context.Context) error {
	if k.Summarize == nil || k.ID.IsLogs() || k.Config.CorrectionsInterval <= 0 || !k.Owned() && !k.Shared() {
		k.blocks = nil
		return nil
	}
	s, err := k.Manifest(ctx)
	if err != nil {
		return err
	}
	if k.blocks == nil {
		k.blocks = &blockPlan{done: map[ulid.ULID]bool{}, settled: map[int64]*inventory.Hour{}}
	}
	own := k.ownPieces()
	if len(k.blocks.catalog.stored) == 0 && len(k.pending(s, own)) == 0 {
		k.blocks = nil
		return nil
	}
	return k.takeTurn(ctx, &k.blocks.queue, &blockPace, func(ctx context.Context) ([]group, error) { return k.planBlocks(ctx, s, own) })
}

func (k *Keeper) planBlocks(ctx context.Context, s *manifest.State, own *pieces) ([]group, error) {
	p := k.blocks
	// Another compactor may have stored some since the last listing.
	if k.Now().Sub(p.listed) >= k.Config.CorrectionsInterval {
		p.catalog.valid = false
		p.listed = k.Now()
	}
	rules := k.Rules(k.ID)
	if task := fmt.Sprint(rules.ID(), rules.String(), own); task != p.task || !p.catalog.valid {
		p.task = task
		clear(p.done)
		clear(p.settled)
	}
	s, err := k.refresh(ctx, &p.catalog, s, blockPace.local, own.has)
	if err != nil {
		return nil, err
	}
	due := k.pending(s, own)
	slices.SortFunc(due, func(a, b *manifest.Entry) int { return cmp.Compare(a.Committed, b.Committed) })
	groups := make([]group, len(due))
	for i, e := range due {
		groups[i] = group{id: e.ID, blocks: []ulid.ULID{e.ID}, catalog: &p.catalog, done: func() { p.done[e.ID] = true }}
	}
	return groups, nil
}

// pieces is a set of blocks, by the last byte of their IDs.
type pieces [256]bool

func (p *pieces) has(b ulid.ULID) bool { return p[b[len(b)-1]] }

func (k *Keeper) ownPieces() *pieces {
	own := new(pieces)
	owns := k.OwnerOf("summaries")
	for n := range own {
		own[n] = owns(int64(n))
	}
	return own
}

// pending returns this compactor's blocks that are due and not done. An inventory.Filter cannot tell them from the
// others of their kind, so it skips the settled hours itself.
func (k *Keeper) pending(s *manifest.State, own *pieces) (due []*manifest.Entry) {
	now := k.Now()
	for _, h := range k.Inventory(s).Hours() {
		if h.Spans < corrections.MinRows || k.blocks.settled[h.Number] == h {
			continue
		}
		k.blocks.settled[h.Number] = h
		for _, e := range h.Blocks {
			if e.Normal.Rows < corrections.MinRows || !own.has(e.ID) || k.blocks.done[e.ID] {
				continue
			}
			delete(k.blocks.settled, h.Number)
			// A block that may hold deleted data is about to be checked, and perhaps rewritten.
			if corrections.SummariesDue(e, now) && !job.IsUnchecked(s, e) {
				due = append(due, e)
			}
		}
	}
	return due
}
