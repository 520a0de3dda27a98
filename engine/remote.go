package engine

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Request returns a pushdown request with the program's text and time range.
func (p *Program) Request(what string, only storage.Bitmap) *wire.Request {
	return &wire.Request{What: what, Query: p.text, Within: p.within, Only: only}
}

// pushDownPlaces is Match or MayMatch where the batch is.
func (p *Program) pushDownPlaces(ctx context.Context, what string, b storage.Batch, only storage.Bitmap) (places []uint32, done bool, err error) {
	if p.text == "" {
		return nil, false, nil // it is no TraceQL
	}
	r, done, err := wire.Call(ctx, b, func() *wire.Request { return p.Request(what, only) })
	if !done || err != nil {
		return nil, done, err
	}
	places, err = wire.DecodeIndexes(r.Traces, b.Rows()) // a trace has a row at least
	return places, true, err
}

// pushDownSpansets is Spansets where the batch is.
func (p *Program) pushDownSpansets(ctx context.Context, b storage.Batch, traces []uint32, most int) (sets [][]traceql.Spanset, done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request {
		return &wire.Request{What: wire.Spansets, Query: p.text, Within: p.within, Traces: wire.EncodeIndexes(traces), Most: most}
	})
	if !done || err != nil {
		return nil, done, err
	}
	if len(r.Spansets) != len(traces) {
		return nil, true, fmt.Errorf("another process has spans of %d traces, want %d", len(r.Spansets), len(traces))
	}
	return r.Spansets, true, nil
}
