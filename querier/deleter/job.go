package deleter

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
)

const (
	minPause, maxPause = time.Second, time.Minute
	// abandonedAfter is the age at which a request whose record was never written is forgotten.
	abandonedAfter = 10 * time.Minute
	// announceTimeout keeps a process that hangs from delaying a deletion.
	announceTimeout = 2 * time.Second
	// maxNamed limits the unreadable sources that a record names.
	maxNamed = 10
)

// errNotOurs reports that the record has left the state Matching, or that another job has claimed it.
var errNotOurs = errors.New("another job has the deletion")

// errTurnOver reports that a search has stopped at a checkpoint, to queue again behind others of its lane.
var errTurnOver = errors.New("the search has had its turn")

// refusal is an error that another attempt would not avoid.
type refusal struct{ error }

// incomplete is the error of a search that could not read these sources.
type incomplete []string

func (e incomplete) Error() string { return strings.Join(e, "; ") }

// job takes one request out of the state Matching.
type job struct {
	*Deleter
	jobKey
	log    *slog.Logger
	worker ulid.ULID
	record *deletion.Record // as last read or written; nil before that

	rollups *rollupMatches // nil until the manifest has rollups of removed spans
}

// run returns when the request has left the state Matching, or another job has it.
func (j *job) run(ctx context.Context) {
	backoff := wait.Backoff{First: minPause, Max: maxPause}
	for {
		err := j.attempt(ctx)
		if err == nil || errors.Is(err, errNotOurs) || ctx.Err() != nil {
			return
		}
		j.retries.Inc()
		reasons := incomplete{err.Error()}
		errors.As(err, &reasons)
		reasons = j.masked(reasons)
		if j.logLimit.Allow(j.id.String()) {
			j.log.Warn("cannot finish matching a deletion; retrying", "err", reasons.Error())
		}
		// The store may be the cause, and then the log has to suffice.
		_ = j.update(ctx, func(r *deletion.Record) { r.Match.WaitingFor = reasons })
		if !backoff.Sleep(ctx) {
			return
		}
	}
}

// masked returns the first few of some messages, without the values of the query.
func (j *job) masked(messages []string) (out incomplete) {
	for _, m := range messages[:min(len(messages), maxNamed)] {
		if j.record != nil {
			m = deletion.Mask(m, j.record.Query)
		}
		out = append(out, m)
	}
	return out
}

// attempt continues from the stored record.
func (j *job) attempt(ctx context.Context) error {
	r, err := deletion.Get(ctx, j.o.Store, j.tenant, j.id)
	switch {
	case errors.Is(err, backend.ErrNotFound):
		return j.forgetIfAbandoned(ctx)
	case err != nil:
		return err
	}
	if j.record = r; r.State == deletion.Matching {
		if err := j.advance(ctx); err != nil {
			return err
		}
	}
	if r := j.record; r.DryRun || r.State == deletion.Failed || r.State == deletion.Canceled {
		if err := deletion.DeleteIDs(ctx, j.o.Store, j.tenant, j.id); err != nil {
			return err
		}
	}
	return deletion.MarkMatched(ctx, j.o.Store, j.tenant, j.id)
}

// forgetIfAbandoned is for a request without a record. If it is still being created, the next poll looks again.
func (j *job) forgetIfAbandoned(ctx context.Context) error {
	marked, err := deletion.UnmatchedSince(ctx, j.o.Store, j.tenant, j.id)
	switch {
	case errors.Is(err, backend.ErrNotFound):
		return nil
	case err != nil:
		return err
	case j.o.Clock.Passed(ctx, storeclock.Stamp(marked, j.id.Timestamp()), abandonedAfter):
		return deletion.MarkMatched(ctx, j.o.Store, j.tenant, j.id)
	}
	return nil
}

// advance takes the record to its next state.
func (j *job) advance(ctx context.Context) error {
	err := errTurnOver
	for errors.Is(err, errTurnOver) {
		err = j.matchAndCommit(ctx)
	}
	permanent := errors.As(err, new(refusal)) || errors.As(err, new(*traceql.RequestError))
	switch {
	case permanent && !j.record.Match.Committing:
		return j.fail(ctx, err)
	case j.record.DryRun && (err == nil || errors.As(err, new(incomplete))):
		return j.finishDryRun(ctx, err)
	case err != nil:
		return err
	}
	return j.hide(ctx)
}

// matchAndCommit finds the traces and adds the tombstone. If some sources cannot be read, it hides what it
// has found in the others, and returns an error of the type incomplete.
func (j *job) matchAndCommit(ctx context.Context) error {
	slots := j.lanes[lane{j.record.Kind == deletion.ByQuery, j.record.DryRun}]
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := j.claim(ctx); err != nil {
		return err
	}
	if j.record.Kind == deletion.All {
		return j.matchAll(ctx)
	}
	var err error
	switch {
	case j.record.Match.Complete:
	case j.record.Kind == deletion.ByIDs:
		err = j.countIDs(ctx)
	default:
		err = j.matchQuery(ctx, j.record.Query, j.record.Start, j.record.End)
	}
	return j.commitAfter(ctx, err)
}

