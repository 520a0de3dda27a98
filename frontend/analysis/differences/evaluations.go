package differences

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// This file reads the feature flags that calls have evaluated.

const (
	// A sample has up to sampledCalls calls, each of another trace. It is drawn from about sampledAmong spans at most.
	sampledCalls = 200
	sampledAmong = 1e6
	// maxSpansOfService limits the spans of one trace that are read. A flag that is evaluated beyond them is missed.
	maxSpansOfService = 500
	// requestReach is how far from the start of a call its request may evaluate a flag.
	requestReach = uint64(time.Minute)

	pairSeparator = "="
)

// flagSource is a place in which libraries record evaluations.
type flagSource struct {
	scope     string // of TraceQL
	inRecords bool
}

// pair returns the TraceQL for the key and the variant of each evaluation as one text. Two conditions could be
// met by two events.
func (s flagSource) pair(field string) string {
	return s.scope + semconv.FlagKey + " + " + strconv.Quote(pairSeparator) + " + " + s.scope + field
}

// evaluation is the result of a flag. field is the attribute that has its variant.
type evaluation struct {
	key, variant string
	source       flagSource
	field        string
	service      string // is set only for a customer
}

// Call identifies a span.
type Call struct {
	Trace trace.ID
	Span  trace.SpanID
}

// flaggedCall is a sampled call. flags has, by key, an evaluation for each variant that it got.
type flaggedCall struct {
	Call
	start    uint64
	duration int64
	flags    map[string][]evaluation
}

// spanName identifies a span as the field span:parentID does.
type spanName struct {
	trace trace.ID
	id    string
}

// search returns the first page of a selection of spans or of log records.
func (q *Query) search(ctx context.Context, inRecords bool, s spans.Selection) ([]traceql.TraceMatch, error) {
	reader := spans.Reader{Source: q.Source, Tenant: q.Tenant, OnRead: q.OnRead}
	if inRecords {
		reader.Tenant = q.Tenant.Logs()
	}
	found, err := reader.First(ctx, s)
	if err != nil {
		return nil, err
	}
	return found.Traces, nil
}

func (q *Query) ofService() string {
	return "resource." + semconv.ServiceName + " = " + strconv.Quote(q.Service)
}

// flagSources returns the places in which the service has recorded evaluations.
func (q *Query) flagSources(ctx context.Context) (sources []flagSource, err error) {
	for _, s := range []flagSource{{scope: "event."}, {scope: "span."}, {scope: "event.", inRecords: true}} {
		query := "{ " + s.scope + semconv.FlagKey + " != nil && " + q.ofService() + " }"
		found, err := q.search(ctx, s.inRecords, spans.Selection{Query: query, Within: q.During, Page: 1, SpansOfTrace: 1})
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			sources = append(sources, s)
		}
	}
	return sources, nil
}

// sampleFlags returns a sample of the calls that match a condition, oldest first. expected is about how many match.
func (q *Query) sampleFlags(ctx context.Context, sources []flagSource, calls string, within storage.TimeRange, expected float64) ([]flaggedCall, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	sample, err := q.sampleCalls(ctx, calls, within, expected)
	if err != nil || sample == nil {
		return nil, err
	}
	var ids []trace.ID
	for _, c := range sample {
		ids = append(ids, c.Trace)
	}
	around := storage.TimeRange{Start: sample[0].start - min(sample[0].start, requestReach), End: sample[len(sample)-1].start + requestReach}
	traces := spans.Selection{Within: around, Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: maxSpansOfService}
	parents, err := q.readParents(ctx, traces)
	if err != nil {
		return nil, err
	}
	at := map[spanName][]evaluation{}
	for _, source := range sources {
		for _, field := range semconv.FlagVariant {
			if err := q.readEvaluations(ctx, traces, source, field, at); err != nil {
				return nil, err
			}
		}
	}
	below := evaluationsWithin(at, parents)
	for i := range sample {
		sample[i].flags = nearestFlags(spanName{sample[i].Trace, sample[i].Span.String()}, below, parents)
	}
	return sample, nil
}

// sampleCalls is sampleFlags without the flags. The calls of one trace are not independent, so it takes one.
func (q *Query) sampleCalls(ctx context.Context, calls string, within storage.TimeRange, expected float64) (sample []flaggedCall, err error) {
	if expected == 0 {
		return nil, nil
	}
	// A full page would lack the oldest traces, so the share leaves room for chance.
	hashed := spans.ByHash(0.75*sampledCalls/expected, sampledAmong)
	found, err := q.search(ctx, false, spans.Selection{Query: "{ " + calls + " }", Within: within, Sample: hashed, Page: sampledCalls, SpansOfTrace: 1})
	if err != nil {
		return nil, err
	}
	for t, s := range eachSpan(found) {
		sample = append(sample, flaggedCall{Call: Call{t, s.ID}, start: s.Start, duration: trace.Duration(s.Start, s.End)})
	}
	slices.SortStableFunc(sample, func(a, b flaggedCall) int { return cmp.Compare(a.start, b.start) })
	return sample, nil
}

