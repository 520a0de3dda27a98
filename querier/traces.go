package querier

import (
	"context"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Trace returns a whole trace, or nil if no source has it. If the caller knows when the trace was,
// blocks without spans of that time are not asked.
func (q *Querier) Trace(ctx context.Context, id tenant.ID, tid trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	out, c, err := q.Traces(ctx, id, []trace.ID{tid}, within)
	if err != nil {
		return nil, c, err
	}
	return out[0], c, nil
}

// Traces is Trace for several IDs. The traces are charged to the account of ctx. If the memory
// budget has no room for them, it waits.
func (q *Querier) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) (out []*trace.Trace, c storage.Completeness, err error) {
	if memory.Of(ctx) == nil {
		var leave func()
		ctx, leave = q.env.Memory.Request(ctx)
		defer leave()
	}
	err = q.turns.Do(ctx, string(id), func(ctx context.Context) (err error) {
		caller, noRecords := memory.Of(ctx), false
		out, c, err = run(ctx, q, snapshot.Request{Tenant: id, Kind: "trace"}, func(ctx context.Context, s *view.Set) ([]*trace.Trace, error) {
			wait := s.NoRecords(ctx)
			found, err := s.LookUp(ctx, ids, within, caller)
			noRecords = err == nil && wait()
			return found, err
		})
		c.NoRecords = noRecords
		return err
	})
	return out, c, err
}

// Search returns the summaries of the newest traces with a span that matches, at most limit.
// Jaeger's and Zipkin's searches use it.
func (q *Querier) Search(ctx context.Context, id tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	return run(ctx, q, snapshot.Request{Tenant: id, Kind: "search"}, func(ctx context.Context, s *view.Set) ([]storage.Summary, error) {
		return search.ByConditions(ctx, s, query, limit)
	})
}

// SearchTraceQL returns the traces that a TraceQL query selects, newest first unless the query
// orders them otherwise.
func (q *Querier) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	program, err := engine.New(req.Query.Pipeline, storage.TimeRange{Start: req.Start, End: req.End})
	if err != nil {
		return nil, err
	}
	return runKind(ctx, q, call.SearchTraceQL, snapshot.Request{Tenant: id, Kind: "traceql", Shard: req.Shard, Explain: req.Explain}, func(ctx context.Context, s *view.Set) (*traceql.SearchAnswer, error) {
		s.DependsOn(scan.DerivedIn(req.Query))
		found, err := search.TraceQL(ctx, s, req, program)
		if err != nil {
			return nil, err
		}
		found.Version = s.Version()
		return found, nil
	})
}

// run answers a request from the views of a snapshot. After an error the answer is zero.
func run[T any](ctx context.Context, q *Querier, req snapshot.Request, answer func(context.Context, *view.Set) (T, error)) (out T, c storage.Completeness, err error) {
	c, err = view.Run(ctx, q.env, req, func(ctx context.Context, s *view.Set) error {
		result, err := answer(ctx, s)
		if err == nil {
			out = result
		}
		return err
	})
	return out, c, err
}

// runKind is run for an answer that contains its completeness.
func runKind[Q, A any](ctx context.Context, q *Querier, k *call.Kind[Q, A], req snapshot.Request, answer func(context.Context, *view.Set) (*A, error)) (*A, error) {
	out, c, err := run(ctx, q, req, answer)
	if err == nil {
		*k.Basis(out).Sources = c
	}
	return out, err
}
