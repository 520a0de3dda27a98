package deleter

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

const (
	everyTrace = "{}"
	// recentTime limits the time for listing the traces of a tenant's blocks, so that a deletion of any size
	// takes effect within seconds.
	recentTime = 3 * time.Second
	// recentTimeout keeps an ingester or an archive that hangs from delaying the deletion of the blocks for long.
	recentTimeout = 30 * time.Second
	// dropAttempts is how often the blocks are listed again because a merge has replaced some of them.
	dropAttempts = 5
)

// matchAll handles a request for all traces of the tenant.
//
// The blocks of a deleted tenant leave the manifest whole, so their traces need not be listed. The tombstone
// names the traces in the ingesters, which are about to become blocks. It also names those of the newest
// blocks, which may still get late spans.
func (j *job) matchAll(ctx context.Context) error {
	s, err := j.o.Manifests.Read(ctx, j.tenant, 0)
	if err != nil {
		return err
	}
	if s.Tombstone(j.id) != nil {
		if err := j.deleteDocuments(ctx); err != nil {
			return err
		}
		before := storage.TimeRange{End: uint64(j.record.Created.UnixNano())}
		if !j.record.Match.Complete { // an ingester was missing; its later spans must stay
			err = j.matchQuery(ctx, everyTrace, 0, before.End)
		}
		return j.commitAfter(ctx, cmp.Or(err, j.listRecentRecords(ctx, before)))
	}
	searchErr := j.listRecent(ctx, s)
	searchErr = cmp.Or(searchErr, j.listRecentRecords(ctx, storage.TimeRange{}))
	switch {
	case j.record.DryRun || searchErr != nil && !errors.As(searchErr, new(incomplete)):
		return j.commitAfter(ctx, searchErr)
	case !j.record.DeletesTenant(): // a redaction selects spans by their time, so it need not wait for an ingester
		if err := j.update(ctx, func(r *deletion.Record) { r.Match.Complete = true }); err != nil {
			return err
		}
		return j.commitAfter(ctx, nil)
	}
	for attempt := 1; ; attempt++ {
		if err := j.dropBlocks(ctx); err == nil {
			if err := j.deleteDocuments(ctx); err != nil {
				return err
			}
			return searchErr
		} else if !errors.Is(err, manifest.ErrRefused) || attempt == dropAttempts {
			return err
		}
	}
}

// deleteDocuments calls Options.DeleteDocuments until it has succeeded once, so that later documents stay.
func (j *job) deleteDocuments(ctx context.Context) error {
	if j.o.DeleteDocuments == nil || !j.record.DeletesTenant() || j.record.Match.DocumentsDeleted {
		return nil
	}
	if err := j.o.DeleteDocuments(ctx, j.record); err != nil {
		return err
	}
	return j.update(ctx, func(r *deletion.Record) { r.Match.DocumentsDeleted = true })
}

// listRecent finds the traces of the ingesters and of the newest blocks, and counts the tenant's data. s is
// a recent manifest.
func (j *job) listRecent(ctx context.Context, s *manifest.State) error {
	query, err := parse(everyTrace)
	if err != nil {
		return err
	}
	m, err := j.resume(ctx)
	if err != nil {
		return err
	}
	listing, cancel := context.WithTimeout(ctx, recentTimeout)
	defer cancel()
	round, err := j.round(listing, query, &search.Enumeration{For: recentTime, MaxTraces: j.recentTraces, LiveAnyway: true, Found: m.add})
	if err != nil {
		return err
	}
	var missing incomplete
	if round.MissingLive { // an unreadable block is deleted like the others
		missing = withMissing(missing, round)
	}
	counting, cancel := context.WithTimeout(ctx, recentTime)
	defer cancel()
	// Other places delete by Tombstone.StoredBefore, so an error only lowers the count.
	others, _ := j.others(counting, everyTrace, 0, 0)
	if err := m.add(ctx, others); err != nil {
		return err
	}
	err = m.checkpoint(ctx, func(match *deletion.Match) {
		setProgress(match, round)
		match.Complete, match.Estimated = len(missing) == 0, !round.Last || len(round.Failed) > 0
		match.Blocks, match.Spans, match.Bytes = len(s.Blocks), uint64(round.Spans), 0
		inBlocks := 0
		for _, e := range s.Blocks {
			inBlocks, match.Bytes = inBlocks+int(e.Traces()), match.Bytes+e.Bytes()
		}
		if match.Estimated {
			match.Traces = max(match.Traces, inBlocks)
		}
	})
	if err == nil && len(missing) > 0 {
		return missing
	}
	return err
}

// dropBlocks adds the tombstone, and removes all blocks from the manifest in the same update. It reads the
// manifest after the ingesters were searched, so any later block has only traces that the tombstone names,
// or spans that arrived after the search.
func (j *job) dropBlocks(ctx context.Context) error {
	s, err := j.o.Manifests.Read(ctx, j.tenant, 0)
	if err != nil {
		return err
	}
	now, err := deletion.Modified(ctx, j.o.Store, j.record)
	if err != nil {
		return err
	}
	add := j.tombstone()
	// An earlier deletion may have the time of a clock that was ahead. What was archived since must go too.
	add.StoredBefore = max(now.UnixNano(), deletion.StoredBefore(s.Tombstones)+1)
	for _, e := range s.Blocks {
		add.Expect, add.StoredBefore = append(add.Expect, e.ID), max(add.StoredBefore, e.Committed)
	}
	add.Blocks = append(add.Blocks, add.Expect...)
	for _, r := range s.Removed { // a rebuild could bring these back
		add.Blocks = append(add.Blocks, r.ID)
	}
	_, err = j.commit(ctx, add)
	return err
}
