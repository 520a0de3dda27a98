// Package pushdown evaluates queries for other processes. An ingester runs Evaluate on its own batches, so
// that it sends a small result to the querier instead of columns. Package wire defines the messages.
package pushdown

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Evaluate answers an encoded wire.Request about one or more local batches; see storage.Evaluator.
func Evaluate(ctx context.Context, batches []storage.Batch, request []byte) ([]byte, error) {
	var req wire.Request
	if err := wire.Decoding.Unmarshal(request, &req); err != nil {
		return nil, fmt.Errorf("invalid pushdown request: %w", err)
	}
	if req.What == redact.What {
		batches, request, err := redact.Open(batches, request)
		if err != nil {
			return nil, err
		}
		return Evaluate(ctx, batches, request)
	}
	if req.Most < 0 {
		return nil, fmt.Errorf("invalid pushdown request: it asks for %d spans", req.Most)
	}
	r, err := answer(ctx, &req, batches)
	if refused, ok := errors.AsType[*traceql.RequestError](err); ok {
		r = &wire.Response{Refused: refused}
	} else if err != nil {
		return nil, err
	}
	return wire.Encoding.Marshal(r)
}

func answer(ctx context.Context, req *wire.Request, batches []storage.Batch) (*wire.Response, error) {
	ctx, err := req.OpenRules(ctx)
	if err != nil {
		return nil, err
	}
	if req.What == wire.Edges {
		return serveEdges(ctx, batches[0], req.Only)
	}
	evaluate, count := evaluators[req.What], req.What == wire.Count || req.What == wire.WeightedCount
	if evaluate == nil && !count {
		return nil, storage.ErrNotEvaluated // a request from a newer version
	}
	query, err := traceql.ParseSent(req.Query)
	if err != nil {
		return nil, fmt.Errorf("invalid query in a pushdown request: %w", err)
	}
	if count {
		return serveCount(ctx, batches, req, query)
	}
	if err := checkRows(ctx, &wire.Rows{Only: req.Only}, batches[0]); err != nil {
		return nil, err
	}
	return evaluate(ctx, batches[0], req, query)
}

// evaluators answer the TraceQL requests that are about a single batch.
var evaluators = map[string]func(context.Context, storage.Batch, *wire.Request, *traceql.Query) (*wire.Response, error){
	wire.Match: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		return serveTraces(ctx, b, req, q, (*engine.Program).Match)
	},
	wire.MayMatch: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		return serveTraces(ctx, b, req, q, (*engine.Program).MayMatch)
	},
	wire.Spansets: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		p, err := programOf(q, req)
		if err != nil {
			return nil, err
		}
		t, err := b.Traces(ctx)
		if err != nil {
			return nil, err
		}
		traces, err := wire.DecodeIndexes(req.Traces, len(t.IDs))
		if err != nil {
			return nil, err
		}
		sets, err := p.Spansets(ctx, b, traces, req.Most)
		return &wire.Response{Spansets: sets}, err
	},
	wire.Metrics:         serveMetrics,
	wire.WeightedMetrics: serveMetrics,
	wire.Names: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		f, err := filterOf(q)
		if err != nil {
			return nil, err
		}
		n, err := tags.NewNames(req.Scope, f, req.Within)
		if err != nil {
			return nil, err
		}
		err = n.Observe(ctx, b, req.Only)
		return &wire.Response{Names: n.Answer(0)}, err
	},
	wire.Values: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		f, err := filterOf(q)
		if err != nil {
			return nil, err
		}
		if !req.Field.Known() {
			return nil, storage.ErrNotEvaluated // a field from a newer version
		}
		v, err := tags.NewValues(&req.Field, req.Everywhere, f, req.Within, req.Limit, req.Options.MaxBytes)
		if err != nil {
			return nil, err
		}
		if err := v.Observe(ctx, b, req.Only); err != nil {
			return nil, err
		}
		return &wire.Response{Values: v.Answer(ctx)}, ctx.Err()
	},
}

// maxPushdownPoints limits the points per series, whatever the request allows.
const maxPushdownPoints = 1 << 20

var errRequest = errors.New("invalid pushdown request: the query does not fit the kind of request")

// filterOf returns the filter of a query that consists of a single filter.
func filterOf(q *traceql.Query) (*traceql.Filter, error) {
	if q.Pipeline != nil && len(q.Pipeline.Stages) == 1 {
		if f, ok := q.Pipeline.Stages[0].(*traceql.Filter); ok {
			return f, nil
		}
	}
	return nil, errRequest
}

func serveTraces(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query, find func(*engine.Program, context.Context, storage.Batch, storage.Bitmap) ([]uint32, error)) (*wire.Response, error) {
	p, err := programOf(q, req)
	if err != nil {
		return nil, err
	}
	found, err := find(p, ctx, b, req.Only)
	return &wire.Response{Traces: wire.EncodeIndexes(found)}, err
}

func programOf(q *traceql.Query, req *wire.Request) (*engine.Program, error) {
	if q.Pipeline == nil {
		return nil, errRequest
	}
	return engine.New(q.Pipeline, req.Within)
}
