package call

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// Rollups counts operations or edges by the minute. A block's rollups cover all of its traces, so a large request
// is sharded by block, unless it must be counted from spans.
var Rollups = Define(Kind[rollups.Request, rollups.Answer]{
	Name:    "Rollups",
	Compute: Method(rollups.Source.Rollups),
	Fields:  func(r *rollups.Request) Fields { return Fields{Environment: &r.Environment} },
	Basis:   func(a *rollups.Answer) Basis { return Basis{Sources: &a.Completeness, Plan: &a.Plan} },
	Split:   splitRollups,
})

func splitRollups(req *rollups.Request, l Limits) (Split, error) {
	s := Split{By: ByBlock, MergesOne: true}
	if req.ScansSpans() {
		s.By = ByTrace
	}
	s.Keep = func(ctx context.Context, part any) error {
		total := part.(*rollups.Answer).Total
		if total == nil {
			return nil
		}
		return memory.Of(ctx).Charge(total.Bytes())
	}
	s.Merge = Merging(func(ctx context.Context, parts []*rollups.Answer, all traceql.Completeness) (out *rollups.Answer, err error) {
		if len(parts) == 1 && parts[0].Total == nil { // exemplars, or an empty time range
			return parts[0], nil
		}
		out = &rollups.Answer{Rules: parts[0].Rules, Completeness: all.Completeness}
		for _, p := range parts {
			out.Plan = append(out.Plan, p.Plan...)
		}
		if req.Exemplars <= 0 {
			out.Series, err = addTotals(ctx, req, parts, l.MaxMemoryBytes)
			return out, err
		}
		found := rollups.NewExemplars(req)
		for _, p := range parts {
			found.Add(p.Exemplars)
		}
		out.Exemplars = found.List()
		return out, nil
	})
	return s, nil
}

// addTotals adds up the totals of the shards, within the limits that a single querier would apply.
func addTotals(ctx context.Context, req *rollups.Request, parts []*rollups.Answer, most setting.Bytes) ([]rollups.Series, error) {
	total, held := rollups.NewTotal(req), memory.NewMeter(ctx)
	defer held.Release()
	for _, p := range parts {
		if p.Total == nil || !total.AddTotal(p.Total) {
			return nil, errors.New("a querier sent invalid rollups")
		}
		if most > 0 && total.Bytes() > int64(most) {
			return nil, &storage.RequestError{Field: "query", Reason: fmt.Sprintf(rollups.TooLarge, most.String()+" (querier.max_memory_bytes)")}
		}
		if err := cmp.Or(req.CheckSize(total.Bytes()), held.Reach(int(total.Bytes())), context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return total.Series(), nil
}
