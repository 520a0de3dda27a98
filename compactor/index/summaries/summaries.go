// Package summaries keeps the summaries of large blocks, so that queries need not read their spans. A summary
// depends only on its block and on the tenant's rules. So each is computed once, and nothing records which are
// done: the name of each object proves that it is current.
package summaries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
)

const (
	// After tenantTurn, Update begins no further block.
	tenantTurn = 30 * time.Second
	// blockTime limits the work on one block.
	blockTime = 10 * time.Minute
	// After an error a block waits for firstRetry, and after each further one twice as long, up to lastRetry.
	firstRetry, lastRetry = time.Hour, 7 * 24 * time.Hour
)

// Index keeps the summaries of one tenant. Update must be called with Env.Working held.
type Index struct {
	*job.Tenant
	*progress // nil between the updates of a tenant without a large block, which must cost no memory
}

// progress is what a compactor knows of a tenant's summaries.
type progress struct {
	blocks []*manifest.Entry // of the last update
	listed time.Time
	stored map[ulid.ULID][]corrections.Name
	failed map[ulid.ULID]failure

	task    string                    // the rules, and the pieces that this compactor owns
	done    map[ulid.ULID]bool        // the blocks that have all their summaries for task
	settled map[int64]*inventory.Hour // the hours that have no work for task, until their blocks change
}

type failure struct {
	retry  time.Time
	pauses wait.Backoff
}

// New returns the Index of a tenant.
func New(t *job.Tenant) *Index {
	return &Index{Tenant: t}
}

// Update computes the missing summaries of this compactor's blocks, newest first and for a limited time. It deletes
// those of the blocks that are gone.
func (ix *Index) Update(ctx context.Context) error {
	if ix.Summarize == nil || ix.Config.CorrectionsInterval <= 0 || !ix.Owned() && !ix.Shared() {
		ix.progress = nil
		return nil
	}
	s, err := ix.Manifest(ctx)
	if err != nil {
		return err
	}
	if ix.progress == nil {
		ix.progress = &progress{blocks: s.Blocks, failed: map[ulid.ULID]failure{}, done: map[ulid.ULID]bool{}, settled: map[int64]*inventory.Hour{}}
	}
	own := ix.ownPieces()
	if len(ix.stored) == 0 && len(ix.pending(s, own)) == 0 {
		ix.progress = nil
		return nil
	}
	// Another compactor may have stored some since the last listing, and one of an earlier release deletes them.
	if ix.Now().Sub(ix.listed) >= ix.Config.CorrectionsInterval {
		s, err = ix.list(ctx, own)
		if err != nil {
			return err
		}
	}
	changed, _ := manifest.Diff(ix.blocks, s.Blocks)
	if err := ix.forget(ctx, s, job.IDsOf(changed), own); err != nil {
		return err
	}
	ix.blocks = s.Blocks
	rules := ix.Rules(ix.ID)
	task := fmt.Sprint(rules.ID(), rules.String(), own)
	if ix.task != task {
		ix.task = task
		ix.startOver()
	}
	due := slices.DeleteFunc(ix.pending(s, own), func(e *manifest.Entry) bool { return ix.Now().Before(ix.failed[e.ID].retry) })
	return ix.summarizeAll(derived.NewContext(ctx, rules), due)
}

// pieces is a set of blocks, by the last byte of their IDs.
type pieces [256]bool

func (p *pieces) has(b ulid.ULID) bool { return p[b[len(b)-1]] }

func (ix *Index) ownPieces() *pieces {
	own, owns := new(pieces), ix.OwnerOf("summaries")
	for n := range own {
		own[n] = owns(int64(n))
	}
	return own
}

func (p *progress) startOver() {
	clear(p.done)
	clear(p.settled)
}

// pending returns this compactor's blocks that are due and not done. An inventory.Filter cannot tell them from the
// others of their kind, so it skips the settled hours itself.
func (ix *Index) pending(s *manifest.State, own *pieces) (due []*manifest.Entry) {
	now := ix.Now()
	for _, h := range ix.Inventory(s).Hours() {
		if h.Spans < corrections.MinRows || ix.settled[h.Number] == h {
			continue
		}
		ix.settled[h.Number] = h
		for _, e := range h.Blocks {
			if e.Normal.Rows < corrections.MinRows || !own.has(e.ID) || ix.done[e.ID] {
				continue
			}
			delete(ix.settled, h.Number)
			// A block that may hold deleted data is about to be checked, and perhaps rewritten.
			if corrections.SummariesDue(e, now) && !job.IsUnchecked(s, e) {
				due = append(due, e)
			}
		}
	}
	return due
}

