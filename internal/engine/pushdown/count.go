package pushdown

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// copiesOfCounts is how many times the counts are in memory at the end: in the aggregator, as a
// wire.MetricsPart, and encoded.
const copiesOfCounts = 3

// serveMetrics is serveCount for a request about one batch.
func serveMetrics(ctx context.Context, b storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
	req.Batches = []wire.Rows{{Only: req.Only}}
	return serveCount(ctx, []storage.Batch{b}, req, q)
}

// serveCount answers the requests of metrics.Aggregator.Observe and ObserveRemote.
func serveCount(ctx context.Context, batches []storage.Batch, req *wire.Request, q *traceql.Query) (*wire.Response, error) {
	if req.Metrics == nil || len(req.Batches) != len(batches) {
		return nil, errRequest
	}
	req.Metrics.Query, req.Options.MaxPoints = q, min(req.Options.MaxPoints, maxPushdownPoints)
	m, err := metrics.New(req.Metrics, metrics.Options(req.Options))
	if err != nil {
		return nil, err
	}
	if len(req.Roots) > 0 { // the querier sends roots only if it counts span by span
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
	if err == nil && !m.IsCompare() && part.Cells() > rows { // compare() would have to fetch every column
		return nil, storage.ErrNotEvaluated // sending the columns is cheaper
	}
	return &wire.Response{Metrics: part}, err
}

// checkRows returns an error if the bitmaps of a request do not fit the batch.
func checkRows(ctx context.Context, r *wire.Rows, b storage.Batch) error {
	if r.Without != nil && !r.Without.IsSetOf(b.Rows()) {
		return fmt.Errorf("invalid pushdown request: its bitmap does not fit the %d rows of the batch", b.Rows())
	}
	if r.Only == nil {
		return nil
	}
	t, err := b.Traces(ctx)
	if err == nil && !r.Only.IsSetOf(len(t.IDs)) {
		err = fmt.Errorf("invalid pushdown request: its bitmap does not fit the %d traces of the batch", len(t.IDs))
	}
	return err
}

// CountEdges asks the process that holds a batch to count its service graph edges, and adds them to a
// table. If only is not nil, it selects the traces. If done is false, nothing was added and the caller must
// count them.
//
// Edges need about twenty columns, so pushdown pays. Operations need six, which are smaller than their
// series.
func CountEdges(ctx context.Context, b storage.Batch, only storage.Bitmap, to *rollups.Table) (done bool, err error) {
	r, done, err := wire.Call(ctx, b, func() *wire.Request { return &wire.Request{What: wire.Edges, Only: only} })
	if !done || err != nil {
		return done, err
	}
	if !r.PackedEdges.Valid() {
		return true, errors.New("invalid pushdown response: malformed edges")
	}
	to.Add(r.PackedEdges)
	return true, nil
}

// serveEdges answers the request of CountEdges.
func serveEdges(ctx context.Context, b storage.Batch, only storage.Bitmap) (*wire.Response, error) {
	if err := checkRows(ctx, &wire.Rows{Only: only}, b); err != nil {
		return nil, err
	}
	t := rollups.NewTable(rollups.Finest)
	err := rollups.CountEdges(ctx, b, func(at int) *rollups.Table {
		if only != nil && !only.Has(at) {
			return nil
		}
		return t
	})
	if err != nil {
		return nil, err
	}
	return &wire.Response{PackedEdges: t.Pack()}, nil
}
