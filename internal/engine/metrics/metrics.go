// Package metrics evaluates TraceQL metrics queries. An Aggregator counts spans by series and time step.
// It takes them from batches, from the rollups of a block, from a cached Partial, or from another process.
// The answer depends only on the spans, and not on how they were divided or in which order they came.
//
// If the groups of by() do not fit into memory, Passes has them counted in turn. table.go puts the results of several
// functions side by side.
//
// Package compare does the counting for compare(), and package timeseries builds the answer.
package metrics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Options are the limits of a metrics query. A zero field has its default.
type Options struct {
	MaxPoints int   // points per series; default 10,000
	MaxSeries int   // series per answer, unless the request sets a limit; default 1,000; see defaultSeries
	MaxBy     int   // attributes in by(); default unlimited
	MaxBytes  int64 // memory for one goroutine's counts; default 64 MiB
}

// Aggregator holds the counts of a running metrics query. It is not safe for concurrent use. Other
// goroutines each work on a Fork, which is merged periodically or at the end.
type Aggregator struct {
	query  *metricsQuery
	counts []counter // one for each of query.pipelines
}

// metricsQuery is the compiled query, which all forks share.
type metricsQuery struct {
	expr         traceql.MetricsExpr
	pipelines    []*metricsPipeline
	reads        []storage.Field // the columns to read, possibly with repeats
	steps        traceql.Steps
	maxExemplars int
	maxSeries    int
	after        *traceql.SeriesKey
	groups       traceql.GroupRange // those of this pass
	maxBytes     int64
	compares     bool // a pipeline is compare()

	// These fields are set by ForSource.
	forSource  bool
	needed     int    // how many of the first points the query needs
	inOnePoint uint64 // a span's start time if all spans fall into one point; otherwise 0

	// These fields are for pushdown.
	request    *traceql.MetricsRequest
	options    Options
	noPushdown atomic.Bool // set once the columns have turned out to be smaller than the counts
}

type metricsPipeline struct {
	*traceql.MetricsPipeline
	query      *metricsQuery
	program    *engine.Program
	repeats    bool                // the previous pipeline selects the same spans
	byNames    []string            // the names of the labels
	weighted   bool                // spans count by their weights; see weighted.go
	comparison *compare.Query      // nil unless the function is compare()
	roots      *compare.SplitRoots // for compare(); nil until SplitRoots is called
}

// counter counts spans for one pipeline.
type counter interface {
	// Count adds the spans in rows.
	Count(r *scan.Scan, rows storage.Bitmap) error
	// MemoryUsed estimates the size of the counter.
	MemoryUsed() int64
	// Part exports the counts. Load imports them into an empty counter.
	Part(ctx context.Context) (wire.CounterPart, error)
	Load(ctx context.Context, p *wire.CounterPart) error
}

// New compiles a metrics query. It returns a *traceql.RequestError if the request is invalid or exceeds a
// limit.
func New(req *traceql.MetricsRequest, o Options) (*Aggregator, error) {
	if req.Query == nil || req.Query.Metrics == nil {
		return nil, &traceql.RequestError{Field: "q", Reason: "is not a metrics query: it needs a function like rate() at its end"}
	}
	if err := req.Query.CheckHints(); err != nil {
		return nil, err
	}
	steps, err := req.Steps(cmp.Or(o.MaxPoints, 10_000))
	if err != nil {
		return nil, err
	}
	q := &metricsQuery{
		expr:         req.Query.Metrics,
		steps:        steps,
		maxExemplars: req.Exemplars,
		maxSeries:    req.MaxSeries,
		after:        req.After,
		groups:       allGroups,
		maxBytes:     min(cmp.Or(o.MaxBytes, 64<<20), 8<<30), // cells have 32-bit numbers
		request:      req, options: o,
	}
	if req.Instant {
		q.maxExemplars = 0
	}
	if req.Groups != nil {
		q.groups = *req.Groups
	}
	if err := q.compile(q.expr, o.MaxBy); err != nil {
		return nil, err
	}
	if req.Table != nil {
		if err := q.checkTable(); err != nil {
			return nil, err
		}
	}
	if q.maxSeries == 0 {
		q.maxSeries = q.defaultSeries(cmp.Or(o.MaxSeries, 1000))
	}
	m := &Aggregator{query: q}
	return m.Fork(), nil
}

