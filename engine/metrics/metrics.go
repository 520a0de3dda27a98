// Package metrics evaluates TraceQL metrics queries. An Aggregator counts spans by series and time step.
// It takes them from batches, from the rollups of a block, from a cached Partial, or from another process.
// The answer depends only on the spans, and not on how they were divided or in which order they came.
//
// Package compare does the counting for compare(), and package timeseries builds the answer.
package metrics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/compare"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/engine/timeseries"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Options bound metrics queries. What is 0 has its default.
type Options struct {
	MaxPoints int   // of a series; 10,000
	MaxSeries int   // of an answer, unless the request says how many; 1,000, ten times as many for compare()
	MaxBy     int   // attributes in by(); no bound
	MaxBytes  int64 // for what one goroutine counts, and an eighth more for a moment; 64 MiB
}

// Aggregator is a metrics query under way: what it has counted so far. Only one goroutine
// may use it at a time; others work on a Fork, which is merged at the end, or now and
// then. The answer depends on the spans alone, not on how they were divided.
type Aggregator struct {
	query  *metricsQuery
	counts []counter // one for each of query.pipelines
}

// metricsQuery is what does not change while spans are counted.
type metricsQuery struct {
	expr         traceql.MetricsExpr
	pipelines    []*metricsPipeline
	reads        []storage.Field // columns, some perhaps more than once
	steps        traceql.Steps
	maxExemplars int
	maxSeries    int
	after        *traceql.SeriesKey
	maxBytes     int64
	compares     bool // a pipeline is compare()

	// Of what one source contributes, see OfSource.
	ofSource   bool
	needed     int    // of its points, the first ones
	inOnePoint uint64 // when a span starts, if the same point has all others; 0: there may be several
	// related is when the spans of the source start that filters select from, if that matters: see relatesSpans.
	related storage.TimeRange

	// Of batches in other processes.
	request    *traceql.MetricsRequest
	options    Options
	noPushdown atomic.Bool // they are counted here: columns are smaller than what is counted
}

type metricsPipeline struct {
	*traceql.MetricsPipeline
	query      *metricsQuery
	program    *engine.Program
	comparison *compare.Query      // nil unless the function is compare()
	roots      *compare.SplitRoots // of compare(), if they were asked for
}

// counter counts spans for one pipeline.
type counter interface {
	// Count adds the spans in rows.
	Count(r *scan.Scan, rows storage.Bitmap) error
	// MemoryUsed is about what the counter takes.
	MemoryUsed() int64
	// Result returns a series for each combination of labels. The counter can go on.
	Result(ctx context.Context) ([]timeseries.Series, error)
	// Part returns what is counted; load fills an empty counter with it.
	Part(ctx context.Context) (wire.CounterPart, error)
	Load(ctx context.Context, p *wire.CounterPart) error
}

// New makes a metrics query ready. What the request asks for and cannot have is
// a *traceql.RequestError.
func New(req *traceql.MetricsRequest, o Options) (*Aggregator, error) {
	if req.Query == nil || req.Query.Metrics == nil {
		return nil, &traceql.RequestError{Field: "q", Reason: "is no metrics query: it needs a function like rate() at its end"}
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
		maxBytes:     cmp.Or(o.MaxBytes, 64<<20),
		request:      req, options: o,
	}
	if req.Instant {
		q.maxExemplars = 0
	}
	if q.maxSeries == 0 {
		q.maxSeries = cmp.Or(o.MaxSeries, 1000)
		if p, ok := q.expr.(*traceql.MetricsPipeline); ok && p.Compare != nil {
			q.maxSeries *= 10 // one for each value
		}
	}
	if err := q.compile(q.expr, o.MaxBy); err != nil {
		return nil, err
	}
	m := &Aggregator{query: q}
	return m.Fork(), nil
}

// compile makes the pipelines of an expression ready, in the order in which evaluate
// needs them.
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
		var err error
		if p.program, err = engine.New(e.Pipeline, q.within()); err != nil {
			return err
		}
		if c := e.Compare; c != nil {
			q.compares = true
			p.comparison, err = compare.New(c, q.steps, q.maxExemplars > 0, q.maxBytes)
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

// within is when spans start that count.
func (q *metricsQuery) within() storage.TimeRange {
	s := q.steps
	r := storage.TimeRange{End: s.First + uint64(s.Points-1)*s.Step + 1}
	if s.First >= s.Step {
		r.Start = s.First - s.Step + 1
	}
	return r
}

// Within is when spans start that the query looks at.
func (m *Aggregator) Within() storage.TimeRange { return m.query.within() }

// Steps are the points of the answer.
func (m *Aggregator) Steps() traceql.Steps { return m.query.steps }

// Fork returns the same query with nothing counted.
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

// MayMatch returns the traces that could count if they have other spans elsewhere, see
// Program.MayMatch.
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

// Bytes estimates what Observe reads of files, at most.
func (m *Aggregator) Bytes(b storage.Batch) int64 { return scan.Bytes(b, m.query.reads) }

// Observe counts the spans of a batch that the query selects. only, if it is not nil,
// is a set of traces: the others are passed over. With exemplars, a batch that lies in
// files must stay readable until the last Answer. After an error a part of it may be
// counted.
func (m *Aggregator) Observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	if _, far := b.(storage.Evaluator); far && m.query.pipelines[0].roots != nil {
		return m.observeWithRoots(ctx, b, only, m.query.pipelines[0].roots)
	}
	return m.observe(ctx, b, only)
}

