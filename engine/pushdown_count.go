package engine

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// Another process counts many batches for one answer. Those of single batches repeat the same series, and
// of compare() the same values, which cost more to send than to count.
const whatCount = "count"

// CountedRows says what counts of a batch, as for Metrics.ObserveWithout.
type CountedRows struct {
	Only    storage.Bitmap // traces; nil: all
	Without storage.Bitmap // rows; nil: none
}

// splitRoot is an entry of SplitRoots.
type splitRoot struct {
	Trace trace.ID
	Root  Root
}

// ObserveFar has some batches of one source counted in the process that has them. If done is false it has
// counted nothing, and each is left to Observe.
func (m *Metrics) ObserveFar(ctx context.Context, batches []storage.Batch, rows []CountedRows) (done bool, err error) {
	q := m.query
	if q.noPushdown.Load() {
		return false, nil
	}
	req := &pushdownRequest{What: whatCount, Query: q.request.Query.String(), Metrics: q.request, Options: q.options}
	var asked []storage.Batch
	for n, b := range batches {
		if only := rows[n].Only; !q.mayCount(b) || only != nil && !only.Any() {
			continue
		}
		asked, req.Batches = append(asked, b), append(req.Batches, rows[n])
		traces, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return true, err
		}
		for t, root := range q.pipelines[0].roots.of(traces.IDs) {
			if root != nil {
				req.Roots = append(req.Roots, splitRoot{traces.IDs[t], *root})
			}
		}
	}
	if len(asked) == 0 {
		return true, nil
	}
	r, done, err := pushDown(ctx, asked[0], func() *pushdownRequest { return req }, asked[1:]...)
	if !done || err != nil {
		return done, err
	}
	return true, m.Add(ctx, r.Metrics)
}

// copiesOfCounts is how often they are in memory in the end: as counted, as a MetricsPart, and encoded.
const copiesOfCounts = 3

// countHere is the other side of ObserveFar.
func countHere(ctx context.Context, batches []storage.Batch, req *pushdownRequest, q *traceql.Query) (*pushdownResponse, error) {
	if req.Metrics == nil || len(req.Batches) != len(batches) {
		return nil, errRequest
	}
	req.Metrics.Query, req.Options.MaxPoints = q, min(req.Options.MaxPoints, maxPushdownPoints)
	m, err := NewMetrics(req.Metrics, req.Options)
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
		if err := of.check(ctx, b); err != nil {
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
	if err == nil && !m.query.compares && part.cells() > rows { // compare() reads all columns
		return nil, storage.ErrNotEvaluated // the columns are smaller
	}
	return &pushdownResponse{Metrics: part}, err
}

// check looks whether the traces and rows that are asked for can be in a batch.
func (r *CountedRows) check(ctx context.Context, b storage.Batch) error {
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
