package search

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// traceSearch is a TraceQL search. It finds traces, and then describes them.
type traceSearch struct {
	search
	req     *traceql.SearchRequest
	within  storage.TimeRange
	program *engine.Program
}

// TraceQL returns the traces that a query selects, newest first unless the query orders them
// otherwise. program is the compiled pipeline of the request.
func TraceQL(ctx context.Context, set *view.Set, req *traceql.SearchRequest, program *engine.Program) (*traceql.SearchAnswer, error) {
	columns := newColumnFinder(set, program)
	varying := varyingFields(req.Query.Pipeline)
	columns.only, columns.mayLoseMatch = req.Only, varying > 0
	briefs, err := newBriefs(set, req)
	if err != nil {
		return nil, err
	}
	columns.briefs = briefs
	if plan.Build(plan.Needs{}, nil, set.Rules).SkipShortTraces {
		columns.floor = &durationFloor{set: set, least: program.MinTraceDuration()}
	}
	s := &traceSearch{search{set: set, finder: columns, only: req.Only, columns: columns, varying: varying, filter: set.NewValueFilter(program.Wanted())}, req, storage.TimeRange{Start: req.Start, End: req.End}, program}
	if hasChosenBlocks(req.Only) {
		ctx, s.filter = columns.withoutValueFilters(ctx), nil
	}
	out, find := &traceql.SearchAnswer{}, s.findNewest
	if req.Query.Pipeline.Order() != nil {
		find = s.findInOrder
	}
	found, err := find(ctx, out)
	if err != nil {
		return nil, err
	}
	if out.Traces, err = s.describe(ctx, found); err != nil {
		return nil, err
	}
	covered := s.within
	if req.Query.Pipeline.Order() == nil {
		covered.Start = out.Oldest
	}
	set.PlanRemoved(plan.Counts{}, covered)
	out.Plan, out.Truncated, out.Sampled = set.Steps(), s.truncated, set.IsSampled()
	return out, nil
}

// findNewest returns the newest matching traces, and sets the completeness and the cursor of out.
func (s *traceSearch) findNewest(ctx context.Context, out *traceql.SearchAnswer) ([]split.Trace, error) {
	s.newest = &newestTraces{limit: s.req.Limit}
	if k := s.req.After; k != nil {
		s.newest.after = &split.Trace{ID: k.ID, Start: k.Start}
	}
	if s.req.Progress != nil {
		s.progress = s.set.NewProgress(func() error { return s.reportProgress(ctx) })
	}
	found, err := s.run(ctx, s.within)
	if err != nil {
		return nil, err
	}
	if s.truncated != "" && len(found) == 0 {
		return nil, &traceql.RequestError{Field: "q", Reason: s.truncated}
	}
	out.Completeness = s.completeness()
	if n := len(found); n > 0 && (n == s.req.Limit || s.truncated != "") {
		last := &found[n-1]
		out.Oldest, out.Next = last.Start, &traceql.Key{Start: last.Start, ID: last.ID}
	}
	return found, nil
}

// reportProgress sends the traces found so far to the client.
func (s *traceSearch) reportProgress(ctx context.Context) error {
	soFar := &newestTraces{limit: s.newest.limit, list: slices.Clone(s.newest.list)}
	found, err := soFar.sorted(ctx)
	if err != nil {
		return err
	}
	traces, err := s.describe(ctx, found)
	if err != nil {
		return err
	}
	out := &traceql.SearchAnswer{Traces: traces}
	out.Completeness.Completeness = s.set.Completeness
	out.SourcesRead = s.sourcesRead()
	out.Completeness = s.set.Reported(out.Completeness)
	s.req.Progress(out)
	return nil
}

// completeness reports the time range, spans and traces that the search covered.
func (s *traceSearch) completeness() (c traceql.Completeness) {
	for i, spans := range s.columns.spans {
		c.Spans, c.Traces = c.Spans+spans, c.Traces+int64(s.set.Sources[i].Bounds.Traces)
	}
	for _, i := range s.filter.Skipped() {
		b := &s.set.Sources[i].Bounds
		c.Spans, c.Traces = c.Spans+int64(b.Spans), c.Traces+int64(b.Traces)
	}
	c.Oldest, c.Newest = s.within.Start, math.MaxUint64
	if s.within.End != 0 {
		c.Newest = s.within.End - 1
	}
	return s.set.Reported(c)
}

// describe reads the summary and the selected spans of each matching trace.
func (s *traceSearch) describe(ctx context.Context, found []split.Trace) ([]traceql.TraceMatch, error) {
	var sums []storage.Summary
	err := s.set.Step(ctx, "sum up traces", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		sums, err = s.summarize(ctx, found)
		return err
	})
	if err != nil {
		return nil, err
	}
	var read map[trace.ID]selected
	err = s.set.Step(ctx, "read selected spans", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		read, err = s.spansets(ctx, found)
		return err
	})
	if err != nil {
		if traceql.IsMemoryError(err) && !s.req.RetriesSmaller {
			s.set.ReportMemoryLimit()
		}
		return nil, err
	}
	out := make([]traceql.TraceMatch, 0, len(found))
	for k, sum := range sums {
		t := &found[k]
		own := read[t.ID]
		if sum.Spans > 0 && len(own.spansets) > 0 { // otherwise its source failed meanwhile, which the answer reports
			weigh(own.spansets, s.set.WeightOf(t))
			sum.Errors += own.errors
			out = append(out, traceql.TraceMatch{Summary: sum, Spansets: own.spansets, OneIn: s.set.OneIn(t.Found.Source)})
		}
	}
	return out, nil
}

