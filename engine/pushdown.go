package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Batches of other processes are evaluated there: a request travels instead of columns.
// It is CBOR by the names of fields, as all between queriers.

// pushdownRequest is asked about a batch. What says which of the others count.
type pushdownRequest struct {
	What   string
	Query  string            // text of a pipeline, or of a filter
	Within storage.TimeRange // when spans start
	Only   storage.Bitmap    // of traces; nil: all

	Traces []byte // of spansets: places, packed
	Most   int

	Metrics *traceql.MetricsRequest // of metrics, with Query
	Options MetricsOptions

	Batches []CountedRows // of count, which is metrics of several batches
	Roots   []splitRoot

	Scope traceql.Scope // of names
	Field traceql.Field // of values, with those that follow
	Limit int

	Everywhere bool
}

// pushdownResponse is what became of a request.
type pushdownResponse struct {
	Traces   []byte // places, packed
	Spansets [][]traceql.Spanset
	Metrics  MetricsPart
	Edges    []minutes.Series
	Names    []traceql.ScopeNames
	Values   []traceql.Value
	Refused  *traceql.RequestError
}

// Encoding and Decoding are how queriers write what they say to each other.
var Encoding, Decoding = func() (cbor.EncMode, cbor.DecMode) {
	e, err := cbor.EncOptions{}.EncMode()
	if err != nil {
		panic(err) // constants
	}
	d, err := cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: 1 << 30, MaxMapPairs: 1 << 20, MaxNestedLevels: 256}.DecMode()
	if err != nil {
		panic(err)
	}
	return e, d
}()

// pushDown has a request answered where the batch is. done is false if b is here, or if the
// other process cannot answer: then the caller does. with are more batches of its source.
func pushDown(ctx context.Context, b storage.Batch, req func() *pushdownRequest, with ...storage.Batch) (r *pushdownResponse, done bool, err error) {
	e, ok := b.(storage.Evaluator)
	if !ok {
		return nil, false, nil
	}
	ask, err := Encoding.Marshal(req())
	if err != nil {
		return nil, true, err
	}
	raw, err := e.Evaluate(ctx, ask, with...)
	if errors.Is(err, storage.ErrNotEvaluated) {
		return nil, false, nil
	}
	if err != nil {
		return nil, true, err
	}
	r = new(pushdownResponse)
	if err := Decoding.Unmarshal(raw, r); err != nil {
		return nil, true, fmt.Errorf("answer of another process: %w", err)
	}
	if r.Refused != nil {
		return nil, true, r.Refused
	}
	return r, true, nil
}

func encodePlaces(places []uint32) []byte {
	out := make([]byte, 0, 4*len(places))
	for _, p := range places {
		out = binary.LittleEndian.AppendUint32(out, p)
	}
	return out
}

// decodePlaces returns places among n traces. They must ascend.
func decodePlaces(b []byte, n int) ([]uint32, error) {
	if len(b) == 0 {
		return nil, nil
	}
	out := make([]uint32, len(b)/4)
	for i := range out {
		out[i] = binary.LittleEndian.Uint32(b[4*i:])
		if int(out[i]) >= n || i > 0 && out[i] <= out[i-1] {
			return nil, fmt.Errorf("places of another process: trace %d of %d", out[i], n)
		}
	}
	return out, nil
}

// pushDownPlaces is Match or MayMatch where the batch is.
func (p *Program) pushDownPlaces(ctx context.Context, what string, b storage.Batch, only storage.Bitmap) (places []uint32, done bool, err error) {
	if p.text == "" {
		return nil, false, nil // it is no TraceQL
	}
	r, done, err := pushDown(ctx, b, func() *pushdownRequest {
		return &pushdownRequest{What: what, Query: p.text, Within: p.within, Only: only}
	})
	if !done || err != nil {
		return nil, done, err
	}
	places, err = decodePlaces(r.Traces, b.Rows()) // a trace has a row at least
	return places, true, err
}

// pushDownSpansets is Spansets where the batch is.
func (p *Program) pushDownSpansets(ctx context.Context, b storage.Batch, traces []uint32, most int) (sets [][]traceql.Spanset, done bool, err error) {
	r, done, err := pushDown(ctx, b, func() *pushdownRequest {
		return &pushdownRequest{What: "spansets", Query: p.text, Within: p.within, Traces: encodePlaces(traces), Most: most}
	})
	if !done || err != nil {
		return nil, done, err
	}
	if len(r.Spansets) != len(traces) {
		return nil, true, fmt.Errorf("another process has spans of %d traces, want %d", len(r.Spansets), len(traces))
	}
	return r.Spansets, true, nil
}

// pushDownCount has a batch counted where it is.
func (m *Metrics) pushDownCount(ctx context.Context, b storage.Batch, only storage.Bitmap) (part MetricsPart, done bool, err error) {
	if m.query.noPushdown.Load() {
		return nil, false, nil
	}
	r, done, err := pushDown(ctx, b, func() *pushdownRequest {
		return &pushdownRequest{What: "metrics", Query: m.query.request.Query.String(), Only: only, Metrics: m.query.request, Options: m.query.options}
	})
	if err != nil {
		return nil, done, err
	}
	if !done {
		if _, far := b.(storage.Evaluator); far {
			m.query.noPushdown.Store(true)
		}
		return nil, false, nil
	}
	return r.Metrics, true, nil
}

// cells is how many numbers there are by series and point.
func (m MetricsPart) cells() (n int) {
	for i := range m {
		n += len(m[i].Spans) + len(m[i].Best) + len(m[i].Sums)
		for k := range m[i].Compared {
			n += len(m[i].Compared[k].Counts) + len(m[i].Compared[k].Totals)
		}
	}
	return n
}

// pushDownObserve is Observe where the batch is.
func (n *Names) pushDownObserve(ctx context.Context, b storage.Batch, only storage.Bitmap) (done bool, err error) {
	r, done, err := pushDown(ctx, b, func() *pushdownRequest {
		req := &pushdownRequest{What: "names", Query: n.filter.text, Within: n.filter.within, Only: only}
		if len(n.places) == 1 {
			for _, s := range scopes {
				if s.place == n.places[0] {
					req.Scope = s.scope
				}
			}
		}
		return req
	})
	if !done || err != nil {
		return done, err
	}
	for _, list := range r.Names {
		for _, s := range scopes {
			if s.scope != list.Scope {
				continue
			}
			for _, name := range list.Names {
				n.found[storage.Field{Of: s.place, Key: name}] = struct{}{}
			}
		}
	}
	return true, nil
}

// pushDownObserve is Observe where the batch is.
func (v *Values) pushDownObserve(ctx context.Context, b storage.Batch, only storage.Bitmap) (done bool, err error) {
	r, done, err := pushDown(ctx, b, func() *pushdownRequest {
		return &pushdownRequest{What: "values", Query: v.filter.text, Within: v.filter.within, Only: only, Field: *v.field, Everywhere: v.everywhere, Limit: v.texts.limit, Options: MetricsOptions{MaxBytes: v.maxBytes}}
	})
	if !done || err != nil {
		return done, err
	}
	for i := range r.Values {
		v.add(&r.Values[i])
	}
	return true, cmp.Or(ctx.Err(), v.checkMemory())
}
