package offline

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Selection is a compiled TraceQL search with its time range.
type Selection struct {
	query       *traceql.Query
	program     *engine.Program
	within      storage.TimeRange
	wholeTraces bool
}

// NewSelection selects the spans that a search matches. With wholeTraces it selects all spans of their traces,
// including those outside the time range.
func NewSelection(text string, within storage.TimeRange, wholeTraces bool) (s *Selection, err error) {
	s = &Selection{within: within, wholeTraces: wholeTraces}
	if text = strings.TrimSpace(bom.Decode(text)); text == "" {
		return nil, errors.New("the query is empty: use {} to select every span")
	}
	if s.query, err = traceql.Parse(text); err != nil {
		return nil, err
	}
	if s.query.Pipeline == nil {
		return nil, errors.New("this is a metrics query, which selects no spans: leave out the function, such as rate()")
	}
	s.program, err = engine.New(s.query.Pipeline, within)
	return s, err
}

// Sink receives selected spans.
type Sink struct {
	// Add gets each span once, in no particular order. It may keep the span's bytes.
	Add func(*Span) error
	// Progress, if not nil, gets the number of stored spans that were searched, and their total.
	Progress func(done, total int64)
}

// selector is one call of Select.
type selector struct {
	*Reader
	*Selection
	set  *view.Set
	sink Sink
	// sinkErr keeps an error of the sink apart, because the views would blame the block for it.
	sinkErr error

	only map[trace.ID]bool // nil unless the query has a limit
	// joined has the split traces that were handled, each with the position of its last source.
	joined   map[trace.ID]int
	position map[int32]int // of each source that is searched
}

// Select passes the selected spans to a sink.
func (r *Reader) Select(ctx context.Context, selection *Selection, sink Sink) error {
	s := &selector{Reader: r, Selection: selection, sink: sink, joined: map[trace.ID]int{}, position: map[int32]int{}}
	if err := s.applyLimit(ctx); err != nil {
		return err
	}
	err := r.run(ctx, s.selectAll)
	if s.sinkErr != nil {
		return s.sinkErr
	}
	return err
}

// applyLimit finds the traces of a query that ends in `order by … limit N`.
func (s *selector) applyLimit(ctx context.Context) error {
	order := s.query.Pipeline.Order()
	if order == nil || order.Limit == 0 {
		return nil
	}
	rules := func(tenant.ID) *derived.Rules { return s.Rules }
	q := querier.New(querier.DefaultConfig(), s.env.Recent, s.env.Blocks, querier.Options{Memory: s.env.Memory, Derived: rules})
	request := &traceql.SearchRequest{Query: s.query, Start: s.within.Start, End: s.within.End, Limit: order.Limit, SpansPerSpanset: 1}
	answer, err := q.SearchTraceQL(ctx, s.Tenant, request)
	if err != nil {
		return err
	}
	if c := &answer.Completeness; !c.Complete() {
		return fmt.Errorf("cannot find the first %d traces, because the search was incomplete: use a shorter time range, or check the blocks with clew inspect", order.Limit)
	}
	s.only = map[trace.ID]bool{}
	for _, t := range answer.Traces {
		s.only[t.ID] = true
	}
	return nil
}

func (s *selector) selectAll(ctx context.Context, set *view.Set) error {
	s.set = set
	sources := set.InRange(s.within) // newest first, and those are the first that compaction replaces
	if s.program.PerSpan() && !s.wholeTraces {
		set.Begin(view.Spans, sources)
	} else {
		set.Begin(view.Traces, sources)
	}
	var done, total int64
	for k, i := range sources {
		s.position[i], total = k, total+int64(set.Sources[i].Bounds.Spans)
	}
	for k, i := range sources {
		set.FreeMemory(ctx)
		if err := checked(set, set.Prepare(ctx, []int32{i})); err != nil {
			return err
		}
		var candidates []split.Trace
		err := set.ReadOne(ctx, i, func(ctx context.Context, _ storage.Source) error {
			p, err := s.openPart(ctx, set, i)
			if err != nil {
				return err
			}
			return set.View(i).Each(ctx, "export", s.program.Columns(), func(ctx context.Context, n int, b *view.Batch) (err error) {
				if err = s.selectBatch(ctx, p, n, b); err == nil {
					candidates, err = s.addCandidates(ctx, candidates, i, b)
				}
				if done += int64(b.Spans.Rows()); s.sink.Progress != nil {
					s.sink.Progress(done, total)
				}
				return err
			})
		})
		if err = checked(set, err); err == nil {
			candidates, err = s.addStraddling(ctx, candidates, i)
		}
		if err == nil {
			candidates, err = s.addWithCopies(ctx, candidates, i)
		}
		if err == nil {
			err = s.selectSplit(ctx, candidates)
		}
		if err != nil {
			return err
		}
		maps.DeleteFunc(s.joined, func(_ trace.ID, last int) bool { return last <= k })
	}
	return checked(set, set.EachMerged(ctx, s.selectMerged))
}

// selectBatch passes on the selected spans of batch n, except for those of split traces.
func (s *selector) selectBatch(ctx context.Context, p *part, n int, b *view.Batch) error {
	if b.Empty() {
		return nil
	}
	ctx, done := memory.Step(ctx)
	defer done()
	m, err := s.match(ctx, b)
	if err != nil || len(m.traces) == 0 {
		return err
	}
	return p.eachTrace(ctx, n, m.traces, func(at uint32, spans []Span) error { return s.add(m, at, spans, p.entry.Weight()) })
}

// matches is what the selection takes of a batch.
type matches struct {
	*storage.TraceRows
	traces  []uint32 // those with a selected row, ascending
	rows    storage.Bitmap
	weights *derived.Weights
}

func (s *selector) match(ctx context.Context, b *view.Batch) (m *matches, err error) {
	m = new(matches)
	if m.rows, err = s.program.SelectRows(ctx, b.Spans, b.Traces); err != nil || !m.rows.Any() {
		return m, err
	}
	for w, duplicates := range b.Except {
		m.rows[w] &^= duplicates
	}
	if m.TraceRows, err = storage.TraceIDsOf(ctx, b.Spans); err != nil {
		return nil, err
	}
	for at, id := range m.IDs {
		if m.rows.CountRange(int(m.First[at]), int(m.First[at+1])) > 0 && (s.only == nil || s.only[id]) {
			m.traces = append(m.traces, uint32(at))
		}
	}
	m.weights, err = derived.ReadWeights(ctx, b.Spans)
	return m, err
}

// add passes on the selected spans of a trace. spans are in the order of its rows.
func (s *selector) add(m *matches, at uint32, spans []Span, retentionWeight uint32) error {
	for i := 0; i < len(spans) && s.sinkErr == nil; i++ {
		if row := int(m.First[at]) + i; s.wholeTraces || m.rows.Has(row) {
			spans[i].Weight, spans[i].RetentionWeight = m.weights.Of(row)*float64(retentionWeight), retentionWeight
			s.sinkErr = s.sink.Add(&spans[i])
		}
	}
	return s.sinkErr
}
