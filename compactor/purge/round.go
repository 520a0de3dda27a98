package purge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

const (
	// flushPatience is how long a round waits for ingesters before it rewrites the blocks. An ingester that is
	// down then keeps the receipt open, but does not keep the data in all other places.
	flushPatience = 30 * time.Second
	// planningTime is added to the query timeout for the grace period of urgent deletions. It covers the age
	// of a query's manifest and the time in which the query is planned.
	planningTime = 15 * time.Second
	// maxOpenRounds is the number of rounds after which a receipt is finished although late spans keep coming.
	maxOpenRounds = 3
	// sharedRecordPause is the least time between two updates of a record's progress while all compactors count their
	// blocks in it. Some stores accept only one write per second to a key, which allows about 3,000 rewrites an hour.
	sharedRecordPause = 30 * time.Second
	// maxWaitingFor and maxNotes limit the lines of a receipt.
	maxWaitingFor, maxNotes = 20, 20
)

// round removes the bytes of some deletions of one tenant. It goes through the steps of deletion.Step.
type round struct {
	pg        *Purger
	name      string
	deletions []*trackedDeletion

	step        deletion.Step // empty when the round is over
	since, next time.Time     // when the step began, and when to attempt it again

	// The blocks that were stored up to cutoff must have applied the tombstones up to seq. Later blocks can
	// only hold late spans.
	cutoff int64
	seq    uint64

	// These fields are set when the blocks are rewritten.
	version   uint64 // of a manifest in which no block is known to hold the data
	rewritten time.Time
	counted   []int // Purge.Blocks of each deletion
	leftovers leftovers

	countsFixed    bool // counted is not read again
	segmentsPurged bool
}

func (r *round) enter(step deletion.Step) { r.step, r.since, r.next = step, r.pg.Now(), time.Time{} }

// advance attempts the steps that are due, and shows in the records what the round waits for.
func (r *round) advance(ctx context.Context) error {
	for r.step != "" && !r.pg.Now().Before(r.next) {
		if !r.urgent() { // a user may have asked to hurry
			if err := r.reread(ctx); err != nil {
				return err
			}
		}
		step := r.step
		waitingFor, err := r.attempt(ctx)
		if r.step != step {
			continue
		}
		pause := pauseAfter(r.pg.Now().Sub(r.since))
		if r.step == deletion.Rewriting && r.pg.Shared() {
			pause = max(pause, sharedRecordPause)
		}
		r.next = r.pg.Now().Add(pause)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			waitingFor = append(waitingFor, err.Error())
		}
		if errors.Is(err, job.ErrBusy) {
			err = nil
		}
		return errors.Join(err, r.show(ctx, waitingFor))
	}
	return nil
}

// attempt works on the current step, and enters the next one if it is done.
func (r *round) attempt(ctx context.Context) (waitingFor []string, err error) {
	switch r.step {
	case deletion.Flushing:
		waitingFor = r.pg.Purge.Ask(ctx, r.step, r.pg.ID, r.records())
		if len(waitingFor) > 0 && r.pg.Now().Sub(r.since) < flushPatience {
			return waitingFor, nil
		}
		failpoint.Reach("purge-flushed")
		return nil, r.awaitBlocks(ctx, deletion.Rewriting)
	case deletion.Rewriting:
		return r.rewrite(ctx)
	case deletion.Indexing:
		if waitingFor, err = r.purgeSegments(ctx); err != nil || len(waitingFor) > 0 {
			return waitingFor, err
		}
		if err := r.rebuildIndexes(ctx); err != nil {
			return nil, err
		}
		failpoint.Reach("purge-indexed")
		r.enter(deletion.Draining)
	case deletion.Draining:
		if end := r.rewritten.Add(r.grace()); r.pg.Now().Before(end) {
			return []string{"the grace period of the replaced blocks, until " + end.UTC().Format(time.RFC3339)}, nil
		}
		r.enter(deletion.Erasing)
	case deletion.Erasing:
		if waitingFor = r.erase(ctx); len(waitingFor) > 0 {
			return waitingFor, nil
		}
		failpoint.Reach("purge-erased")
		return nil, r.awaitBlocks(ctx, deletion.Checking) // the ingesters have flushed again
	case deletion.Checking:
		if _, waitingFor, err = r.unappliedBlocks(ctx); err != nil || len(waitingFor) > 0 {
			return waitingFor, err
		}
		waitingFor, err = r.awaitRecords(ctx)
		if err != nil || len(waitingFor) > 0 {
			return waitingFor, err
		}
		return nil, r.finish(ctx)
	}
	return nil, nil
}

