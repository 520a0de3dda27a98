package jaegerapi

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// tracesAtOnce is how many whole traces a span search holds in memory.
	tracesAtOnce = 50
	// listedSpans is how many spans TraceQL lists for each candidate trace. If the list is complete, it
	// shows whether the trace is worth reading.
	listedSpans = 32
)

// spanSearch finds one page of spans.
//
// TraceQL returns traces by the start of the trace, but any older trace may have a span that belongs on the
// page. So the search visits all candidate traces and keeps the best spans. Once the page is full, its last
// span narrows the following TraceQL searches, which then return few traces. A candidate costs far less than
// a whole trace, so the candidates with the best spans are read first, and rule out most others.
type spanSearch struct {
	*api
	request
	tenant tenant.ID
	// after is the last span of the previous page, or nil.
	after *spanKey
	// best is sorted, and has at most wanted spans.
	best   []foundSpan
	wanted int
	// held is the size of best. charged is its maximum so far, which the memory budget was charged.
	held, charged int64
	completeness  *storage.Completeness
}

// foundSpan is a copy of a span with its resource and scope. It does not keep its trace in memory.
type foundSpan struct {
	key  spanKey
	span *trace.Trace
}

// findSpans returns one page of spans, each as a trace of its own. next is the token for the next page, or
// empty on the last page.
func (a *api) findSpans(ctx context.Context, id tenant.ID, r request) (spans []*trace.Trace, next string, c storage.Completeness, err error) {
	size := min(r.page.size, a.largestPage(id))
	s := &spanSearch{api: a, request: r, tenant: id, wanted: size + 1} // one more shows whether there is a next page
	if s.after, err = resumeAfter[spanKey](&r); err != nil {
		return nil, "", c, err
	}
	if err := s.run(ctx); err != nil {
		return nil, "", c, err
	}
	if len(s.best) > size {
		s.best = s.best[:size]
		next = r.tokenAfter(&s.best[size-1].key)
	}
	for _, f := range s.best {
		spans = append(spans, f.span)
	}
	return spans, next, *s.completeness, nil
}

func (s *spanSearch) run(ctx context.Context) error {
	most := s.largestPage(s.tenant)
	limit := min(s.wanted, most)
	visited := map[trace.ID]bool{}
	if s.order[0].field != sortByStart { // the newest traces are no better than others
		limit = most
	}
	if s.order[0] == (sortTerm{sortByStart, false}) {
		// Candidates arrive newest first, so each would displace the spans of the one before. Filling the
		// page from the oldest traces first avoids reading them all.
		ask := s.narrowed(limit)
		ask.Query.Pipeline.Stages = append(ask.Query.Pipeline.Stages, &traceql.OrderBy{Key: traceql.ByStart, Asc: true})
		oldest, err := s.visit(ctx, ask, nil)
		if err != nil {
			return err
		}
		for i := range oldest.Traces {
			visited[oldest.Traces[i].ID] = true
		}
	}
	var after *traceql.Key
	for {
		ask := s.narrowed(limit)
		ask.After = after
		answer, err := s.visit(ctx, ask, visited)
		if err != nil || answer.Next == nil {
			return err
		}
		after, limit = answer.Next, min(4*limit, most)
	}
}

// bounds returns the positions between which a span can still get onto the page. nil means no bound.
func (s *spanSearch) bounds() (first, last *spanKey) {
	if len(s.best) == s.wanted {
		last = &s.best[s.wanted-1].key
	}
	return s.after, last
}

// valueBounds is like bounds, but sorted by the value of the first sort field.
func (s *spanSearch) valueBounds() (lowest, highest *spanKey) {
	first, last := s.bounds()
	if s.order[0].descending {
		return last, first
	}
	return first, last
}

// window returns the time range in which a span must start to get onto the page.
func (s *spanSearch) window() storage.TimeRange {
	w := storage.TimeRange{Start: s.query.Start, End: s.query.End}
	if s.order[0].field != sortByStart {
		return w
	}
	// A position outside the range must not empty it. The order excludes the spans in that case.
	lowest, highest := s.valueBounds()
	if lowest != nil && lowest.Start < w.End {
		w.Start = max(w.Start, lowest.Start)
	}
	if highest != nil && highest.Start >= w.Start && highest.Start < w.End {
		w.End = highest.Start + 1
	}
	return w
}

// narrowed returns a search for the traces that may have a span for the page.
func (s *spanSearch) narrowed(limit int) *traceql.SearchRequest {
	query := s.filter.Superset()
	if lowest, highest := s.valueBounds(); s.order[0].field == sortByDuration {
		condition := "(" + query.Pipeline.Stages[0].(*traceql.Filter).Expr.String() + ")"
		if lowest != nil {
			condition += fmt.Sprintf(" && duration >= %dns", lowest.Duration)
		}
		if highest != nil {
			condition += fmt.Sprintf(" && duration <= %dns", highest.Duration)
		}
		if q, err := traceql.Parse("{ " + condition + " }"); err == nil { // otherwise it exceeds TraceQL's limits
			query = q
		}
	}
	w := s.window()
	return &traceql.SearchRequest{Query: query, Start: w.Start, End: w.End, Limit: limit, SpansPerSpanset: listedSpans}
}

