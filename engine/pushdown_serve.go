package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redact"
)

// Evaluate answers what the same functions of another process ask about a batch here, or about
// several, see storage.Evaluator.
func Evaluate(ctx context.Context, batches []storage.Batch, ask []byte) ([]byte, error) {
	var req pushdownRequest
	if err := Decoding.Unmarshal(ask, &req); err != nil {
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
	r, err := req.answer(ctx, batches)
	var refused *traceql.RequestError
	if errors.As(err, &refused) {
		r = &pushdownResponse{Refused: refused}
	} else if err != nil {
		return nil, err
	}
	return Encoding.Marshal(r)
}

func (req *pushdownRequest) answer(ctx context.Context, batches []storage.Batch) (*pushdownResponse, error) {
	if req.What == whatEdges {
		return edgesHere(ctx, batches[0])
	}
	evaluate := evaluators[req.What]
	if evaluate == nil && req.What != whatCount {
		return nil, storage.ErrNotEvaluated // of a newer version
	}
	query, err := traceql.ParseSent(req.Query)
	if err != nil {
		return nil, fmt.Errorf("query of another process: %w", err)
	}
	if req.What == whatCount {
		return countHere(ctx, batches, req, query)
	}
	if err := (&CountedRows{Only: req.Only}).check(ctx, batches[0]); err != nil {
		return nil, err
	}
	return evaluate(ctx, batches[0], req, query)
}

// evaluators answer TraceQL about one batch.
var evaluators = map[string]func(context.Context, storage.Batch, *pushdownRequest, *traceql.Query) (*pushdownResponse, error){
	"match": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		return places(ctx, b, req, q, (*Program).Match)
	},
	"touch": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		return places(ctx, b, req, q, (*Program).MayMatch)
	},
	"spansets": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		p, err := programOf(q, req)
		if err != nil {
			return nil, err
		}
		t, err := b.Traces(ctx)
		if err != nil {
			return nil, err
		}
		traces, err := decodePlaces(req.Traces, len(t.IDs))
		if err != nil {
			return nil, err
		}
		sets, err := p.Spansets(ctx, b, traces, req.Most)
		return &pushdownResponse{Spansets: sets}, err
	},
	"metrics": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		req.Batches = []CountedRows{{Only: req.Only}}
		return countHere(ctx, []storage.Batch{b}, req, q)
	},
	"names": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		f, err := filterOf(q)
		if err != nil {
			return nil, err
		}
		n, err := NewNames(req.Scope, f, req.Within)
		if err != nil {
			return nil, err
		}
		err = n.Observe(ctx, b, req.Only)
		return &pushdownResponse{Names: n.Answer(0)}, err
	},
	"values": func(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
		f, err := filterOf(q)
		if err != nil {
			return nil, err
		}
		if !req.Field.Known() {
			return nil, storage.ErrNotEvaluated // of a newer version
		}
		v, err := NewValues(&req.Field, req.Everywhere, f, req.Within, req.Limit, req.Options.MaxBytes)
		if err != nil {
			return nil, err
		}
		if err := v.Observe(ctx, b, req.Only); err != nil {
			return nil, err
		}
		return &pushdownResponse{Values: v.Answer(ctx)}, ctx.Err()
	},
}

// maxPushdownPoints is how many points a series may have at most, whatever a request says.
const maxPushdownPoints = 1 << 20

var errRequest = errors.New("request of another process: its query does not fit what it asks for")

func programOf(q *traceql.Query, req *pushdownRequest) (*Program, error) {
	if q.Pipeline == nil {
		return nil, errRequest
	}
	return New(q.Pipeline, req.Within)
}

// filterOf returns the filter that is all of a query.
func filterOf(q *traceql.Query) (*traceql.Filter, error) {
	if q.Pipeline != nil && len(q.Pipeline.Stages) == 1 {
		if f, ok := q.Pipeline.Stages[0].(*traceql.Filter); ok {
			return f, nil
		}
	}
	return nil, errRequest
}

func places(ctx context.Context, b storage.Batch, req *pushdownRequest, q *traceql.Query, find func(*Program, context.Context, storage.Batch, storage.Bitmap) ([]uint32, error)) (*pushdownResponse, error) {
	p, err := programOf(q, req)
	if err != nil {
		return nil, err
	}
	found, err := find(p, ctx, b, req.Only)
	return &pushdownResponse{Traces: encodePlaces(found)}, err
}