// eachSpan yields the spans of a search result with their traces.
func eachSpan(found []traceql.TraceMatch) func(func(trace.ID, spans.Span) bool) {
	return func(yield func(trace.ID, spans.Span) bool) {
		for i := range found {
			for _, s := range spans.In(&found[i]) {
				if !yield(found[i].ID, s) {
					return
				}
			}
		}
	}
}

// tree has the parent of each span of one service. A span whose parent is in another service is a root.
type tree map[spanName]spanName

// upFrom returns a span and its ancestors, or nothing if it is not in the tree.
func (t tree) upFrom(s spanName) (path []spanName) {
	for {
		parent, ok := t[s]
		if !ok || len(path) > maxSpansOfService { // a sender can make a cycle
			return path
		}
		path = append(path, s)
		s = parent
	}
}

func (q *Query) readParents(ctx context.Context, traces spans.Selection) (tree, error) {
	traces.Query = "{ " + q.ofService() + " } | select(span:parentID)"
	found, err := q.search(ctx, false, traces)
	parents := tree{}
	for t, s := range eachSpan(found) {
		parents[spanName{t, s.ID.String()}] = spanName{t, s.AsText("span:parentID")}
	}
	return parents, err
}

// readEvaluations adds to each span the evaluations that have their variant in a field, unless the span has the flag
// from another field or source.
func (q *Query) readEvaluations(ctx context.Context, traces spans.Selection, source flagSource, field string, at map[spanName][]evaluation) error {
	traces.Query = "{ " + source.scope + field + " != nil && " + q.ofService() + " } | by(" + source.pair(field) + ") | select(span:parentID)"
	found, err := q.search(ctx, source.inRecords, traces)
	for i := range found {
		for _, set := range found[i].Spansets {
			if len(set.Attributes) == 0 || set.Attributes[0].Value.S == "" {
				continue
			}
			key, variant, _ := strings.Cut(strings.Clone(set.Attributes[0].Value.S), pairSeparator)
			isKnown := func(e evaluation) bool { return e.key == key && (e.field != field || e.source != source) }
			for j := range set.Spans {
				s := spans.Of(&set.Spans[j])
				name := spanName{found[i].ID, s.ID.String()}
				if source.inRecords { // the parent of a record is its span
					name.id = s.AsText("span:parentID")
				}
				if !slices.ContainsFunc(at[name], isKnown) {
					at[name] = append(at[name], evaluation{key: key, variant: variant, source: source, field: field})
				}
			}
		}
	}
	return err
}

// evaluationsWithin returns for each span the different evaluations at it and below it, by key.
func evaluationsWithin(at map[spanName][]evaluation, parents tree) map[spanName]map[string][]evaluation {
	within := map[spanName]map[string][]evaluation{}
	for s, evaluations := range at {
		for _, above := range parents.upFrom(s) {
			if within[above] == nil {
				within[above] = map[string][]evaluation{}
			}
			flags := within[above]
			for _, e := range evaluations {
				if !slices.Contains(flags[e.key], e) {
					flags[e.key] = append(flags[e.key], e)
				}
			}
		}
	}
	return within
}

// nearestFlags returns the evaluations within a call. For other flags it takes those within the nearest span around it,
// because a request often evaluates a flag and then makes the call that it has chosen.
func nearestFlags(call spanName, within map[spanName]map[string][]evaluation, parents tree) map[string][]evaluation {
	flags := map[string][]evaluation{}
	for _, s := range parents.upFrom(call) {
		for key, evaluations := range within[s] {
			if flags[key] == nil {
				flags[key] = distinctVariants(evaluations)
			}
		}
	}
	return flags
}

// distinctVariants keeps one evaluation of each variant, whatever their order. It prefers one that TraceQL can find.
func distinctVariants(evaluations []evaluation) []evaluation {
	sorted := slices.Clone(evaluations)
	slices.SortFunc(sorted, func(a, b evaluation) int {
		return cmp.Or(cmp.Compare(a.variant, b.variant), cmp.Compare(b.condition(), a.condition()))
	})
	return slices.CompactFunc(sorted, func(a, b evaluation) bool { return a.variant == b.variant })
}
