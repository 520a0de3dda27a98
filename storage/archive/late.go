package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// KeepLateSpans copies the spans that archived traces have in some blocks into the archive. Call it before
// retention removes spans from the blocks, and do not remove them after an error. Corrupt data is only
// logged: waiting would not repair it, and would stop retention.
func (s *Store) KeepLateSpans(ctx context.Context, t tenant.ID, blocks []*manifest.Entry, log *slog.Logger) error {
	tolerate := func(err error) error {
		if errors.Is(err, ErrDamaged) || errors.Is(err, ErrTooLarge) || errors.Is(err, block.ErrCorrupt) || errors.Is(err, backend.ErrNotFound) {
			log.Error("cannot copy late spans into the archive, so archived traces may lack them", "tenant", t, "err", err)
			return nil
		} else if err != nil {
			return fmt.Errorf("copy late spans into the archive: %w", err)
		}
		return nil
	}
	if len(blocks) == 0 {
		return nil
	}
	archived, err := s.readIndex(ctx, t.Owner(), nil)
	if err != nil || len(archived.Traces) == 0 {
		return tolerate(err)
	}
	ids, err := idsOf(archived.Traces)
	if err != nil {
		return tolerate(err)
	}
	var x *index
	for _, e := range blocks {
		b, found, err := s.locate(ctx, t, e, ids)
		if err := tolerate(err); err != nil {
			return err
		}
		for _, id := range found {
			err := retry(ctx, func() (err error) {
				if x, err = s.readIndex(ctx, t, x); err != nil {
					return err
				}
				return s.addFragment(ctx, t, x, id, b)
			})
			if err := tolerate(err); err != nil {
				return err
			}
		}
	}
	return nil
}

func idsOf(entries []Entry) ([]trace.ID, error) {
	ids := make([]trace.ID, len(entries))
	for i := range entries {
		var err error
		if ids[i], err = trace.ParseID(entries[i].TraceID); err != nil {
			return nil, fmt.Errorf("the index of the archive: %w: %w", ErrDamaged, err)
		}
	}
	return ids, nil
}

// locate returns the IDs, which must be sorted, of which a block has spans.
func (s *Store) locate(ctx context.Context, t tenant.ID, e *manifest.Entry, ids []trace.ID) (b *block.Block, found []trace.ID, err error) {
	if e.Traces() == 0 {
		return nil, nil, nil
	}
	if b, err = block.Open(ctx, backend.BlockObjects(s.store, t, e.ID), e.Meta(t), nil); err != nil {
		return nil, nil, err
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, p := range parts {
		places, err := p.Locate(ctx, ids)
		if err != nil {
			return b, found, err
		}
		for i := range places {
			if places[i].Found {
				found = append(found, ids[i])
			}
		}
	}
	return b, found, nil
}

// addFragment adds the spans that a block has of a trace to the trace's entry in x.
func (s *Store) addFragment(ctx context.Context, t tenant.ID, x *index, id trace.ID, b *block.Block) error {
	r := rewrite{id: id, epoch: x.Epoch, old: x.entry(id.String())}
	if r.old == nil && !t.IsLogs() {
		return nil
	}
	var err error
	if r.deletions, err = s.deletions(ctx, t); err != nil {
		return err
	}
	if r.old == nil {
		r.note, err = s.noteForRecords(ctx, t, id, r.deletions)
		if r.note == nil {
			return err
		}
	} else if hidden, err := r.deletions.hides(ctx, r.old); hidden {
		return err
	}
	if r.more, _, err = b.Fragment(ctx, nil, id); err != nil {
		return err
	}
	_, err = s.rewrite(ctx, t, &r)
	return err
}
