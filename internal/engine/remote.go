package engine

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Request returns a pushdown request with the program's text and time range.
func (p *Program) Request(what string, only storage.Bitmap) *wire.Request {
	return &wire.Request{What: what, Query: p.text, Within: p.within, Only: only}
}

// pushDownTraces runs Match or MayMatch in the process that holds the batch.
func (p *Program) pushDownTraces(ctx context.Context, what string, b storage.Batch, only storage.Bitmap) (places []uint32, done bool, err error) {
	if p.text == "" {
		return nil, false, nil // a Jaeger search has no TraceQL text
	}
	r, done, err := wire.Call(ctx, b, func() *wire.Request { return p.Request(what, only) })
	if !done || err != nil {
		return nil, done, err
	}
	places, err = wire.DecodeIndexes(r.Traces, b.Rows()) // there are no more traces than rows
	return places, true, err
}

// pushDownSpansets runs Spansets in the process that holds the batch.
func (p *Program) pushDownSpansets(ctx context.Context, b storage.Batch, traces []uint32, most int) (sets [][]traceql.Spanset, done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request {
		return &wire.Request{What: wire.Spansets, Query: p.text, Within: p.within, Traces: wire.EncodeIndexes(traces), Most: most}
	})
	if !done || err != nil {
		return nil, done, err
	}
	if len(r.Spansets) != len(traces) {
		return nil, true, fmt.Errorf("invalid pushdown response: spansets of %d traces, want %d", len(r.Spansets), len(traces))
	}
	return r.Spansets, true, nil
}
