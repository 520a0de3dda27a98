package exec

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// tagAggregator is tags.Names or tags.Values.
type tagAggregator[A any] interface {
	Aggregator[A]
	PerSpan() bool
	Filter() *engine.Program
	IsEmpty() bool
	Observe(ctx context.Context, b storage.Batch, traces storage.Bitmap) error
	MayMatch(ctx context.Context, b storage.Batch, traces storage.Bitmap) (storage.Bitmap, error)
}

func newTagJob[A tagAggregator[A]](s *view.Set, empty A) *Job[A] {
	j := &Job[A]{Set: s, Needs: plan.Needs{Pushdown: true}, Unit: view.Traces, Empty: empty, MayMatch: A.MayMatch,
		Observe: func(ctx context.Context, to A, b *view.Batch) error { return to.Observe(ctx, b.Spans, b.Traces) }}
	if empty.PerSpan() {
		j.Unit = view.Values
	}
	return j
}

// fromSample is traceql.Completeness.Truncated for a list from a sample.
const fromSample = "the list comes from a sample of the spans, so rare entries may be missing; use a shorter time range to find them"

// runTagJob runs a job on a sample of about maxSpans spans, unless that is 0, and says what it has covered.
// That includes so many sources which an earlier run has read.
func runTagJob[A tagAggregator[A]](ctx context.Context, j *Job[A], maxSpans int64, within storage.TimeRange, readBefore int) (traceql.Completeness, error) {
	s, all, pruned := j.Set, j.Sources, j.Set.Completeness.SourcesPruned
	j.Sources = s.Sample(all, maxSpans)
	err := j.Run(ctx)
	// The filter asks for a value that is too rare for the sample, so value filters leave few row groups to read.
	if err == nil && s.IsSampled() && j.Total.IsEmpty() && j.Empty.Filter().Wanted() != nil {
		j.Sources, j.seen, s.Completeness.SourcesPruned = s.Sample(all, 0), Seen{}, pruned
		err = j.Run(ctx)
	}
	s.Completeness.SourcesRead += readBefore
	c := j.completenessOf(within)
	if s.IsSampled() {
		c.Truncated = fromSample
	}
	return c, err
}

// TagValues returns the values that a field has. empty is the compiled request.
func TagValues(ctx context.Context, s *view.Set, req *traceql.TagValuesRequest, empty *tags.Values) (_ *traceql.TagValuesAnswer, err error) {
	j, within := newTagJob(s, empty), storage.TimeRange{Start: req.Start, End: req.End}
	cost := plan.ScanCost
	if f, ok := operationFilterOf(req); ok {
		j.Needs.Rollups, j.Rollup, cost = plan.OperationNames, f.addValues, plan.ListCost
		j.RollupNeeds = func(v view.View) snapshot.Needs { return v.OperationsNeeds(within) }
		if !f.names && f.name == nil { // all copies have one service
			j.Unit = view.Fragments
		}
	}
	if err := divide(ctx, s, !empty.PerSpan(), within, cost); err != nil {
		return nil, err
	}
	if req.Progress != nil {
		j.onProgress(ctx, func() error {
			req.Progress(&traceql.TagValuesAnswer{Values: j.Total.Answer(ctx), Completeness: j.completeness()})
			return nil
		})
	}
	j.Sources, err = s.WithSpansIn(ctx, within, snapshot.Encloses)
	if err != nil {
		return nil, err
	}
	listed := 0
	if req.MaxSpans > 0 && j.Rollup != nil {
		listed, err = addListed(ctx, j)
		if err != nil {
			return nil, err
		}
	}
	covered, err := runTagJob(ctx, j, req.MaxSpans, within, listed)
	if err != nil {
		return nil, err
	}
	out := &traceql.TagValuesAnswer{Values: j.Total.Answer(ctx), Completeness: covered}
	return out, ctx.Err()
}

// addListed runs a job on the sources whose own lists answer it, and returns how many those are. Later runs begin
// with its result and have only the other sources, so that a sample leaves out nothing that is cheap.
func addListed(ctx context.Context, j *Job[*tags.Values]) (sources int, err error) {
	s, all, fromList := j.Set, j.Sources, j.Rollup
	if j.Unit == view.Values { // sources with differing copies of a span are left to the same run
		if err := s.PrepareValues(ctx, all); err != nil {
			return 0, err
		}
	}
	var mu sync.Mutex
	listed := map[int32]bool{}
	for _, i := range all {
		listed[i] = plan.Build(j.Needs, []plan.Source{{Rollups: s.View(i).Rollups()}}, s.Rules).Methods[0] == plan.Rollup
	}
	j.Sources = slices.DeleteFunc(slices.Clone(all), func(i int32) bool { return !listed[i] })
	j.Rollup = func(ctx context.Context, to *tags.Values, v view.View) (bool, error) {
		ok, err := fromList(ctx, to, v)
		mu.Lock()
		defer mu.Unlock()
		listed[v.Source] = ok
		return true, err
	}
	unit := j.Unit
	j.Unit = view.Fragments
	if err := j.Run(ctx); err != nil {
		return 0, err
	}
	j.Unit = unit
	var texts []string
	for _, v := range j.Total.Answer(ctx) {
		texts = append(texts, v.S)
	}
	j.Rollup, j.First = fromList, func(ctx context.Context) error { return j.Total.AddTexts(ctx, texts) }
	j.Sources = slices.DeleteFunc(slices.Clone(all), func(i int32) bool { return listed[i] })
	return len(s.Working(all)) - len(s.Working(j.Sources)), nil
}

