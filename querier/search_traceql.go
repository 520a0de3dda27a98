package querier

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// defaultProgressEvery is what Options.ProgressEvery is if it is not set.
const defaultProgressEvery = 500 * time.Millisecond

// SearchTraceQL returns the traces that a TraceQL query selects, the newest first
// unless the query orders them otherwise. The answer depends on the spans alone, not on
// where they lie.
func (q *Querier) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	within := storage.TimeRange{Start: req.Start, End: req.End}
	program, err := engine.New(req.Query.Pipeline, within)
	if err != nil {
		return nil, err
	}
	var out *traceql.SearchAnswer
	c, err := q.withPlan(ctx, id, "traceql", func(ctx context.Context, p *plan) (err error) {
		p.shard = req.Shard
		out, err = newTraceSearch(p, program, req, within).run(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	out.Completeness.Completeness = c
	return out, nil
}

// traceSearch is a search in TraceQL under way: it finds traces, and then describes them.
type traceSearch struct {
	req     *traceql.SearchRequest
	within  storage.TimeRange
	plan    *plan
	scan    *columnScan
	program *engine.Program
	finder  *columnFinder
	search  *search
}

func newTraceSearch(p *plan, program *engine.Program, req *traceql.SearchRequest, within storage.TimeRange) *traceSearch {
	scan := newColumnScan(p, req.Explain)
	find := &columnFinder{plan: p, scan: scan, program: program}
	return &traceSearch{req: req, within: within, plan: p, scan: scan, program: program, finder: find, search: &search{plan: p, finder: find}}
}

func (s *traceSearch) run(ctx context.Context) (*traceql.SearchAnswer, error) {
	out, find := &traceql.SearchAnswer{}, s.findNewest
	if s.req.Query.Pipeline.Order() != nil {
		find = s.findInOrder
	}
	found, err := find(ctx, out)
	if err != nil {
		return nil, err
	}
	if out.Traces, err = s.describe(ctx, found); err != nil {
		return nil, err
	}
	out.Plan, out.Truncated = s.scan.steps.list, s.search.truncated
	return out, nil
}

// findNewest returns the newest traces that match, and sets what out says of the others.
func (s *traceSearch) findNewest(ctx context.Context, out *traceql.SearchAnswer) ([]candidate, error) {
	s.search.newest = &newestTraces{limit: s.req.Limit}
	if k := s.req.After; k != nil {
		s.search.newest.after = &candidate{id: k.ID, start: k.Start}
	}
	if s.req.Progress != nil {
		s.search.progress = newProgress(s.plan.querier.progressEvery, func() error { return s.reportProgress(ctx) })
	}
	found, err := s.search.run(ctx, s.within)
	if err != nil {
		return nil, err
	}
	if s.search.truncated != "" && len(found) == 0 {
		return nil, &traceql.RequestError{Field: "q", Reason: s.search.truncated}
	}
	out.Completeness = s.completeness()
	if n := len(found); n > 0 && (n == s.req.Limit || s.search.truncated != "") {
		last := &found[n-1]
		out.Oldest, out.Next = last.start, &traceql.Key{Start: last.start, ID: last.id}
	}
	return found, nil
}

// reportProgress tells the client what is found so far.
func (s *traceSearch) reportProgress(ctx context.Context) error {
	soFar := &newestTraces{limit: s.search.newest.limit, list: slices.Clone(s.search.newest.list)}
	found, err := soFar.sorted(ctx)
	if err != nil {
		return err
	}
	traces, err := s.describe(ctx, found)
	if err != nil {
		return err
	}
	out := &traceql.SearchAnswer{Traces: traces}
	out.Completeness.Completeness = s.plan.completeness
	out.SourcesRead = s.plan.sourcesSearched()
	s.req.Progress(out)
	return nil
}

// completeness says what was looked at.
func (s *traceSearch) completeness() (c traceql.Completeness) {
	for i, spans := range s.finder.spans {
		c.Spans, c.Traces = c.Spans+spans, c.Traces+int64(s.plan.sources[i].bounds.Traces)
	}
	c.Oldest, c.Newest = s.within.Start, math.MaxUint64
	if s.within.End != 0 {
		c.Newest = s.within.End - 1
	}
	return c
}

// describe sums up traces that match, and reads what the query selects of each.
func (s *traceSearch) describe(ctx context.Context, found []candidate) ([]traceql.TraceMatch, error) {
	var sums []storage.Summary
	err := s.scan.steps.run(ctx, "sum up traces", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		sums, err = s.plan.summarize(ctx, found)
		return err
	})
	if err != nil {
		return nil, err
	}
	var sets map[trace.ID][]traceql.Spanset
	err = s.scan.steps.run(ctx, "read selected spans", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		sets, err = s.spansets(ctx, found)
		return err
	})
	if err != nil {
		var over *traceql.MemoryError
		if errors.As(err, &over) {
			s.plan.querier.report.overLimit(s.plan.tenant, reasons.QueryMemory, "querier.max_memory_bytes")
		}
		return nil, err
	}
	out := make([]traceql.TraceMatch, 0, len(sums))
	for _, sum := range sums {
		if spansets := sets[sum.ID]; len(spansets) > 0 { // else its source failed meanwhile, which the answer says
			out = append(out, traceql.TraceMatch{Summary: sum, Spansets: spansets})
		}
	}
	return out, nil
}

