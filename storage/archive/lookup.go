package archive

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// WithCopy returns the union of a trace, which may be nil, and its archived copy. It redacts the copy for
// a namespace-restricted user, as the querier has redacted the trace.
func (s *Store) WithCopy(ctx context.Context, t tenant.ID, id trace.ID, found *trace.Trace) (*trace.Trace, error) {
	data, redactions, err := s.Read(ctx, t, id)
	if err != nil || data == nil {
		return found, err
	}
	copied, err := trace.AssembleFor(ctx, data)
	if err == nil {
		copied, err = redact.FromContext(ctx).Trace(ctx, copied)
	}
	if err != nil || found == nil {
		return copied, err
	}
	if err := memory.Of(ctx).Charge(int64(found.WireSize() + copied.WireSize())); err != nil {
		return nil, err
	}
	// The querier may not know of a new redaction yet. Its spans would then differ from their copies.
	if data, err = redactions.Strip(ctx, found.Wire()); err != nil {
		return nil, err
	}
	return trace.AssembleFor(ctx, data, copied.Wire())
}
