package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// CountErrors implements errorcount.Source. Errors are counted from spans, so a large request is sharded by trace.
func (d *Dispatcher) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	parts, err := runTasks(ctx, d, id, byTrace, func(ctx context.Context, q querygrpc.Querier, _ part) (*errorcount.Answer, error) {
		return errorcount.Ask(ctx, q, id, req)
	})
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 {
		return parts[0], nil
	}
	out, err := errorcount.Merge(req, parts)
	if err != nil {
		return nil, err
	}
	completeness := make([]traceql.Completeness, len(parts))
	for n, p := range parts {
		completeness[n] = p.Completeness
	}
	out.Completeness = byTrace.join(completeness)
	return out, nil
}
