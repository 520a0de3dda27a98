package archive

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Merge adds the traces of another store's archive, with their notes. A trace that both have gets the
// spans of both, and keeps its note. The limits of Config do not apply. The manifest must have the
// tombstones of both stores already.
func (s *Store) Merge(ctx context.Context, t tenant.ID, from *Store) error {
	d, err := s.deletions(ctx, t)
	if err != nil {
		return err
	}
	// An entry cannot have seen a deletion of the tenant in the other store, so the times decide.
	survives := func(e *Entry) bool { return e.At > d.tenant.StoredBefore/int64(time.Millisecond) }
	if x, err := s.readIndex(ctx, t, nil); err != nil {
		return err
	} else if len(x.Traces) > 0 && d.tenant.StoredBefore != 0 {
		err := s.change(ctx, t, func(x *index) error {
			for i := range x.Traces {
				if e := &x.Traces[i]; survives(e) {
					e.After = d.tenant.StoredBefore
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	entries, err := from.List(ctx, t)
	if err != nil {
		return err
	}
	unlimited := New(s.store, Config{MaxTraces: math.MaxInt, MaxBytes: math.MaxInt64}, s.manifest)
	for _, e := range entries {
		if survives(&e) {
			e.After = d.tenant.StoredBefore
		}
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