// defaultSeries returns the size of a page, which is more than usual for some queries. compare() has a series for each
// value, and topk() has others at each point. Quantiles must cover the operations of a large system.
func (q *metricsQuery) defaultSeries(usual int) int {
	most := 10 * usual
	if q.compares || isRanked(q.expr) {
		return most
	}
	n := usual
	for _, p := range q.pipelines {
		n = max(n, len(p.Quantiles)*most/4)
	}
	return min(n, most)
}

// compile compiles the pipelines of an expression, from left to right.
func (q *metricsQuery) compile(e traceql.MetricsExpr, maxBy int) error {
	switch e := e.(type) {
	case *traceql.MetricsOp:
		if err := q.compile(e.L, maxBy); err != nil {
			return err
		}
		return q.compile(e.R, maxBy)
	case *traceql.MetricsPipeline:
		if maxBy > 0 && len(e.By) > maxBy {
			return &traceql.RequestError{Field: "q", Reason: fmt.Sprintf("by() has %d attributes, and %d are allowed (querier.max_by)", len(e.By), maxBy)}
		}
		p := &metricsPipeline{MetricsPipeline: e, query: q}
		p.repeats = len(q.pipelines) > 0 && q.pipelines[len(q.pipelines)-1].Pipeline.String() == e.Pipeline.String()
		for _, f := range e.By {
			p.byNames = append(p.byNames, f.String())
		}
		if p.countsDistinct() {
			q.reads = append(q.reads, storage.Field{Of: storage.OfWeight})
		} else if q.request.Query.Extrapolates() && e.Func != traceql.MinOverTime && e.Func != traceql.MaxOverTime {
			p.weighted, q.reads = true, append(q.reads, storage.Field{Of: storage.OfWeight})
		}
		var err error
		if p.program, err = engine.New(e.Pipeline, q.within()); err != nil {
			return err
		}
		if c := e.Compare; c != nil {
			q.compares = true
			p.comparison, err = compare.New(c, q.request.Query.Hints, q.steps, q.maxExemplars > 0, p.weighted, q.maxBytes)
		}
		q.pipelines = append(q.pipelines, p)
		q.reads = append(q.reads, storage.Field{Of: storage.OfStart})
		q.reads = append(q.reads, p.program.Columns()...)
		for _, f := range append(slices.Clip(e.By), e.Attr) {
			if f != nil {
				q.reads = append(q.reads, scan.Reads(f)...)
			}
		}
		return err
	}
	return nil
}

// within returns the range of start times that the query counts.
func (q *metricsQuery) within() storage.TimeRange {
	s := q.steps
	r := storage.TimeRange{End: s.First + uint64(s.Points-1)*s.Step + 1}
	if s.First >= s.Step {
		r.Start = s.First - s.Step + 1
	}
	return r
}

// Within returns the range of span start times that the query counts.
func (m *Aggregator) Within() storage.TimeRange { return m.query.within() }

// Steps returns the points of the answer.
func (m *Aggregator) Steps() traceql.Steps { return m.query.steps }

// Fork returns an empty Aggregator for the same query.
func (m *Aggregator) Fork() *Aggregator {
	out := &Aggregator{query: m.query, counts: make([]counter, len(m.query.pipelines))}
	for i, p := range m.query.pipelines {
		out.counts[i] = p.counter()
	}
	return out
}

func (p *metricsPipeline) counter() counter {
	if p.Compare != nil {
		return p.comparison.NewCounter()
	}
	return newSeriesCounter(p)
}

// MayMatch returns the traces that could count together with their spans in other batches; see
// engine.Program.MayMatch.
func (m *Aggregator) MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error) {
	var out storage.Bitmap
	for _, p := range m.query.pipelines {
		touched, err := p.program.MayMatchSet(ctx, b, only)
		if err != nil {
			return nil, err
		}
		if out == nil {
			out = touched
		}
		for i, w := range touched {
			out[i] |= w
		}
	}
	return out, nil
}

// Programs returns the compiled spanset pipelines of the query.
func (m *Aggregator) Programs() (list []*engine.Program) {
	for _, p := range m.query.pipelines {
		list = append(list, p.program)
	}
	return list
}

// Columns returns the columns that the query may read.
func (m *Aggregator) Columns() []storage.Field { return slices.Clip(m.query.reads) }

// Bytes returns an upper estimate of the bytes that Observe reads from storage.
func (m *Aggregator) Bytes(b storage.Batch) int64 { return scan.Bytes(b, m.query.reads) }

