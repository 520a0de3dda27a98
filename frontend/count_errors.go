package frontend

import (
	"context"

	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/storage/tenant"
)

// CountErrors implements errorcount.Source. The limits of a search apply.
func (l *limitedQuerier) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	own := *req
	if err := l.limitRange(id, &own.Start, &own.End); err != nil {
		return nil, err
	}
	return errorcount.Ask(ctx, l.FullQuerier, id, &own)
}

// InstrumentErrors is like Instrument, for counts of errors. They fail with errorcount.ErrUnsupported unless
// q is an errorcount.Source.
func InstrumentErrors(q FullQuerier) errorcount.Source { return instrumentedErrors{q} }

type instrumentedErrors struct{ q FullQuerier }

func (i instrumentedErrors) CountErrors(ctx context.Context, t tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	a, err := errorcount.Ask(ctx, i.q, t, req)
	return recordTraceQL(ctx, a, err)
}
