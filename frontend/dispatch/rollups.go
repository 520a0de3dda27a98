package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Rollups implements rollups.Source. A block's rollups cover all of its traces, so a large request is sharded
// by block, unless it must be counted from spans.
func (d *Dispatcher) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	how := byBlock
	if req.ScansSpans() {
		how = byTrace
	}
	ctx, done := memory.Step(ctx) // for the totals of the shards
	defer done()
	parts, err := runTasks(ctx, d, id, how, func(ctx context.Context, q querygrpc.Querier, _ part) (*rollups.Answer, error) {
		a, err := q.Rollups(ctx, id, req)
		if err == nil && a.Total != nil {
			err = memory.Of(ctx).Charge(a.Total.Bytes())
		}
		return a, err
	})
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 && parts[0].Total == nil { // exemplars, or series from a querier of an earlier release
		return parts[0], nil
	}
	out, completeness := &rollups.Answer{Rules: parts[0].Rules}, make([]storage.Completeness, len(parts))
	for n, p := range parts {
		completeness[n], out.Plan = p.Completeness, append(out.Plan, p.Plan...)
	}
	out.Completeness = how.joinSources(completeness)
	if req.Exemplars > 0 {
		found := rollups.NewExemplars(req)
		for _, p := range parts {
			found.Add(p.Exemplars)
		}
		out.Exemplars = found.List()
	} else if out.Series, err = d.joinTotals(ctx, req, parts); err != nil {
		return nil, err
	}
	return out, nil
}

// joinTotals adds up the totals of the shards, within the limits that a single querier would apply.
func (d *Dispatcher) joinTotals(ctx context.Context, req *rollups.Request, parts []*rollups.Answer) ([]rollups.Series, error) {
	total, held := rollups.NewTotal(req), memory.NewMeter(ctx)
	defer held.Release()
	for _, p := range parts {
		if p.Total == nil || !total.AddTotal(p.Total) {
			return nil, errors.New("a querier sent invalid rollups")
		}
		if most := d.opts.MaxMemoryBytes; most > 0 && total.Bytes() > int64(most) {
			return nil, &storage.RequestError{Field: "query", Reason: fmt.Sprintf(rollups.TooLarge, most.String()+" (querier.max_memory_bytes)")}
		}
		if err := cmp.Or(req.CheckSize(total.Bytes()), held.Reach(int(total.Bytes())), context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return total.Series(), nil
}