// commitAfter searches the rollups of removed spans and adds the tombstone, after a search of the spans that has
// returned searchErr.
func (j *job) commitAfter(ctx context.Context, searchErr error) error {
	var missing incomplete
	if searchErr != nil && !errors.As(searchErr, &missing) {
		return searchErr
	}
	s, err := j.o.Manifests.Read(ctx, j.tenant, 0)
	// A thinning may have moved matches into new rollups just before the commit, so those are searched after it.
	// No later thinning counts them.
	for committed := -1; err == nil; {
		var unread incomplete
		if unread, err = j.matchRollups(ctx, s); err != nil {
			break
		}
		if len(unread) > 0 {
			searchErr = slices.Concat(missing, unread)
		}
		add := j.tombstone()
		nothingYet := searchErr != nil && j.record.Traces.Count() == 0 && len(add.Rollups) == 0
		if j.record.DryRun || nothingYet || len(add.Rollups) == committed {
			return searchErr
		}
		if old := s.Tombstone(j.id); old != nil {
			add.StoredBefore = old.StoredBefore
			if len(old.Rollups) > len(add.Rollups) { // the compactor has removed all rollups that it selects
				add.Rollups = old.Rollups
			}
		}
		committed = len(j.rollups.tombstoneField())
		s, err = j.commit(ctx, add)
	}
	return err
}

// claim makes this job the only one that can update the record. Each attempt claims it anew, so that a
// delayed write of an earlier attempt has no effect.
func (j *job) claim(ctx context.Context) error {
	previous, next := j.worker, ulid.Make()
	r, err := deletion.Update(ctx, j.o.Store, j.tenant, j.id, func(r *deletion.Record) error {
		if w := r.Match.Worker; r.State != deletion.Matching || !previous.IsZero() && w != previous && w != next {
			return errNotOurs
		}
		r.Match.Worker = next
		return nil
	})
	if err == nil {
		j.record, j.worker = r, next
	}
	return err
}

func (j *job) update(ctx context.Context, change func(*deletion.Record)) error {
	r, err := deletion.Update(ctx, j.o.Store, j.tenant, j.id, func(r *deletion.Record) error {
		if r.State != deletion.Matching || r.Match.Worker != j.worker {
			return errNotOurs
		}
		change(r)
		return nil
	})
	if err == nil {
		j.record = r
	}
	return err
}

func (j *job) tombstone() manifest.AddTombstone {
	r := j.record
	return manifest.AddTombstone{ID: r.ID, Traces: r.Traces.Inline, Runs: r.Traces.Runs, Attribute: r.Attribute, StartedBefore: r.StartedBefore,
		Rollups: j.rollups.tombstoneField()}
}

// commit adds the tombstone. The record says so first, because a request cannot be canceled afterwards.
func (j *job) commit(ctx context.Context, add manifest.AddTombstone) (*manifest.State, error) {
	periods := j.extent(ctx)
	if err := j.update(ctx, func(r *deletion.Record) { r.Match.Committing, r.Match.Periods = true, periods }); err != nil {
		return nil, err
	}
	failpoint.Reach("deletion-matched")
	s, err := j.o.Manifests.AddTombstone(ctx, j.tenant, add)
	failpoint.Reach("deletion-committed")
	if err != nil {
		return nil, err
	}
	return s, j.follow(ctx)
}

// hide waits until every process knows the tombstone, and hands the request over to the compactor.
func (j *job) hide(ctx context.Context) error {
	if !wait.Sleep(ctx, j.o.Propagation) {
		return context.Cause(ctx)
	}
	if j.o.BeforeHide != nil && j.record.Kind == deletion.ByQuery {
		if err := j.o.BeforeHide(ctx, j.record); err != nil {
			return err
		}
	}
	j.announce(ctx)
	if err := j.update(ctx, func(r *deletion.Record) { r.Hide(time.Now()) }); err != nil {
		return err
	}
	failpoint.Reach("deletion-hidden")
	r := j.record
	j.outcomes.WithLabelValues("hidden").Inc()
	j.traces.Add(float64(r.Match.Traces))
	j.log.Info("the data of a deletion is hidden", "kind", r.Kind, "traces", r.Match.Traces, "took", r.Hidden.Sub(r.Created).Round(time.Millisecond))
	return nil
}

// announce runs the step Hiding. The compactor repeats it for the processes that do not respond.
func (j *job) announce(ctx context.Context) {
	if j.o.Announce == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	r := *j.record
	r.Hide(time.Now()) // the query must not leave this process
	if waitingFor := j.o.Announce(ctx, &r); len(waitingFor) > 0 {
		j.log.Warn("some processes may show labels from deleted spans until the compactor reaches them", "err", j.masked(waitingFor).Error())
	}
}

// finishDryRun keeps the result of a dry run. searchErr is nil or incomplete.
func (j *job) finishDryRun(ctx context.Context, searchErr error) error {
	var missing incomplete
	errors.As(searchErr, &missing)
	j.record.Match.Periods = j.extent(ctx) // only for the previews
	notes, unread := j.preview(ctx, len(missing) > 0)
	notSearched := slices.Concat(j.masked(missing), j.masked(unread))
	err := j.update(ctx, func(r *deletion.Record) {
		r.Finish(time.Now())
		r.Traces.Runs, r.Match.WaitingFor, r.Match.Estimated = nil, notSearched, r.Match.Estimated || len(missing) > 0
		r.Match.Notes = notes
		if r.Kind != deletion.ByIDs {
			r.Traces = deletion.IDs{}
		}
	})
	if err == nil {
		j.outcomes.WithLabelValues("dry_run").Inc()
	}
	return err
}

func (j *job) fail(ctx context.Context, cause error) error {
	message := deletion.Mask(cause.Error(), j.record.Query)
	err := j.update(ctx, func(r *deletion.Record) {
		r.Close(deletion.Failed, time.Now())
		r.Error, r.Traces = message, deletion.IDs{}
	})
	if err == nil {
		j.outcomes.WithLabelValues("failed").Inc()
		j.log.Warn("a deletion has failed, and nothing was deleted", "dry_run", j.record.DryRun, "err", message)
	}
	return err
}
