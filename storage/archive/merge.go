package archive

import (
	"context"
	"errors"
	"math"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Merge adds some entries of another store's archive, with their notes. A trace that both have gets the
// spans of both, and keeps its note. The limits of Config do not apply. Traces that a tombstone of s names
// are skipped. The others count as archived after any deletion of the tenant in s.
func (s *Store) Merge(ctx context.Context, t tenant.ID, from *Store, entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	d, err := s.deletions(ctx, t)
	if err != nil {
		return err
	}
	unlimited := New(s.store, Config{MaxTraces: math.MaxInt, MaxBytes: math.MaxInt64}, s.manifest)
	for _, e := range entries {
		e.After = d.tenant.StoredBefore
		hidden, err := d.hides(ctx, &e)
		if err == nil && !hidden {
			err = unlimited.mergeTrace(ctx, t, from, &e, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) mergeTrace(ctx context.Context, t tenant.ID, from *Store, e *Entry, d *deletions) error {
	id, err := trace.ParseID(e.TraceID)
	if err != nil {
		return err
	}
	data, _, err := from.Read(ctx, t, id)
	if err != nil {
		return err
	}
	err = retry(ctx, func() error {
		x, err := s.readIndex(ctx, t, nil)
		if err != nil {
			return err
		}
		_, err = s.rewrite(ctx, t, &rewrite{id: id, epoch: x.Epoch, old: x.entry(e.TraceID), more: data, deletions: d, note: &e.Note, keepNote: true})
		return err
	})
	if errors.Is(err, ErrNoTrace) {
		return nil
	}
	return err
}
