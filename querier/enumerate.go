package querier

import (
	"context"
	"math"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/tenant"
)

// Enumerate runs one round of listing all traces that a search query selects. query is nil if e has IDs.
// The limits on the bytes that a query reads do not apply, but the memory budget does.
func (q *Querier) Enumerate(ctx context.Context, id tenant.ID, query *traceql.Query, e *search.Enumeration) (round *search.Round, err error) {
	var program *engine.Program
	if query != nil {
		if program, err = engine.New(query.Pipeline, e.Within); err != nil {
			return nil, err
		}
	}
	env := *q.env
	env.Limits, env.MaxReadBytes = nil, math.MaxInt64
	_, err = view.Run(ctx, &env, snapshot.Request{Tenant: id, Kind: "deletion"}, func(ctx context.Context, s *view.Set) (err error) {
		if query != nil {
			s.DependsOn(scan.DerivedIn(query))
		}
		round, err = search.Enumerate(ctx, s, e, query, program)
		return err
	})
	return round, err
}