// summarize returns a summary for each trace, which is empty if its source fails. Roots and services need the whole
// trace table of a block, so it leaves them out where the request allows that.
func (s *traceSearch) summarize(ctx context.Context, found []split.Trace) ([]storage.Summary, error) {
	isKnown := func(t split.Trace) bool {
		return s.only != nil && (s.only.Brief || s.only.Once) && !t.IsSplit() && s.set.InManifest(t.Found.Source)
	}
	read, err := s.set.Summarize(ctx, slices.DeleteFunc(slices.Clone(found), isKnown))
	if err != nil || len(read) == len(found) {
		return read, err
	}
	out := make([]storage.Summary, len(found))
	for k, t := range found {
		if isKnown(t) {
			out[k] = storage.Summary{ID: t.ID, Start: t.Start, End: t.End, Spans: int(t.Spans)}
		} else if len(read) > 0 && read[0].ID == t.ID {
			out[k] = read[0]
			read = read[1:]
		}
	}
	return out, nil
}

// weigh multiplies the selected span:weight by the weight that retention rules have given a trace. Callers that
// add up the spans of a search then estimate those that were removed.
func weigh(sets []traceql.Spanset, weight uint32) {
	for k := 0; k < len(sets) && weight > 1; k++ {
		for _, span := range sets[k].Spans {
			for i := range span.Attributes {
				if a := &span.Attributes[i]; a.Name == traceql.SpanWeight.String() {
					a.Value.F *= float64(weight)
				}
			}
		}
	}
}

// spansets returns the spans that the query selects in each trace.
func (s *traceSearch) spansets(ctx context.Context, found []split.Trace) (map[trace.ID]selected, error) {
	r := &spansetReader{search: s, memory: traceql.NewMemory(s.set.MaxMemoryBytes), readBefore: s.set.BytesRead(),
		held: memory.Of(ctx), found: make(map[trace.ID]selected, len(found))}
	var whole split.BySource
	var toJoin []split.Trace
	for k := range found {
		if c := &found[k]; c.IsSplit() {
			toJoin = append(toJoin, *c)
		} else {
			whole.Add(c.Found, k)
		}
	}
	err := s.set.ReadAhead(ctx, whole.Sources, s.shownNeeds(&whole), func(ctx context.Context, n int, _ storage.Source) error {
		v := s.set.View(whole.Sources[n])
		if s.columns.briefs.cover(v) {
			return r.readBriefly(ctx, v, whole.Ordinals[n])
		}
		if s.only != nil && s.only.Once && s.set.InManifest(v.Source) {
			return v.EachExcerpt(ctx, whole.Ordinals[n], s.program.Shows(), r.read)
		}
		return v.EachTrace(ctx, whole.Ordinals[n], s.program.Shows(), s.columns.byPages(v.Source, r.read))
	})
	if err != nil {
		return nil, err
	}
	if s.columns.briefs != nil {
		return r.found, r.readSplitBriefly(ctx, toJoin)
	}
	return r.found, s.set.Join(ctx, toJoin, view.Joining{Whole: func(ctx context.Context, b storage.Batch) error {
		t, err := b.Traces(ctx)
		if err != nil {
			return err
		}
		return r.read(ctx, b, allPlaces(t))
	}})
}

func allPlaces(t *storage.TraceRows) []uint32 {
	places := make([]uint32, len(t.IDs))
	for i := range places {
		places[i] = uint32(i)
	}
	return places
}

// selected is what was read of a trace.
type selected struct {
	spansets []traceql.Spanset
	errors   int // those that its summary lacks
}

// spansetReader collects the spansets of a result, within the query's memory and read limits.
type spansetReader struct {
	search     *traceSearch
	memory     *traceql.Memory
	held       *memory.Account
	readBefore int64 // bytes that were read to find the traces

	mu    sync.Mutex
	found map[trace.ID]selected
}

// read adds the spansets of the traces at the given positions of a batch.
func (r *spansetReader) read(ctx context.Context, b storage.Batch, places []uint32) error {
	if err := r.memory.Take(nil); err != nil {
		return err // another batch has already exceeded the limit
	}
	if err := r.search.set.CheckReadLimit(r.readBefore, 0); err != nil {
		return err
	}
	program := r.search.program
	snapshot.Expect(ctx, func() int64 { return program.SpansetBytes(b) })
	sets, err := program.Spansets(ctx, b, places, r.search.req.SpansPerSpanset)
	if err != nil {
		return err
	}
	return r.add(ctx, b, places, sets, nil)
}

// add keeps the spansets of the traces at the given positions of a batch. from is nil unless they are brief.
func (r *spansetReader) add(ctx context.Context, b storage.Batch, places []uint32, sets [][]traceql.Spanset, from engine.Brief) error {
	if err := r.charge(sets...); err != nil {
		return err
	}
	t, err := b.Traces(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, at := range places {
		r.found[t.IDs[at]] = selected{sets[k], from.Errors(at)}
	}
	return nil
}

// charge counts the spansets of some traces against the limits on memory.
func (r *spansetReader) charge(sets ...[]traceql.Spanset) error {
	bytes := int64(0)
	for _, list := range sets {
		if err := r.memory.Take(list); err != nil {
			return err
		}
		bytes += traceql.SpansetBytes(list)
	}
	return r.held.Charge(bytes)
}