// records returns copies of the records, for the places.
func (r *round) records() []*deletion.Record {
	out := make([]*deletion.Record, len(r.deletions))
	for i, d := range r.deletions {
		record := *d.record
		record.Purge.Step, record.Purge.Round = r.step, r.name
		out[i] = &record
	}
	return out
}

func (r *round) any(is func(*deletion.Record) bool) bool {
	return slices.ContainsFunc(r.deletions, func(d *trackedDeletion) bool { return is(d.record) })
}

func (r *round) urgent() bool {
	return r.any(func(record *deletion.Record) bool { return isUrgent(record, r.pg.Now()) })
}

func (r *round) grace() time.Duration {
	if r.urgent() {
		return min(r.pg.Config.Grace, r.pg.Purge.QueryTimeout+planningTime)
	}
	return r.pg.Config.Grace
}

// awaitBlocks enters a step that waits until all blocks of the current manifest have applied the tombstones.
func (r *round) awaitBlocks(ctx context.Context, step deletion.Step) error {
	s, err := r.pg.Manifests.Read(ctx, r.pg.ID, 0)
	if err != nil {
		return err
	}
	for _, e := range s.Blocks {
		r.cutoff = max(r.cutoff, e.Committed)
	}
	for _, d := range r.deletions {
		if t := s.Tombstone(d.record.ID); t != nil {
			r.seq = max(r.seq, t.Seq)
		}
	}
	r.enter(step)
	return nil
}

// unappliedBlocks describes the blocks that are still to be checked or rewritten for this round. If
// the round is urgent, it salvages the damaged ones among them.
func (r *round) unappliedBlocks(ctx context.Context) (s *manifest.State, waitingFor []string, err error) {
	pg := r.pg
	if s, err = pg.Manifests.Read(ctx, r.pg.ID, 0); err != nil {
		return nil, nil, err
	}
	var damaged []*manifest.Entry
	pending := 0
	excluded, newest := pg.Checker.rewriter.Exclusions(), max(r.cutoff, pg.Checker.newestWithData())
	for _, e := range s.Blocks {
		if e.AppliedTombstones >= r.seq || e.Committed > newest {
			continue
		}
		switch x := excluded[e.ID]; {
		case x == nil:
			pending++
		case x.Damaged():
			damaged = append(damaged, e)
			waitingFor = append(waitingFor, fmt.Sprintf("block %s is damaged: restore it from a backup, or it loses its unreadable traces %.0f hours before the deadline", e.ID, urgentWithin.Hours()))
		default:
			waitingFor = append(waitingFor, fmt.Sprintf("block %s cannot be rewritten: %v", e.ID, x.Cause))
		}
	}
	if pending > 0 && pg.Checker.rewriter.Progress.WaitsForDisk() {
		waitingFor = append(waitingFor, "free space on the disk of the store")
	}
	if pending > 0 {
		waitingFor = append(waitingFor, fmt.Sprintf("blocks to check or rewrite: %d", pending))
	}
	if len(damaged) > 0 && r.urgent() {
		err = pg.Working.Try(ctx, func() error { return pg.Checker.rewriter.Salvage(ctx, damaged[0], r.note) })
	}
	if len(waitingFor) > 0 {
		pg.WakeMerges()
	}
	return s, waitingFor, err
}

// rewrite is the step Rewriting.
func (r *round) rewrite(ctx context.Context) (waitingFor []string, err error) {
	if _, waitingFor, err = r.unappliedBlocks(ctx); err != nil || len(waitingFor) > 0 {
		return waitingFor, err
	}
	// Read the counts first. A block is counted before it is rewritten, so the check below covers it.
	if err := r.readCounts(ctx); err != nil {
		return nil, err
	}
	s, waitingFor, err := r.unappliedBlocks(ctx)
	if err != nil || len(waitingFor) > 0 {
		return waitingFor, err
	}
	if err := r.findLeftovers(ctx, s); err != nil {
		return nil, err
	}
	failpoint.Reach("purge-rewritten")
	r.version, r.rewritten = s.Version, r.pg.Now()
	r.enter(deletion.Indexing)
	return nil, nil
}

