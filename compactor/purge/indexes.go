package purge

import (
	"context"
	"errors"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// leftovers are the objects that may hold the data once the blocks are rewritten.
type leftovers struct {
	// blocks have objects, but are not live. Queries or their writers get the grace period to finish.
	blocks map[ulid.ULID]bool
	// indexPages are objects of the trace index of earlier blocks.
	indexPages []string

	indexBuilt, compared             bool
	summariesPruned, summariesErased bool
	cleanQuarantine                  map[string]bool // keys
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
	} else {
		l.compared = true
	}
	r.leftovers = l
	return err
}

// rebuildIndexes is the step Indexing. It brings the existing indexes up to date instead of deleting them, so
// that queries read no more afterwards than before. Only the stored summaries are left to their next visit.
func (r *round) rebuildIndexes(ctx context.Context) error {
	pg, l := r.pg, &r.leftovers
	s, err := pg.Manifests.Read(ctx, pg.ID, job.PurgeInterval)
	if err == nil && !l.indexBuilt && len(l.indexPages) > 0 {
		err = pg.Indexing.Try(ctx, func() error { return pg.Traces.Rebuild(ctx, s) })
		l.indexBuilt = err == nil
	}
	if err != nil || l.compared {
		return err
	}
	return pg.Working.Try(ctx, func() error {
		err := pg.Duplicates.Refresh(ctx, s)
		l.compared = err == nil
		return err
	})
}

// pruneSummaries deletes the stored summaries that may hold the data, once in a round. It does so even if nothing was
// rewritten, because retention may have removed the spans before. The data must have been hidden for a grace period,
// so that the writes which began before that have arrived.
func (r *round) pruneSummaries(ctx context.Context) error {
	if r.leftovers.summariesPruned {
		return nil
	}
	pg := r.pg
	x, err := segments.Read(ctx, pg.Store, pg.ID, pg.Traces.Segments())
	unusable := errors.Is(err, segments.ErrUnusable)
	if err != nil && !unusable {
		return err
	}
	change := summaries.Change{Loss: summaries.Deleted, Segmented: x != nil || unusable}
	switch {
	case r.any(func(d *deletion.Record) bool { return d.Attribute != "" }):
		change.Loss = summaries.Redacted
	case r.any(func(d *deletion.Record) bool { return d.Kind != deletion.ByIDs }):
		change.Loss = summaries.Matched
	}
	err = pg.Summaries.Prune(ctx, change)
	r.leftovers.summariesPruned = err == nil
	return err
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
		// Record.Hidden is by the clock of another process, so the time of the rewriting limits the wait.
		recent := pg.Now().Add(-r.grace())
		if r.rewritten.After(recent) && r.any(func(d *deletion.Record) bool { return d.Hidden.After(recent) }) {
			return []string{"the grace period of the compactors that were storing edge deltas"}, nil
		}
		if err := r.pruneSummaries(ctx); err != nil {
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
