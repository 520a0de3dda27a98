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

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
)

const (
	// After tenantTurn, Update begins no further block.
	tenantTurn = 30 * time.Second
	// blockTime limits the work on one block, and retryAfter is how long it waits after an error.
	blockTime, retryAfter = 10 * time.Minute, time.Hour
)

// Index keeps the summaries of one tenant. Update must be called with Env.Working held.
type Index struct {
	*job.Tenant
	listed time.Time
	stored map[ulid.ULID][]corrections.Name
	done   map[ulid.ULID]bool      // the blocks that have all their summaries under rules
	retry  map[ulid.ULID]time.Time // of the blocks that have failed
	rules  string
}

// New returns the Index of a tenant.
func New(t *job.Tenant) *Index {
	return &Index{Tenant: t}
}

// Update computes the missing summaries of this compactor's blocks, newest first and for a limited time. It deletes
// those of the blocks that are gone.
func (ix *Index) Update(ctx context.Context) error {
	if ix.Summarize == nil || ix.Config.CorrectionsInterval <= 0 {
		return nil
	}
	s, err := ix.Manifest(ctx)
	if err != nil {
		return err
	}
	ownsPiece := ix.OwnerOf("summaries")
	owns := func(b ulid.ULID) bool { return ownsPiece(int64(b[len(b)-1])) }
	now := ix.Now()
	// A block that may hold deleted data is about to be checked, and perhaps rewritten.
	due := slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool {
		return !corrections.SummariesDue(e, now) || job.IsUnchecked(s, e) || !owns(e.ID)
	})
	if ix.done == nil {
		if len(due) == 0 { // most tenants never have a large block, and must cost no memory
			return nil
		}
		ix.done, ix.retry = map[ulid.ULID]bool{}, map[ulid.ULID]time.Time{}
	}
	// Another compactor may have stored some since the last listing, and one of an earlier release deletes them.
	if len(due) > 0 && now.Sub(ix.listed) >= ix.Config.CorrectionsInterval {
		s, err = ix.list(ctx)
		if err != nil {
			return err
		}
	}
	if err := ix.forget(ctx, s, owns); err != nil {
		return err
	}
	rules := ix.Rules(ix.ID)
	if ix.rules != rules.ID()+rules.String() {
		ix.rules = rules.ID() + rules.String()
		clear(ix.done)
	}
	due = slices.DeleteFunc(due, func(e *manifest.Entry) bool { return ix.done[e.ID] || now.Before(ix.retry[e.ID]) })
	return ix.summarizeAll(derived.NewContext(ctx, rules), due)
}

// list sets stored. It returns a manifest that has the blocks of all that it has found, unless they are gone.
func (ix *Index) list(ctx context.Context) (*manifest.State, error) {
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
	if err == nil {
		ix.stored, ix.listed = stored, ix.Now()
		clear(ix.done)
	}
	return s, err
}

// forget drops the blocks that a manifest lacks, and deletes the summaries of this compactor's among them.
func (ix *Index) forget(ctx context.Context, s *manifest.State, owns func(ulid.ULID) bool) error {
	var gone []corrections.Name
	for b, names := range ix.stored {
		if s.Block(b) == nil && owns(b) {
			gone = append(gone, names...)
		}
	}
	if err := ix.delete(ctx, gone); err != nil {
		return err
	}
	maps.DeleteFunc(ix.stored, func(b ulid.ULID, _ []corrections.Name) bool { return s.Block(b) == nil })
	maps.DeleteFunc(ix.done, func(b ulid.ULID, _ bool) bool { return s.Block(b) == nil })
	maps.DeleteFunc(ix.retry, func(b ulid.ULID, _ time.Time) bool { return s.Block(b) == nil })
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
			ix.retry[e.ID] = ix.Now().Add(retryAfter)
			return fmt.Errorf("summarize block %s: %w", e.ID, err)
		}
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
