package columns

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

var _ storage.Identifier = (*batch)(nil)

// Identities implements storage.Identifier.
func (b *batch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	ids := redaction.NewIdentities(ctx, by)
	var e Emitter
	out, check := make([][32]byte, len(rows)), storage.NewCancelCheck(ctx)
	for i, at := range rows {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		row := b.s.Row(b.r.rows[at])
		e.Reset(nil)
		b.s.emit(&e, row)
		var err error
		if out[i], err = ids.Of(row.Resource, b.s.Resource(row.Resource), row.Scope, b.s.Scope(row.Scope), e.Span()); err != nil {
			return nil, fmt.Errorf("%s: %w", b.s.name, err)
		}
	}
	return out, nil
}
