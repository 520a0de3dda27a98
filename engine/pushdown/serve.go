// Package pushdown evaluates queries for other processes. An ingester runs Evaluate on its own batches, so
// that it sends a small result to the querier instead of columns. Package wire defines the messages.
package pushdown

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/tags"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redact"
)

// Evaluate answers what the same functions of another process ask about a batch here, or about
// several, see storage.Evaluator.
func Evaluate(ctx context.Context, batches []storage.Batch, ask []byte) ([]byte, error) {
	var req wire.Request
	if err := wire.Decoding.Unmarshal(ask, &req); err != nil {
		return nil, fmt.Errorf("request of another process: %w", err)
	}
	if req.What == redact.What {
		batches, ask, err := redact.Open(batches, ask)
		if err != nil {
			return nil, err
		}
		return Evaluate(ctx, batches, ask)
	}
	if req.Most < 0 {
		return nil, fmt.Errorf("request of another process: it wants %d spans", req.Most)
	}
	r, err := answer(ctx, &req, batches)
	var refused *traceql.RequestError
	if errors.As(err, &refused) {
		r = &wire.Response{Refused: refused}
	} else if err != nil {
		return nil, err
	}
	return wire.Encoding.Marshal(r)
}

func answer(ctx context.Context, req *wire.Request, batches []storage.Batch) (*wire.Response, error) {
	if req.What == wire.Edges {
		return edgesHere(ctx, batches[0])
	}
	evaluate := evaluators[req.What]
	if evaluate == nil && req.What != wire.Count {
		return nil, storage.ErrNotEvaluated // of a newer version
	}
	query, err := traceql.ParseSent(req.Query)
	if err != nil {
		return nil, fmt.Errorf("query of another process: %w", err)
	}
	if req.What == wire.Count {
		return countHere(ctx, batches, req, query)
	}
	if err := checkRows(ctx, &wire.Rows{Only: req.Only}, batches[0]); err != nil {
		return nil, err
	}
	return evaluate(ctx, batches[0], req, query)
}

// evaluators answer TraceQL about one batch.
var evaluators = map[string]func(context.Context, storage.Batch, *wire.Request, *traceql.Query) (*wire.Response, error){
	wire.Match: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		return places(ctx, b, req, q, (*engine.Program).Match)
	},
	wire.MayMatch: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		return places(ctx, b, req, q, (*engine.Program).MayMatch)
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
	wire.Metrics: func(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
		req.Batches = []wire.Rows{{Only: req.Only}}
		return countHere(ctx, []storage.Batch{b}, req, q)
	},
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
			return nil, storage.ErrNotEvaluated // of a newer version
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

// maxPushdownPoints is how many points a series may have at most, whatever a request says.
const maxPushdownPoints = 1 << 20

var errRequest = errors.New("request of another process: its query does not fit what it asks for")

// filterOf returns the filter that is all of a query.
func filterOf(q *traceql.Query) (*traceql.Filter, error) {
	if q.Pipeline != nil && len(q.Pipeline.Stages) == 1 {
		if f, ok := q.Pipeline.Stages[0].(*traceql.Filter); ok {
			return f, nil
		}
	}
	return nil, errRequest
}

func places(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query, find func(*engine.Program, context.Context, storage.Batch, storage.Bitmap) ([]uint32, error)) (*wire.Response, error) {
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
