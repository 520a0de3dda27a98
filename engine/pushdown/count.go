package pushdown

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// copiesOfCounts is how often they are in memory in the end: as counted, as a MetricsPart, and encoded.
const copiesOfCounts = 3

// countHere is the other side of ObserveFar.
func countHere(ctx context.Context, batches []storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
	if req.Metrics == nil || len(req.Batches) != len(batches) {
		return nil, errRequest
	}
	req.Metrics.Query, req.Options.MaxPoints = q, min(req.Options.MaxPoints, maxPushdownPoints)
	m, err := metrics.New(req.Metrics, metrics.Options(req.Options))
	if err != nil {
		return nil, err
	}
	if len(req.Roots) > 0 { // then the querier counts single spans
		m = cmp.Or(m.TrustingRoots(), m)
	}
	for _, r := range req.Roots {
		roots := m.SplitRoots()
		if roots == nil {
			return nil, errRequest
		}
		roots.Set(r.Trace, r.Root)
	}
	rows, charged := 0, int64(0)
	for n, b := range batches {
		of := &req.Batches[n]
		if err := checkRows(ctx, of, b); err != nil {
			return nil, err
		}
		step, done := memory.Step(ctx)
		err := m.ObserveWithout(step, b, of.Only, of.Without)
		if done(); err != nil {
			return nil, err
		}
		more := max(0, copiesOfCounts*m.MemoryUsed()-charged)
		if err := memory.Of(ctx).Charge(more); err != nil {
			return nil, err
		}
		rows, charged = rows+b.Rows(), charged+more
	}
	part, err := m.Part(ctx)
	if err == nil && !m.IsCompare() && part.Cells() > rows { // compare() reads all columns
		return nil, storage.ErrNotEvaluated // the columns are smaller
	}
	return &wire.Response{Metrics: part}, err
}

// checkRows looks whether the traces and rows that are asked for can be in a batch.
func checkRows(ctx context.Context, r *wire.Rows, b storage.Batch) error {
	if r.Without != nil && !r.Without.IsSetOf(b.Rows()) {
		return fmt.Errorf("request of another process: a set of other rows than the %d of the batch", b.Rows())
	}
	if r.Only == nil {
		return nil
	}
	t, err := b.Traces(ctx)
	if err == nil && !r.Only.IsSetOf(len(t.IDs)) {
		err = fmt.Errorf("request of another process: a set of other traces than the %d of the batch", len(t.IDs))
	}
	return err
}

// CountEdges has the edges of a batch counted in the process that has it, and adds them to a table. If done is
// false it has added nothing, and the caller counts.
func CountEdges(ctx context.Context, b storage.Batch, to *minutes.Table) (done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request { return &wire.Request{What: wire.Edges} })
	if !done || err != nil {
		return done, err
	}
	if err := to.AddSeries(r.Edges); err != nil {
		return true, fmt.Errorf("answer of another process: %w", err)
	}
	return true, nil
}

// edgesHere is the other side of EdgesFar.
func edgesHere(ctx context.Context, b storage.Batch) (*wire.Response, error) {
	t := minutes.NewTable(minutes.Finest)
	if err := minutes.CountEdges(ctx, b, func(int) *minutes.Table { return t }); err != nil {
		return nil, err
	}
	return &wire.Response{Edges: t.Series()}, nil
}
