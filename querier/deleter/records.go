package deleter

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/trace"
)

// maxPreviewedTraces is the number of traces up to which a dry run counts those with log records.
const maxPreviewedTraces = 1 << 20

// follow applies the tombstone to the tenant's log records. A tenant without any needs that too, for those that
// are still to come.
func (j *job) follow(ctx context.Context) error {
	if err := deletion.Follow(ctx, j.o.Store, j.o.Manifests, j.tenant, j.id); err != nil {
		return incomplete{err.Error()} // a refusal must not pass for one of the tenant's own tombstone
	}
	return nil
}

// listRecentRecords is listRecent for log records, some of whose spans have not come yet or never will. Their
// traces do not exist, so they are not counted.
func (j *job) listRecentRecords(ctx context.Context, within storage.TimeRange) error {
	if !j.record.DeletesTenant() || j.record.DryRun {
		return nil
	}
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
	e := &search.Enumeration{Within: within, For: recentTime, MaxTraces: j.recentTraces, LiveAnyway: true, Found: m.ids.Add}
	round, err := j.o.Querier.Enumerate(listing, j.tenant.Logs(), query, e)
	if err != nil {
		return err
	}
	traces := j.record.Match.Traces
	if err := m.checkpoint(ctx, func(match *deletion.Match) { match.Traces = traces }); err != nil {
		return err
	}
	if round.MissingLive {
		return withMissing(nil, round)
	}
	return nil
}

// previewRecords says what a deletion would do to log records. It says nothing if the tenant has none.
func (j *job) previewRecords(ctx context.Context, r *deletion.Record) (notes []string, err error) {
	ids := []trace.ID{{}} // no trace has this ID, so the round only counts the records
	counts := r.Kind != deletion.All && r.Traces.Count() > 0 && r.Traces.Count() <= maxPreviewedTraces
	if counts {
		ids, err = r.Traces.ReadAll(ctx, j.o.Store, j.tenant, j.id)
		if err != nil {
			return nil, err
		}
	}
	var found []trace.ID
	e := &search.Enumeration{IDs: ids, LiveAnyway: true, Found: func(_ context.Context, some []trace.ID) error {
		found = append(found, some...)
		return nil
	}}
	if counts {
		e.For = previewTimeout / 2
	}
	round, err := j.o.Querier.Enumerate(ctx, j.tenant.Logs(), nil, e)
	if err != nil || round.Spans == 0 {
		return nil, err
	}
	effect := "be deleted"
	if r.Attribute != "" {
		effect = "lose the attribute"
	}
	switch {
	case r.DeletesTenant():
		notes = deletion.CountNote("Log records that would be deleted", int(round.Spans))
	case counts && round.Last && len(round.Missing) == 0:
		slices.SortFunc(found, func(a, b trace.ID) int { return slices.Compare(a[:], b[:]) })
		notes = deletion.CountNote("Traces whose log records would "+effect+" too", len(slices.Compact(found)))
	case r.Kind == deletion.All || r.Traces.Count() > 0:
		notes = []string{"The log records of the selected traces would " + effect + " too."}
	}
	if r.Kind == deletion.ByQuery {
		notes = append(notes, deletion.RecordsNotSearched)
	}
	return notes, nil
}