// Observe counts the spans of a batch that the query selects. If only is not nil, traces outside that set
// are skipped. If the query has exemplars, a batch of a block must stay readable until the last call of
// Answer. After an error, part of the batch may have been counted.
func (m *Aggregator) Observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	if _, remote := b.(storage.Evaluator); remote && m.query.pipelines[0].roots != nil {
		return m.observeWithRoots(ctx, b, only, m.query.pipelines[0].roots)
	}
	return m.observe(ctx, b, only)
}

// ObserveWithout is like Observe, but also skips a set of rows. The query must be PerSpan.
func (m *Aggregator) ObserveWithout(ctx context.Context, b storage.Batch, only, rows storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	return m.observeLocally(ctx, b, only, rows)
}

// mayCount reports whether a batch overlaps the query's time range.
func (q *metricsQuery) mayCount(b storage.Batch) bool {
	t, w := b.Times(), q.within()
	return t.MaxStart >= w.Start && t.MinStart < w.End
}

// observe counts a batch by pushdown if possible, and otherwise locally.
func (m *Aggregator) observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	part, done, err := m.pushDownCount(ctx, b, only)
	if err != nil {
		return err
	}
	if done {
		return m.Add(ctx, part)
	}
	return m.observeLocally(ctx, b, only, nil)
}

// observeLocally counts a batch by reading its columns. It skips the rows in without.
func (m *Aggregator) observeLocally(ctx context.Context, b storage.Batch, only, without storage.Bitmap) error {
	var scratch storage.Scratch
	defer scratch.Release() // runs after r.End
	ctx = storage.WithScratch(storage.WithFields(ctx, m.query.reads), &scratch)
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return err
	}
	defer r.End()
	return m.eachSelection(r, only, without, func(c counter, rows storage.Bitmap) error { return c.Count(r, rows) })
}

// eachSelection calls count for each pipeline that selects any rows.
func (m *Aggregator) eachSelection(r *scan.Scan, only, without storage.Bitmap, count func(c counter, rows storage.Bitmap) error) error {
	mark := r.Mark()
	defer r.Release(mark)
	var rows storage.Bitmap
	for i, p := range m.query.pipelines {
		if !p.repeats {
			r.Release(mark)
			var err error
			if rows, err = p.program.Rows(r, only); err != nil {
				return err
			}
			for i, w := range without {
				rows[i] &^= w
			}
		}
		if rows.Any() {
			if err := count(m.counts[i], rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// Merge adds the counts of a fork, and leaves the fork empty.
func (m *Aggregator) Merge(ctx context.Context, fork *Aggregator) error {
	for i, c := range fork.counts {
		fork.counts[i] = m.query.pipelines[i].counter()
		if t, ok := c.(*seriesCounter); ok && t.MemoryUsed() > m.counts[i].MemoryUsed() { // the smaller is added faster
			m.counts[i], c = c, m.counts[i]
		}
		if err := merge(ctx, m.counts[i], c); err != nil {
			return err
		}
	}
	return nil
}

// merge adds the counts of another counter of the same pipeline, which must not be used again.
func merge(ctx context.Context, to, from counter) error {
	if c, ok := to.(*compare.Counter); ok {
		return c.Merge(ctx, from.(*compare.Counter))
	}
	return to.(*seriesCounter).merge(ctx, from.(*seriesCounter))
}

// seriesCounters yields the counters, except that of compare().
func (m *Aggregator) seriesCounters(yield func(*seriesCounter) bool) {
	for _, c := range m.counts {
		if t, ok := c.(*seriesCounter); ok && !yield(t) {
			return
		}
	}
}

// lostExemplars reports whether a counter has dropped its exemplars.
func (m *Aggregator) lostExemplars() bool {
	for t := range m.seriesCounters {
		if t.lostExemplars() {
			return true
		}
	}
	return false
}

// Reads returns the fields that Observe may read from a batch; see engine.Program.Reads.
func (m *Aggregator) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	var out []storage.Field
	for _, p := range m.query.pipelines {
		if p.program.Excludes(ctx, b) {
			continue
		}
		out = slices.Concat(out, m.query.reads, p.program.ReadsIn(b))
		for _, f := range append(slices.Clip(p.By), p.Attr) {
			if f != nil {
				out = append(out, scan.Hints(f, b)...)
			}
		}
		if p.comparison != nil {
			out = append(out, p.comparison.Reads(b)...)
		}
	}
	return out
}
