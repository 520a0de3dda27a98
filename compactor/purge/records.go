package purge

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
)

// A tenant's log records are purged by the Purger of its companion, under the twins of its deletions (see
// deletion.Follow). The two run side by side, perhaps in different compactors, and the receipt waits for both.

// ownerAge is how stale the tenant's manifest may be when its companion looks for deletions that have no twin.
const ownerAge = time.Minute

// catchUp makes the twins that no querier has made: an earlier release has deleted, or a copy has brought the
// deletion.
func (pg *Purger) catchUp(ctx context.Context) error {
	if !pg.ID.IsLogs() {
		return nil
	}
	return deletion.FollowAll(ctx, pg.Store, pg.Manifests, pg.ID.Owner(), ownerAge)
}

// read returns the record of a deletion. A twin first takes over what has changed in the tenant's record.
func (pg *Purger) read(ctx context.Context, id ulid.ULID) (*deletion.Record, error) {
	r, err := deletion.Get(ctx, pg.Store, pg.ID, id)
	if err != nil || !pg.ID.IsLogs() || !r.State.Open() {
		return r, err
	}
	if r.State == deletion.Matching {
		if err := deletion.Follow(ctx, pg.Store, pg.Manifests, pg.ID.Owner(), id); err != nil {
			return nil, err
		}
		return deletion.Get(ctx, pg.Store, pg.ID, id)
	}
	own, err := deletion.Get(ctx, pg.Store, pg.ID.Owner(), id)
	switch {
	case job.IsLostRecord(err):
	case err != nil:
		return nil, err
	case own.Now && !r.Now:
		return pg.Checker.updateRecord(ctx, id, func(twin *deletion.Record) { twin.Now = true })
	}
	return r, nil
}

// awaitRecords returns what the twins of the round's open deletions wait for, and puts the results of the finished
// ones into the receipts.
func (r *round) awaitRecords(ctx context.Context) (waitingFor []string, err error) {
	pg := r.pg
	if pg.ID.IsLogs() {
		return nil, nil
	}
	companion, err := pg.Manifests.Read(ctx, pg.ID.Logs(), 0)
	if err != nil || companion.Version == 0 {
		return nil, err
	}
	if err := deletion.FollowAll(ctx, pg.Store, pg.Manifests, pg.ID, job.PurgeInterval); err != nil {
		return nil, err
	}
	for _, d := range r.deletions {
		if !d.record.State.Open() {
			continue
		}
		twin, err := deletion.Get(ctx, pg.Store, pg.ID.Logs(), d.record.ID)
		switch {
		case errors.Is(err, backend.ErrNotFound): // the deletion selects no records
		case err != nil:
			return nil, err
		case twin.State.Open():
			waitingFor = append(waitingFor, progressOf(twin)...)
		default:
			if err := r.update(ctx, d, func(record *deletion.Record) { record.AddTwin(twin, len(companion.Blocks) > 0) }); err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(waitingFor)
	return slices.Compact(waitingFor), nil
}

func progressOf(twin *deletion.Record) (lines []string) {
	for _, reason := range twin.Purge.WaitingFor {
		lines = append(lines, "log records: "+reason)
	}
	if len(lines) == 0 {
		return []string{"log records: they are being removed"}
	}
	return lines
}