// TagNames returns the names of the attributes that spans have. empty is the compiled request.
// Without a filter it uses the names that whole sources list, so it may return names that only
// spans outside the time range have.
func TagNames(ctx context.Context, s *view.Set, req *traceql.TagNamesRequest, empty *tags.Names) (_ *traceql.TagNamesAnswer, err error) {
	j, within := newTagJob(s, empty), storage.TimeRange{Start: req.Start, End: req.End}
	listed, cost := req.Filter == nil && s.HasAttributeLists(), plan.ScanCost
	if listed {
		cost = plan.ListCost
	}
	if err := divide(ctx, s, !empty.PerSpan(), within, cost); err != nil {
		return nil, err
	}
	if listed {
		// A source that is scanned, such as one with a deleted trace, is read whole, as its rollup would be.
		if j.Empty, err = tags.NewNames(req.Scope, nil, storage.TimeRange{}); err != nil {
			return nil, err
		}
		j.Sources, j.Needs.Rollups = s.InRange(within), plan.AttributeNames
		j.Unit = view.Fragments // a merged span has the attributes of all its copies
		j.RollupNeeds = view.View.AttributeNamesNeeds
		j.Rollup = func(ctx context.Context, to *tags.Names, v view.View) (bool, error) {
			names, err := v.AttributeNames(ctx)
			to.Add(names)
			return true, err
		}
	} else if j.Sources, err = s.WithSpansIn(ctx, within, snapshot.Encloses); err != nil {
		return nil, err
	}
	if req.Progress != nil {
		j.onProgress(ctx, func() error {
			req.Progress(&traceql.TagNamesAnswer{Scopes: j.Total.Answer(req.Limit), Completeness: j.completeness()})
			return nil
		})
	}
	out := new(traceql.TagNamesAnswer)
	if listed { // the names are those of whole sources, so the answer covers no particular time range
		err = j.Run(ctx)
		s.Completeness.SourcesRead = s.Completeness.SourcesPlanned - len(s.Completeness.Failed)
	} else {
		out.Completeness, err = runTagJob(ctx, j, req.MaxSpans, within, 0)
	}
	if err != nil {
		return nil, err
	}
	out.Scopes = j.Total.Answer(req.Limit)
	return out, nil
}

var (
	nameField    = traceql.Field{Intrinsic: traceql.SpanName}
	serviceField = traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}
)

// operationFilter is a request for the names of spans or of services that a block's list of
// operations can answer. Clients ask for those first, and often over the whole retention.
type operationFilter struct {
	names         bool // it asks for the names of spans
	within        storage.TimeRange
	service, name *string // nil: any
}

func operationFilterOf(req *traceql.TagValuesRequest) (f *operationFilter, ok bool) {
	f = &operationFilter{names: *req.Field == nameField, within: storage.TimeRange{Start: req.Start, End: req.End}}
	return f, (f.names || *req.Field == serviceField) && (req.Filter == nil || f.parse(req.Filter.Expr))
}

// parse reports whether an expression tests nothing but the service and the name for equality.
func (f *operationFilter) parse(e traceql.FieldExpr) bool {
	b, ok := e.(*traceql.Binary)
	if ok && b.Op == traceql.OpAnd {
		return f.parse(b.L) && f.parse(b.R)
	}
	if !ok || b.Op != traceql.OpEqual {
		return false
	}
	field, isField := b.L.(*traceql.Field)
	v, isLiteral := b.R.(*traceql.Literal)
	switch {
	case !isField || !isLiteral || v.Value.Type != traceql.String || validtext.MayBeRepaired(v.Value.S):
		return false
	case *field == serviceField && f.service == nil && v.Value.S != trace.UnknownService:
		f.service = &v.Value.S
	case *field == nameField && f.name == nil:
		f.name = &v.Value.S
	default:
		return false
	}
	return true
}

// addValues is Job.Rollup.
func (f *operationFilter) addValues(ctx context.Context, to *tags.Values, v view.View) (bool, error) {
	var texts []string
	ok, err := v.OperationsWithin(ctx, f.within, view.Listing{Service: f.service, Names: f.names || f.name != nil}, func(service, name string, _ uint8) {
		switch {
		case f.service != nil && *f.service != service || f.name != nil && *f.name != name:
		case f.names:
			texts = append(texts, name)
		default:
			texts = append(texts, service)
		}
	})
	// An unknown service may stand for a service.name that is not a string, which only the spans show.
	if !ok || err != nil || !f.names && slices.Contains(texts, trace.UnknownService) {
		return false, err
	}
	slices.Sort(texts)
	return true, to.AddTexts(ctx, slices.Compact(texts))
}