// ObserveWithout is Observe of a query that is PerSpan, which passes over a set of rows too.
func (m *Aggregator) ObserveWithout(ctx context.Context, b storage.Batch, only, rows storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	return m.observeHere(ctx, b, only, rows)
}

// mayCount reports whether a batch has spans of the time of the query.
func (q *metricsQuery) mayCount(b storage.Batch) bool {
	t, w := b.Times(), q.within()
	return t.MaxStart >= w.Start && t.MinStart < w.End
}

// observe counts a batch where it is, or else here.
func (m *Aggregator) observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error {
	part, done, err := m.pushDownCount(ctx, b, only)
	if err != nil {
		return err
	}
	if done {
		return m.Add(ctx, part)
	}
	return m.observeHere(ctx, b, only, nil)
}

// observeHere reads the columns of a batch. without are rows that do not count.
func (m *Aggregator) observeHere(ctx context.Context, b storage.Batch, only, without storage.Bitmap) error {
	var scratch storage.Scratch
	defer scratch.Release() // behind r.done
	ctx = storage.WithScratch(storage.WithFields(ctx, m.query.reads), &scratch)
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return err
	}
	defer r.End()
	return m.eachSelection(r, only, without, func(c counter, rows storage.Bitmap) error { return c.Count(r, rows) })
}

// eachSelection calls count with the rows that each pipeline selects, if there are any.
func (m *Aggregator) eachSelection(r *scan.Scan, only, without storage.Bitmap, count func(c counter, rows storage.Bitmap) error) error {
	for i, p := range m.query.pipelines {
		mark := r.Mark()
		rows, err := p.program.Rows(r, only)
		if err != nil {
			return err
		}
		for i, w := range without {
			rows[i] &^= w
		}
		if rows.Any() {
			if err := count(m.counts[i], rows); err != nil {
				return err
			}
		}
		r.Release(mark)
	}
	return nil
}

// Merge adds what a fork has counted, and leaves it with nothing.
func (m *Aggregator) Merge(ctx context.Context, fork *Aggregator) error {
	for i, c := range fork.counts {
		fork.counts[i] = m.query.pipelines[i].counter()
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

// evaluate returns the series of the query's expression, from what is counted so far.
func (m *Aggregator) evaluate(ctx context.Context) ([]timeseries.Series, error) {
	next := -1
	return timeseries.Evaluate(ctx, m.query.expr, func() ([]timeseries.Series, error) {
		next++
		return m.counts[next].Result(ctx)
	})
}

// Answer returns the series of what is counted so far, sorted by labels, and Truncated
// and Next if limits left some of them out. Counting can go on.
func (m *Aggregator) Answer(ctx context.Context) (*traceql.MetricsAnswer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	series, err := m.evaluate(ctx)
	if err != nil {
		return nil, err
	}
	if series, err = timeseries.DropEmpty(ctx, series); err != nil {
		return nil, err
	}
	if err := timeseries.Sort(ctx, series); err != nil {
		return nil, err
	}
	all := len(series)
	from, err := timeseries.FirstAfter(ctx, series, m.query.after)
	if err != nil {
		return nil, err
	}
	out := &traceql.MetricsAnswer{}
	var lacks []string
	if to := from + m.query.maxSeries; to < all {
		series = series[:to]
		out.Next = &traceql.SeriesKey{Nth: uint32(to), Hash: timeseries.HashLabels(series[to-1].Labels)}
		lacks = append(lacks, fmt.Sprintf("there are %d series, and only %d to %d are here; use topk() or fewer attributes in by()", all, from+1, to))
	}
	for _, c := range m.counts {
		if t, ok := c.(*seriesCounter); ok {
			lack, err := t.truncation()
			if err != nil {
				return nil, err
			}
			if lack != "" && !slices.Contains(lacks, lack) {
				lacks = append(lacks, lack)
			}
		}
	}
	out.Truncated = strings.Join(lacks, "; ")
	out.Series, err = timeseries.Answer(ctx, series[from:], m.query.steps, m.query.maxExemplars)
	return out, err
}

// Reads returns the fields that Observe may read of a batch, as Program.Reads does.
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