// visit runs one search, and collects the spans of its traces, except those in skip.
func (s *spanSearch) visit(ctx context.Context, ask *traceql.SearchRequest, skip map[trace.ID]bool) (*traceql.SearchAnswer, error) {
	step, done := memory.Step(ctx)
	defer done()
	answer, err := s.candidates(step, s.tenant, ask)
	if err != nil {
		return nil, err
	}
	s.merge(&answer.Completeness.Completeness)
	// The best candidates usually fill the page. If they do not, larger batches save round trips.
	for rest, size := s.bestFirst(answer.Traces), min(s.wanted, tracesAtOnce); len(rest) > 0; size = min(2*size, tracesAtOnce) {
		var batch []traceql.TraceMatch
		for ; len(rest) > 0 && len(batch) < size; rest = rest[1:] {
			if m := rest[0].match; !skip[m.ID] && s.worthReading(m) {
				batch = append(batch, *m)
			}
		}
		if err := s.read(ctx, batch); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// candidate is a trace with the position of its best listed span.
type candidate struct {
	match *traceql.TraceMatch
	best  spanKey
}

func (s *spanSearch) bestFirst(traces []traceql.TraceMatch) []candidate {
	list := make([]candidate, len(traces))
	for i := range traces {
		c := &list[i]
		c.match = &traces[i]
		if keys := listedKeys(c.match); len(keys) > 0 {
			c.best = slices.MinFunc(keys, func(a, b spanKey) int { return s.order.compare(&a, &b) })
		}
	}
	slices.SortFunc(list, func(a, b candidate) int { return s.order.compare(&a.best, &b.best) })
	return list
}

// listedKeys returns the positions of the spans that TraceQL lists for a trace.
func listedKeys(m *traceql.TraceMatch) (keys []spanKey) {
	for _, set := range m.Spansets {
		for _, x := range set.Spans {
			keys = append(keys, spanKey{Start: x.Start, Duration: trace.Duration(x.Start, x.End), Trace: m.ID, Span: x.ID})
		}
	}
	return keys
}

func (s *spanSearch) merge(c *storage.Completeness) {
	merged := *c
	if s.completeness != nil {
		merged = storage.MergeCompleteness(s.completeness, c)
	}
	s.completeness = &merged
}

// worthReading reports whether a candidate may have a span for the page.
func (s *spanSearch) worthReading(m *traceql.TraceMatch) bool {
	first, last := s.bounds()
	between := func(o spanOrder, k *spanKey) bool {
		return (first == nil || o.compare(first, k) <= 0) && (last == nil || o.compare(k, last) <= 0)
	}
	if w := s.window(); m.End < w.Start || m.Start >= w.End {
		return false
	}
	if s.order[0].field == sortByTraceID {
		return between(s.order[:1], &spanKey{Trace: m.ID})
	}
	for _, set := range m.Spansets {
		if set.Matched > len(set.Spans) {
			return true
		}
	}
	return slices.ContainsFunc(listedKeys(m), func(k spanKey) bool { return between(s.order, &k) })
}

// read fetches whole traces and collects their spans.
func (s *spanSearch) read(ctx context.Context, batch []traceql.TraceMatch) error {
	if len(batch) == 0 {
		return nil
	}
	step, done := memory.Step(ctx)
	defer done()
	ids, within := frontend.IDsAndRange(batch)
	whole, c, err := s.q.Traces(records.Without(step), s.tenant, ids, within)
	if err != nil {
		return err
	}
	s.merge(&c)
	for _, t := range whole {
		if t == nil { // deleted after the search
			continue
		}
		if err := s.collect(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// collect adds the matching spans of a trace to the page, where they may displace others.
func (s *spanSearch) collect(ctx context.Context, t *trace.Trace) error {
	equal := map[spanKey]uint32{}
	for i := range s.filter.MatchingSpans(t, s.window()) {
		span := &t.Spans[i]
		key := spanKey{Start: span.Start, Duration: trace.Duration(span.Start, span.End), Trace: t.ID, Span: span.ID}
		equal[key]++
		key.Nth = equal[key]
		at := sort.Search(len(s.best), func(j int) bool { return s.order.before(&key, &s.best[j].key) })
		if at == s.wanted || s.after != nil && !s.order.before(s.after, &key) {
			continue
		}
		if len(s.best) == s.wanted {
			s.held -= int64(s.best[s.wanted-1].span.WireSize())
			s.best = s.best[:s.wanted-1]
		}
		own := copyOfSpan(t, span)
		s.best = slices.Insert(s.best, at, foundSpan{key, own})
		if s.held += int64(own.WireSize()); s.held > s.charged {
			if err := memory.Of(ctx).Keep(s.held - s.charged); err != nil {
				return err
			}
			s.charged = s.held
		}
	}
	return ctx.Err()
}

// copyOfSpan returns a trace that has only one span of t, and shares no memory with t. It can only be
// encoded.
func copyOfSpan(t *trace.Trace, span *trace.Span) *trace.Trace {
	scope := &t.Scopes[span.Scope]
	return &trace.Trace{
		ID:        t.ID,
		Resources: []trace.Resource{{Raw: bytes.Clone(t.Resources[scope.Resource].Raw), End: 1}},
		Scopes:    []trace.Scope{{Raw: bytes.Clone(scope.Raw), End: 1}},
		Spans:     []trace.Span{{Raw: bytes.Clone(span.Raw)}},
	}
}
