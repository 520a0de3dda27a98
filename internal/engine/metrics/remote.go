package metrics

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/storage"
)

// ObserveRemote has several batches of one source counted by the process that holds them. If done is
// false, nothing was counted and the caller must pass each batch to Observe.
func (m *Aggregator) ObserveRemote(ctx context.Context, batches []storage.Batch, rows []wire.Rows) (done bool, err error) {
	q := m.query
	if q.noPushdown.Load() {
		return false, nil
	}
	req := &wire.Request{What: q.requestName(wire.Count, wire.WeightedCount), Query: q.request.Query.String(), Metrics: q.request, Options: wire.Options(q.options)}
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
		for t, root := range q.pipelines[0].roots.Lookup(traces.IDs) {
			if root != nil {
				req.Roots = append(req.Roots, wire.SplitRoot{Trace: traces.IDs[t], Root: *root})
			}
		}
	}
	if len(asked) == 0 {
		return true, nil
	}
	r, done, err := wire.Call(ctx, asked[0], func() *wire.Request { return req }, asked[1:]...)
	if !done || err != nil {
		return done, err
	}
	return true, m.Add(ctx, r.Metrics)
}

// requestName chooses the name of a pushdown request.
func (q *metricsQuery) requestName(plain, weighted string) string {
	if q.request.Query.Extrapolates() {
		return weighted
	}
	return plain
}

// pushDownCount has one batch counted by the process that holds it.
func (m *Aggregator) pushDownCount(ctx context.Context, b storage.Batch, only storage.Bitmap) (part wire.MetricsPart, done bool, err error) {
	if m.query.noPushdown.Load() {
		return nil, false, nil
	}
	r, done, err := wire.Call(ctx, b, func() *wire.Request {
		return &wire.Request{What: m.query.requestName(wire.Metrics, wire.WeightedMetrics), Query: m.query.request.Query.String(), Only: only, Metrics: m.query.request, Options: wire.Options(m.query.options)}
	})
	if err != nil {
		return nil, done, err
	}
	if !done {
		if _, remote := b.(storage.Evaluator); remote {
			m.query.noPushdown.Store(true)
		}
		return nil, false, nil
	}
	return r.Metrics, true, nil
}

// observeWithRoots is Observe for a remote batch in a compare(). The other process does not know the roots
// of split traces, so the root fields of those traces are counted here.
func (m *Aggregator) observeWithRoots(ctx context.Context, b storage.Batch, only storage.Bitmap, known *compare.SplitRoots) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	roots := known.Lookup(traces.IDs)
	whole, split := storage.NewBitmap(len(traces.IDs)), storage.NewBitmap(len(traces.IDs))
	for t := range traces.IDs {
		switch {
		case only != nil && !only.Has(t):
		case roots != nil && roots[t] != nil:
			split.Set(t)
		default:
			whole.Set(t)
		}
	}
	if !split.Any() {
		return m.observe(ctx, b, only)
	}
	if whole.Any() {
		if err := m.observe(ctx, b, whole); err != nil {
			return err
		}
	}
	part, done, err := m.pushDownCount(ctx, b, split)
	if err != nil {
		return err
	}
	if done {
		for i := range part {
			part[i].Compared = slices.DeleteFunc(part[i].Compared, func(f wire.ComparedPart) bool { return scan.IsTraceField(f.Field.Intrinsic) })
		}
		if err := m.Add(ctx, part); err != nil {
			return err
		}
		c := m.counts[0].(*compare.Counter)
		c.RootsOnly = true
		defer func() { c.RootsOnly = false }()
	}
	return m.observeLocally(ctx, b, split, nil)
}