// readCounts sets counted. For a large tenant, other compactors have counted blocks that this one does not know
// of. The round then waits for all blocks that exist now, and leaves later ones to the next round.
func (r *round) readCounts(ctx context.Context) error {
	if r.countsFixed {
		return nil
	}
	if err := r.reread(ctx); err != nil {
		return err
	}
	r.counted = r.counted[:0]
	for _, d := range r.deletions {
		r.counted = append(r.counted, d.record.Purge.Blocks)
	}
	s, err := r.pg.Manifests.Read(ctx, r.pg.ID, job.PurgeInterval)
	if err != nil || !r.pg.CheckShared(s) {
		return err
	}
	err = r.awaitBlocks(ctx, r.step)
	r.countsFixed = err == nil
	return err
}

// reread reads the current records.
func (r *round) reread(ctx context.Context) error {
	for _, d := range r.deletions {
		record, err := r.pg.read(ctx, d.record.ID)
		if err != nil {
			return err
		}
		d.record = record
	}
	return nil
}

// update changes the record of a deletion.
func (r *round) update(ctx context.Context, d *trackedDeletion, change func(*deletion.Record)) error {
	record, err := r.pg.Checker.updateRecord(ctx, d.record.ID, change)
	if err == nil {
		d.record = record
	}
	return err
}

// show writes the step and what it waits for into the records, if that has changed.
func (r *round) show(ctx context.Context, waitingFor []string) error {
	if more := len(waitingFor) - maxWaitingFor; more > 0 {
		waitingFor = append(waitingFor[:maxWaitingFor], fmt.Sprintf("and %d more", more))
	}
	for _, d := range r.deletions {
		if p := &d.record.Purge; p.Step == r.step && slices.Equal(p.WaitingFor, waitingFor) {
			continue
		}
		if err := r.update(ctx, d, func(record *deletion.Record) { record.Purge.Step, record.Purge.WaitingFor = r.step, waitingFor }); err != nil {
			return err
		}
	}
	return nil
}

// note records in the receipts that other data is about to be removed.
func (r *round) note(ctx context.Context, text string) error {
	for _, d := range r.deletions {
		err := r.update(ctx, d, func(record *deletion.Record) {
			if p := &record.Purge; !slices.Contains(p.Notes, text) && len(p.Notes) < maxNotes {
				p.Notes = append(p.Notes, text)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// finish ends the round. A receipt stays open if late spans were found meanwhile.
func (r *round) finish(ctx context.Context) error {
	pg, unreachable := r.pg, r.pg.Purge.Unreachable(r.pg.ID)
	failpoint.Reach("purge-finish")
	for i, d := range r.deletions {
		wasOpen := d.record.State == deletion.Purging
		err := r.update(ctx, d, func(record *deletion.Record) {
			p := &record.Purge
			p.Step, p.WaitingFor, p.Erased = "", nil, max(p.Erased, r.counted[i])
			if record.State == deletion.Purging && (p.Erased == p.Blocks || d.rounds+1 >= maxOpenRounds) {
				record.Unreachable = unreachable
				record.Finish(pg.Now())
			}
		})
		if err != nil {
			return err
		}
		if wasOpen && d.record.State == deletion.Finished && !pg.ID.IsLogs() {
			pg.Logger.Info("deletion finished", "tenant", r.pg.ID, "deletion", d.record.ID, "blocks", d.record.Purge.Blocks, "took", d.record.Finished.Sub(d.record.Created).Round(time.Second))
		}
	}
	failpoint.Reach("purge-finished")
	for _, d := range r.deletions {
		d.inRound, d.settled, d.next = false, !d.record.NeedsPurge(), time.Time{}
		if d.record.State == deletion.Finished {
			d.next = pg.Now().Add(min(time.Duration(d.rounds)*latePause, maxLatePause))
		}
		d.rounds++
	}
	pg.Metrics.PurgeRounds.Inc()
	r.step = ""
	return nil
}

// isListed reports whether a manifest has a block, or has a record of its removal.
func isListed(s *manifest.State, b ulid.ULID) bool { return s.Block(b) != nil || s.WasRemoved(b) }