// spansets returns what the query selects of each trace.
func (s *traceSearch) spansets(ctx context.Context, found []candidate) (map[trace.ID][]traceql.Spanset, error) {
	r := &spansetReader{search: s, memory: traceql.NewMemory(s.plan.querier.cfg.MaxMemoryBytes), readBefore: s.plan.usage.Bytes.Load(),
		held: memory.Of(ctx), found: make(map[trace.ID][]traceql.Spanset, len(found))}
	var whole sourceFragments
	var split []candidate
	for k := range found {
		if c := &found[k]; c.split != nil {
			split = append(split, *c)
		} else {
			whole.add(c.found, k)
		}
	}
	err := s.plan.readSources(ctx, whole.sources, func(ctx context.Context, n int, src storage.Source) error {
		own, err := s.scan.open(ctx, whole.sources[n], src)
		if err != nil {
			return err
		}
		return own.eachPlace(ctx, whole.ordinals[n], s.program.Shows(), r.read)
	})
	if err != nil {
		return nil, err
	}
	return r.found, s.scan.assemble(ctx, split, func(ctx context.Context, b storage.Batch) error {
		t, err := b.Traces(ctx)
		if err != nil {
			return err
		}
		places := make([]uint32, len(t.IDs))
		for i := range places {
			places[i] = uint32(i)
		}
		return r.read(ctx, b, places)
	})
}

// spansetReader gathers the spansets of an answer, within the limits for one.
type spansetReader struct {
	search     *traceSearch
	memory     *traceql.Memory
	held       *memory.Account
	readBefore int64 // bytes that were read to find the traces

	mu    sync.Mutex
	found map[trace.ID][]traceql.Spanset
}

// read adds the spansets of some traces of a batch, given by their places.
func (r *spansetReader) read(ctx context.Context, b storage.Batch, places []uint32) error {
	if err := r.memory.Take(nil); err != nil {
		return err // another batch was too much
	}
	if err := r.search.plan.checkReadLimit(r.readBefore, 0); err != nil {
		return err
	}
	program := r.search.program
	expect(ctx, func() int64 { return program.SpansetBytes(b) })
	sets, err := program.Spansets(ctx, b, places, r.search.req.SpansPerSpanset)
	if err != nil {
		return err
	}
	bytes := int64(0)
	for _, list := range sets {
		if err := r.memory.Take(list); err != nil {
			return err
		}
		bytes += traceql.SpansetBytes(list)
	}
	if err := r.held.Charge(bytes); err != nil {
		return err
	}
	t, err := b.Traces(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, at := range places {
		r.found[t.IDs[at]] = sets[k]
	}
	return nil
}
