package purge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// erase is the step Erasing. No place waits for another, so that one which is stuck delays only the receipt.
func (r *round) erase(ctx context.Context) (waitingFor []string) {
	pg, records := r.pg, r.records()
	waitingFor = pg.Purge.Ask(ctx, deletion.Erasing, r.pg.ID, records)
	failpoint.Reach("purge-processes")
	blocks, err := r.eraseBlocks(ctx)
	waitingFor = append(waitingFor, blocks...)
	failpoint.Reach("purge-blocks")
	// The ingesters come first, because they may add to the quarantine.
	for _, err := range []error{err, r.eraseIndexPages(ctx), r.eraseSummaries(ctx), r.eraseQuarantine(ctx)} {
		if err != nil {
			waitingFor = append(waitingFor, err.Error())
		}
	}
	return append(waitingFor, pg.Purge.Places.Purge(ctx, r.pg.ID, records)...)
}

func (r *round) eraseIndexPages(ctx context.Context) error {
	if l := &r.leftovers; len(l.indexPages) > 0 {
		if err := r.pg.Store.Delete(ctx, l.indexPages...); err != nil {
			return err
		}
		l.indexPages = nil
	}
	return nil
}

// eraseSummaries prunes the stored summaries after the grace period, which has let a compactor that was storing one
// finish. If purgeSegments has pruned them, the edge deltas of live blocks have been built since, and must stay.
func (r *round) eraseSummaries(ctx context.Context) (err error) {
	switch {
	case r.leftovers.summariesErased:
	case r.leftovers.summariesPruned:
		err = r.pg.Summaries.Prune(ctx, summaries.Change{Loss: summaries.Expired})
	default:
		err = r.pruneSummaries(ctx)
	}
	r.leftovers.summariesErased = err == nil
	return err
}

// eraseBlocks deletes the objects of the blocks that were not live when the rewriting ended.
func (r *round) eraseBlocks(ctx context.Context) (waitingFor []string, err error) {
	pg, left := r.pg, r.leftovers.blocks
	s, err := pg.Manifests.Read(ctx, pg.ID, 0)
	if err != nil {
		return nil, err
	}
	for b := range left {
		if !isListed(s, b) && !s.IsAborted(b) {
			// The lock keeps this from aborting the outputs of the compactor's own merge.
			err = pg.Checker.rewriter.Writing.Try(ctx, func() error {
				_, err := pg.Sweeper.SweepBlocks(ctx, func(f *sweep.Folder) bool { return left[f.Block] })
				return err
			})
			if err == nil {
				s, err = pg.Manifests.Read(ctx, pg.ID, 0)
			}
			if err != nil {
				return nil, err
			}
			break
		}
	}
	var removed []manifest.Removed
	var due []ulid.ULID
	pins := map[string]bool{}
	for i := range s.Removed {
		switch gone := &s.Removed[i]; {
		case !left[gone.ID]:
		case gone.Version > r.version: // it was added after the listing, so it can only hold late spans
			delete(left, gone.ID)
		case s.IsPinned(gone):
			for _, p := range s.Pins {
				pins[p.Name] = pins[p.Name] || p.Version < gone.Version
			}
		default:
			removed, due = append(removed, *gone), append(due, gone.ID)
		}
	}
	for _, p := range s.Pins {
		if pins[p.Name] {
			waitingFor = append(waitingFor, fmt.Sprintf("the pin %q keeps blocks with the data: release it", p.Name))
		}
	}
	for b := range left {
		switch {
		case s.Block(b) != nil:
			delete(left, b)
		case !s.WasRemoved(b) && !s.IsAborted(b):
			keys, err := pg.ObjectsOf(ctx, b)
			if err != nil {
				return waitingFor, err
			}
			if len(keys) == 0 {
				delete(left, b) // its writer has discarded it
			} else {
				waitingFor = append(waitingFor, fmt.Sprintf("block %s is in no manifest and may hold the data: add it with clew inspect manifest --rebuild, or delete its objects", b))
			}
		}
	}
	due = append(due, abortedWith(s, left)...)
	slices.Sort(waitingFor)
	// A second deletion by listing finds objects that the manifest does not name.
	if err = pg.Sweeper.DeleteRemoved(ctx, removed); err == nil {
		err = pg.DeleteObjects(ctx, due)
	}
	if err != nil {
		return waitingFor, err
	}
	for _, b := range due {
		delete(left, b)
	}
	if len(waitingFor) == 0 {
		oldest := slices.MinFunc(r.deletions, func(a, b *trackedDeletion) int { return a.record.Created.Compare(b.record.Created) })
		pg.Sweeper.DropUploads(ctx, max(pg.Now().Sub(oldest.record.Created), time.Second))
		if r.any((*deletion.Record).DeletesTenant) {
			pg.Sweeper.BackUpTimes(ctx, s, nil) // only live blocks have objects now
		}
	}
	return waitingFor, nil
}

// abortedWith returns the aborted ones among some blocks, and all that were aborted together with them. Those may be
// later outputs of the same job, which a rebuild of the manifest would take as evidence that the others exist.
func abortedWith(s *manifest.State, blocks map[ulid.ULID]bool) (out []ulid.ULID) {
	sweeps := map[ulid.ULID]bool{}
	for _, a := range s.Aborted {
		sweeps[a.Job] = sweeps[a.Job] || blocks[a.ID]
	}
	for _, a := range s.Aborted {
		if sweeps[a.Job] {
			out = append(out, a.ID)
		}
	}
	return out
}