// list sets stored. It returns a manifest that has the blocks of all that it has found, unless they are gone.
func (ix *Index) list(ctx context.Context, own *pieces) (*manifest.State, error) {
	stored := map[ulid.ULID][]corrections.Name{}
	err := corrections.Each(ctx, ix.Store, ix.ID, func(n corrections.Name, _ bool) {
		if n.Kind.IsSummary() {
			stored[n.Block] = append(stored[n.Block], n)
		}
	})
	if err != nil {
		return nil, err
	}
	s, err := ix.Manifests.Read(ctx, ix.ID, 0)
	if err != nil {
		return nil, err
	}
	ix.stored = stored
	ix.startOver()
	err = ix.forget(ctx, s, slices.Collect(maps.Keys(stored)), own)
	if err == nil {
		ix.listed = ix.Now()
	}
	return s, err
}

// forget drops those of some blocks that a manifest lacks, and deletes the summaries of this compactor's among them.
func (ix *Index) forget(ctx context.Context, s *manifest.State, blocks []ulid.ULID, own *pieces) error {
	gone := slices.DeleteFunc(blocks, func(b ulid.ULID) bool { return s.Block(b) != nil })
	var names []corrections.Name
	for _, b := range gone {
		if own.has(b) {
			names = append(names, ix.stored[b]...)
		}
	}
	if err := ix.delete(ctx, names); err != nil {
		return err
	}
	for _, b := range gone {
		delete(ix.stored, b)
		delete(ix.done, b)
		delete(ix.failed, b)
	}
	return nil
}

func (ix *Index) delete(ctx context.Context, names []corrections.Name) error {
	if len(names) == 0 {
		return nil
	}
	keys := make([]string, len(names))
	for i, n := range names {
		keys[i] = n.Key(ix.ID)
	}
	return ix.Store.Delete(ctx, keys...)
}

// summarizeAll works until the tenant's turn is over, or until a block fails.
func (ix *Index) summarizeAll(ctx context.Context, due []*manifest.Entry) error {
	if len(due) == 0 {
		return nil
	}
	cache, budget, err := job.ReadingMemory()
	if err != nil {
		return err
	}
	defer cache.Close()
	blocks, began := ix.Blocklist(cache), ix.Now()
	slices.SortFunc(due, func(a, b *manifest.Entry) int { return cmp.Compare(b.Committed, a.Committed) })
	for _, e := range due {
		if ix.Now().Sub(began) >= tenantTurn {
			break
		}
		notes := &blockNotes{ix: ix, block: e.ID}
		limited, cancel := context.WithTimeout(ctx, blockTime)
		err := ix.Summarize(limited, blocks, budget, ix.ID, notes)
		cancel()
		if err == nil {
			err = notes.finish(ctx)
		}
		if err != nil && !errors.Is(err, errBlockGone) {
			f := cmp.Or(ix.failed[e.ID], failure{pauses: wait.Backoff{First: firstRetry, Max: lastRetry}})
			f.retry = ix.Now().Add(f.pauses.Next())
			ix.failed[e.ID] = f
			return fmt.Errorf("summarize block %s: %w", e.ID, err)
		}
		delete(ix.failed, e.ID)
	}
	return nil
}

var errBlockGone = errors.New("the block has been replaced")

// blockNotes implements corrections.Sink for one block.
type blockNotes struct {
	ix      *Index
	block   ulid.ULID
	current []corrections.Name
}

func (b *blockNotes) Blocks() []ulid.ULID { return []ulid.ULID{b.block} }

func (b *blockNotes) Wants(_ *manifest.Entry, n corrections.Name) bool {
	b.current = append(b.current, n)
	return !slices.Contains(b.ix.stored[b.block], n)
}

// Put stores nothing for a block that is gone. A purge may have erased its summaries already.
func (b *blockNotes) Put(ctx context.Context, n corrections.Name, summary []byte) error {
	ix := b.ix
	s, err := ix.Manifests.Read(ctx, ix.ID, job.PurgeInterval)
	if err != nil {
		return err
	}
	if s.Block(b.block) == nil {
		return errBlockGone
	}
	if err := corrections.Put(ctx, ix.Store, ix.ID, n, summary); err != nil {
		ix.listed = time.Time{} // the write may have succeeded
		return err
	}
	ix.stored[b.block] = append(ix.stored[b.block], n)
	return nil
}

// finish deletes the block's outdated summaries. A block without any current ones was skipped for a new tombstone.
func (b *blockNotes) finish(ctx context.Context) error {
	if len(b.current) == 0 {
		return nil
	}
	outdated := slices.DeleteFunc(slices.Clone(b.ix.stored[b.block]), func(n corrections.Name) bool { return slices.Contains(b.current, n) })
	if err := b.ix.delete(ctx, outdated); err != nil {
		return err
	}
	b.ix.stored[b.block], b.ix.done[b.block] = b.current, true
	return nil
}
