package archive

import (
	"cmp"
	"context"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// A backup copies the index and the objects at different times, so its index may name an object that it lacks. While the
// tenant has a pin, a trace therefore keeps the objects that were replaced. One of them is as old as the pin, so the backup
// has it, and a reader uses it in place of the missing one.

// isPinned reports whether a backup may be running. Call it after the index has changed: a backup that begins later has
// the new object.
func (s *Store) isPinned(ctx context.Context, t tenant.ID) (bool, error) {
	m, err := s.manifest(ctx, t)
	return err == nil && len(m.Pins) > 0, err
}

// readReplaced returns the spans of all objects of a trace, for an entry whose own object is missing. Spans may be
// repeated. It returns missing, the error about that object, if there is no other.
func (s *Store) readReplaced(ctx context.Context, t tenant.ID, e *Entry, missing error) (all []byte, err error) {
	var objects []backend.Object
	err = s.store.List(ctx, prefix(t)+e.TraceID+"-", func(o backend.Object) error {
		objects = append(objects, o)
		return nil
	})
	if err != nil || len(objects) == 0 {
		return nil, cmp.Or(err, missing)
	}
	for _, o := range objects {
		// The size after decompression is known only for the entry's own object.
		raw, err := s.readObject(ctx, t, &Entry{Object: o.Key[len(prefix(t)):], Bytes: o.Size, RawBytes: e.RawBytes})
		if err != nil {
			return nil, err
		}
		all = append(all, raw...)
	}
	return all, nil
}
