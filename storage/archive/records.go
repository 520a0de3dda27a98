package archive

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The log records of an archived trace are in the archive of its tenant's companion. Only the tenant's index says
// which traces are archived: the companion has an entry for each of them that has records, and no limits of its own.

// ReleaseRecords removes the log records of the traces that are no longer archived. An earlier release leaves them
// behind, and so does a crash during Release.
func (s *Store) ReleaseRecords(ctx context.Context, owner tenant.ID) error {
	records, err := s.readIndex(ctx, owner.Logs(), nil) // first, because a trace is archived before its records
	if err != nil || len(records.Traces) == 0 {
		return err
	}
	traces, err := s.readIndex(ctx, owner, nil)
	if err != nil {
		return err
	}
	released := slices.DeleteFunc(slices.Clone(records.Traces), func(e Entry) bool { return traces.entry(e.TraceID) != nil })
	if len(released) == 0 {
		return nil
	}
	if err := s.remove(ctx, owner.Logs(), released); err != nil {
		return err
	}
	_, err = s.sweep(ctx, owner.Logs())
	return err
}

// noteForRecords returns the note of a new entry in a companion's archive, or nil if the trace is not archived or is
// deleted. d is of the companion.
func (s *Store) noteForRecords(ctx context.Context, companion tenant.ID, id trace.ID, d *deletions) (*Note, error) {
	named, err := d.traces.Has(ctx, []trace.ID{id})
	if err != nil || named != nil {
		return nil, err
	}
	e, err := s.Entry(ctx, companion.Owner(), id)
	if e == nil {
		return nil, err
	}
	return &Note{At: e.At}, nil
}
