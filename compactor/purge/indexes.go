package purge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/deltas"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// correctPatience is how long a round retries edge deltas that it cannot compute. The old ones count the deleted
// spans, so they cannot stay for ever.
const correctPatience = 10 * time.Minute

// leftovers are the objects that may hold the data once the blocks are rewritten.
type leftovers struct {
	// blocks have objects, but are not live. Queries or their writers get the grace period to finish.
	blocks map[ulid.ULID]bool
	// indexPages are objects of the trace index, and corrections are edge deltas, both of earlier blocks.
	indexPages  []string
	corrections map[corrections.Name]bool

	indexBuilt, compared bool
	summariesErased      bool
	corrected            *deltas.Recomputation
	failingSince         time.Time       // when computing the edge deltas first failed
	cleanQuarantine      map[string]bool // keys
}

// findLeftovers lists the leftovers at the time when no block of a manifest holds the data any more.
func (r *round) findLeftovers(ctx context.Context, s *manifest.State) error {
	l := leftovers{blocks: map[ulid.ULID]bool{}, cleanQuarantine: map[string]bool{}}
	folders, err := r.pg.Sweeper.Folders(ctx)
	if err != nil {
		return err
	}
	for _, f := range folders {
		if s.Block(f.Block) == nil {
			l.blocks[f.Block] = true
		}
	}
	// The indexes are expensive to build, and unaffected if no block has changed.
	if r.any(func(record *deletion.Record) bool {
		return record.Purge.Blocks > record.Purge.Erased || record.DeletesTenant()
	}) {
		err = r.pg.Store.List(ctx, traceindex.Prefix(r.pg.ID), func(o backend.Object) error {
			if _, immutable := ulid.ParseStrict(strings.TrimPrefix(o.Key, traceindex.Prefix(r.pg.ID))); immutable == nil {
				l.indexPages = append(l.indexPages, o.Key)
			}
			return nil
		})
		if err == nil {
			l.corrections, err = corrections.List(ctx, r.pg.Store, r.pg.ID)
		}
	} else {
		l.compared = true
	}
	r.leftovers = l
	return err
}

// rebuildIndexes is the step Indexing. It brings the existing indexes up to date instead of deleting them, so
// that queries read no more afterwards than before.
func (r *round) rebuildIndexes(ctx context.Context) (done bool, err error) {
	pg, l := r.pg, &r.leftovers
	s, err := pg.Manifests.Read(ctx, pg.ID, job.PurgeInterval)
	if err == nil && !l.indexBuilt && len(l.indexPages) > 0 {
		err = pg.Indexing.Try(ctx, func() error { return pg.Traces.Rebuild(ctx, s) })
		l.indexBuilt = err == nil
	}
	if err != nil || l.compared && len(l.corrections) == 0 {
		return err == nil, err
	}
	err = pg.Working.Try(ctx, func() error {
		if !l.compared {
			if err := pg.Duplicates.Refresh(ctx, s); err != nil {
				return err
			}
			l.compared = true
		}
		done, err = r.updateCorrections(ctx, s)
		return err
	})
	return done, err
}

// updateCorrections computes the edge deltas for a limited time. A complete run deletes the outdated ones. If
// no run can complete, all earlier deltas are deleted.
func (r *round) updateCorrections(ctx context.Context, s *manifest.State) (done bool, err error) {
	l := &r.leftovers
	if len(l.corrections) == 0 {
		return true, nil
	}
	if l.corrected == nil {
		if l.corrected, err = r.pg.Deltas.Recompute(ctx); err != nil {
			return false, err
		}
	}
	more, err := l.corrected.Continue(ctx, s)
	if err != nil {
		err = r.giveUpCorrections(ctx, err)
	}
	if more || err != nil {
		return false, err
	}
	err = l.corrected.Finish(ctx, l.corrections)
	return err == nil, err
}

// giveUpCorrections returns the error of computing the edge deltas, until they have failed for correctPatience.
// Then it reports in the log and the receipts that the old ones go without a replacement.
func (r *round) giveUpCorrections(ctx context.Context, cause error) error {
	l := &r.leftovers
	if l.failingSince.IsZero() {
		l.failingSince = r.pg.Now()
	}
	if ctx.Err() != nil || r.pg.Now().Sub(l.failingSince) < correctPatience {
		return fmt.Errorf("compute the edge deltas again: %w", cause)
	}
	r.pg.Logger.Warn("cannot compute the edge deltas after a deletion, so the old ones are deleted without a replacement", "tenant", r.pg.ID, "err", cause)
	return r.note(ctx, "The edge deltas could not be computed again, and were deleted. The service graph is slower until the compactor has new ones.")
}

// purgeSegments is the part of the step Indexing for a tenant with a segmented index. The hashes of the deleted
// traces must leave it and the duplicate index of each hour, and their counts must leave the edge deltas.
func (r *round) purgeSegments(ctx context.Context) (waitingFor []string, err error) {
	pg := r.pg
	if r.segmentsPurged || !r.any(func(d *deletion.Record) bool { return d.Purge.Blocks > d.Purge.Erased || d.DeletesTenant() }) {
		return nil, nil
	}
	s, err := pg.Manifests.Read(ctx, pg.ID, job.PurgeInterval)
	if err != nil {
		return nil, err
	}
	x, err := segments.Read(ctx, pg.Store, pg.ID, pg.Traces.Segments())
	if x != nil { // before the index, whose purge has the compactors compute them again
		if err := r.purgeDeltas(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case errors.Is(err, segments.ErrUnusable), x != nil && !segments.Possible(s.Blocks):
		err = pg.Indexing.Try(ctx, func() error { return pg.Traces.DeleteSegments(ctx) })
	case x == nil:
	case x.HasPurged(r.version):
		err = duplicates.PruneHours(ctx, pg.Store, pg.ID, s.Blocks)
	default:
		pg.Traces.RequestPurge(r.version)
		return []string{"the compactors, which rewrite the trace index"}, nil
	}
	r.segmentsPurged = err == nil
	return nil, err
}

// purgeDeltas deletes the edge deltas that may contain deleted data. The compactors compute them again when the
// trace index has been purged.
//
// Every block with a fragment of a deleted trace was rewritten, so summaries and the deltas of split traces and of
// duplicates go with their blocks. But a span link may lead to a deleted trace from any block, and a redacted
// attribute may be in only one fragment.
func (r *round) purgeDeltas(ctx context.Context) error {
	if len(r.leftovers.corrections) == 0 {
		return nil
	}
	redacts := r.any(func(d *deletion.Record) bool { return d.Attribute != "" })
	err := r.pg.Deltas.Delete(ctx, func(n corrections.Name) bool {
		return !n.Kind.IsSummary() && n.Kind != corrections.Duplicates && (n.Kind != corrections.Split || redacts)
	})
	if err == nil {
		r.leftovers.corrections = nil
	}
	return err
}
