package summaries

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

var blockPace = pace{local: true, atOnce: 1, visitTime: 10 * time.Minute, turnTime: 30 * time.Second, maxErrors: 1, lastRetry: 7 * 24 * time.Hour}

// blockPlan is what a compactor knows of the local kinds.
type blockPlan struct {
	queue   queue
	catalog catalog
	listed  time.Time
	version uint64 // of the manifest in the last plan
	changed bool   // the manifest or the task has changed since listed

	task    blockTask
	done    map[ulid.ULID]bool        // the blocks that have all their summaries for task
	settled map[int64]*inventory.Hour // the hours that have no work for task, until their blocks change
}

// blockTask says which summaries a compactor must make.
type blockTask struct {
	rulesID, rules string
	own            pieces
	mayMigrate     bool
}

// has reports whether a block is to get summaries from this compactor.
func (t *blockTask) has(e *manifest.Entry) bool {
	return t.own.has(e.ID) && corrections.MaySummarize(e, t.mayMigrate)
}

func (k *Keeper) blockTask() *blockTask {
	rules := k.Rules(k.ID)
	return &blockTask{rulesID: rules.ID(), rules: rules.String(), own: *k.ownPieces(), mayMigrate: k.Writes().MayMigrate()}
}

// UpdateBlocks keeps the local kinds of this compactor's blocks, newest first. Env.Working must be held.
func (k *Keeper) UpdateBlocks(ctx context.Context) error {
	if k.Summarize == nil || k.ID.IsLogs() || k.Config.CorrectionsInterval <= 0 || !k.Owned() && !k.Shared() {
		k.blocks, k.sawSummaries = nil, false
		return nil
	}
	s, err := k.Manifest(ctx)
	if err != nil {
		return err
	}
	if k.blocks == nil {
		k.blocks = &blockPlan{done: map[ulid.ULID]bool{}, settled: map[int64]*inventory.Hour{}}
	}
	task := k.blockTask()
	if p := k.blocks; *task != p.task {
		p.task, p.changed = *task, true
		clear(p.done)
		clear(p.settled)
	}
	// The last blocks with summaries may have expired before this compactor has seen them.
	mayHaveOrphans := !k.sawSummaries && lastExpiry(s) > 0
	if len(k.blocks.catalog.stored) == 0 && !mayHaveOrphans && len(k.pending(s)) == 0 {
		k.blocks = nil
		return nil
	}
	return k.takeTurn(ctx, &k.blocks.queue, &blockPace, func(ctx context.Context) ([]group, error) { return k.planBlocks(ctx, s) })
}

func (k *Keeper) planBlocks(ctx context.Context, s *manifest.State) ([]group, error) {
	p := k.blocks
	// Another compactor may have stored some since the last listing, unless the tenant is idle.
	p.version, p.changed = s.Version, p.changed || s.Version != p.version
	if p.changed && k.Now().Sub(p.listed) >= k.Config.CorrectionsInterval {
		p.catalog.valid = false
		p.listed, p.changed = k.Now(), false
	}
	if !p.catalog.valid {
		clear(p.done)
		clear(p.settled)
	}
	s, err := k.refresh(ctx, &p.catalog, s, blockPace.local, p.task.own.has)
	if err != nil {
		return nil, err
	}
	k.sawSummaries = true
	due := k.pending(s)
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
func (k *Keeper) pending(s *manifest.State) (due []*manifest.Entry) {
	now, task := k.Now(), &k.blocks.task
	for _, h := range k.Inventory(s).Hours() {
		if h.Spans < corrections.MinRows || k.blocks.settled[h.Number] == h {
			continue
		}
		k.blocks.settled[h.Number] = h
		merging := sync.OnceValue(func() map[ulid.ULID]bool { return k.awaitingMerge(h) })
		for _, e := range h.Blocks {
			if !task.has(e) || k.blocks.done[e.ID] {
				continue
			}
			delete(k.blocks.settled, h.Number)
			// A block that may hold deleted data is about to be checked, and perhaps rewritten.
			if !corrections.SummariesDue(e, now) || job.IsUnchecked(s, e) {
				continue
			}
			if e.Level >= manifest.HourLevel || now.Sub(time.Unix(0, e.Committed)) > corrections.MergeAge || !merging()[e.ID] {
				due = append(due, e)
			}
		}
	}
	return due
}

// awaitingMerge predicts which blocks of an hour will be merged by its end. It reads nothing, so it takes the middle
// of a block's time range for the median.
func (k *Keeper) awaitingMerge(h *inventory.Hour) map[ulid.ULID]bool {
	limits := plan.Limits{
		Now:        time.Unix(0, (h.Number+1)*int64(time.Hour)).Add(plan.ArrivalGrace),
		BlockBytes: uint64(k.Config.BlockBytes),
		MedianStart: func(e *manifest.Entry) (time.Time, bool) {
			p := corrections.PartOf(e)
			return time.Unix(0, int64(p.MinStart/2+p.MaxStart/2)), true
		},
	}
	inputs := map[ulid.ULID]bool{}
	for _, merge := range plan.Blocks(plan.Below(h.Blocks, manifest.HourLevel), limits) {
		for _, e := range merge.Inputs {
			inputs[e.ID] = true
		}
	}
	return inputs
}
