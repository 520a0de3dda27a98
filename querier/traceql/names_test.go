package traceql_test

import "github.com/clewtrace/clew/querier/traceql"

// These are the names that other programs may use. Removing one breaks the build here.
var (
	_ = []any{ // constants, variables and functions
		traceql.Array, traceql.Avg, traceql.AvgOverTime, traceql.Bool, traceql.BottomK, traceql.ByDuration,
		traceql.ByErrors, traceql.ByStart, traceql.CompareOverTime, traceql.Count, traceql.CountDistinct,
		traceql.CountOverTime, traceql.DefaultLimits, traceql.DefaultStep, traceql.Duration,
		traceql.ErrorTooManyValues, traceql.EventName, traceql.EventTimeSinceStart, traceql.Float,
		traceql.HistogramOverTime, traceql.InstrumentationName, traceql.InstrumentationVersion, traceql.Int,
		traceql.KeepPoints, traceql.Kind, traceql.LabelBucket, traceql.LabelError, traceql.LabelMeta,
		traceql.LabelName, traceql.LabelQuantile, traceql.LinkSpanID, traceql.LinkTraceID, traceql.Matchers,
		traceql.Max, traceql.MaxOverTime, traceql.MetaBaseline, traceql.MetaBaselineTotal, traceql.MetaSelection,
		traceql.MetaSelectionTotal, traceql.Min, traceql.MinOverTime, traceql.NestedSetLeft, traceql.NestedSetParent,
		traceql.NestedSetRight, traceql.NewMemory, traceql.Nil, traceql.NotIntrinsic, traceql.OpAdd,
		traceql.OpAncestor, traceql.OpAnd, traceql.OpChild, traceql.OpDescendant, traceql.OpDiv, traceql.OpEqual,
		traceql.OpGreater, traceql.OpGreaterEqual, traceql.OpLess, traceql.OpLessEqual, traceql.OpMod, traceql.OpMul,
		traceql.OpNone, traceql.OpNot, traceql.OpNotAncestor, traceql.OpNotChild, traceql.OpNotDescendant,
		traceql.OpNotEqual, traceql.OpNotParent, traceql.OpNotRegex, traceql.OpNotSibling, traceql.OpOr,
		traceql.OpParent, traceql.OpPow, traceql.OpRegex, traceql.OpSibling, traceql.OpSub, traceql.OpUnionAncestor,
		traceql.OpUnionChild, traceql.OpUnionDescendant, traceql.OpUnionParent, traceql.OpUnionSibling, traceql.Parse,
		traceql.QuantileOverTime, traceql.Rate, traceql.Regexp, traceql.RegexpSize, traceql.ScopeEvent,
		traceql.ScopeInstrumentation, traceql.ScopeLink, traceql.ScopeNone, traceql.ScopeResource, traceql.ScopeSpan,
		traceql.SpanChildCount, traceql.SpanDuration, traceql.SpanID, traceql.SpanKind, traceql.SpanName,
		traceql.SpanParentID, traceql.SpanStart, traceql.SpanStatus, traceql.SpanStatusMessage, traceql.Status,
		traceql.String, traceql.Sum, traceql.SumOverTime, traceql.TopK, traceql.TraceDuration, traceql.TraceID,
		traceql.TraceRootName, traceql.TraceRootService,
	}
	_ = []any{ // types
		(*traceql.Aggregate)(nil), (*traceql.AggregateFunc)(nil), (*traceql.Attribute)(nil), (*traceql.Binary)(nil),
		(*traceql.Coalesce)(nil), (*traceql.Compare)(nil), (*traceql.Completeness)(nil), (*traceql.Error)(nil),
		(*traceql.Exemplar)(nil), (*traceql.Field)(nil), (*traceql.FieldExpr)(nil), (*traceql.Filter)(nil),
		(*traceql.GroupBy)(nil), (*traceql.Hint)(nil), (*traceql.Intrinsic)(nil), (*traceql.Key)(nil),
		(*traceql.Limits)(nil), (*traceql.Literal)(nil), (*traceql.Memory)(nil), (*traceql.MemoryError)(nil),
		(*traceql.MetricsAnswer)(nil), (*traceql.MetricsExpr)(nil), (*traceql.MetricsFunc)(nil),
		(*traceql.MetricsOp)(nil), (*traceql.MetricsPipeline)(nil), (*traceql.MetricsRequest)(nil),
		(*traceql.Op)(nil), (*traceql.OrderBy)(nil), (*traceql.OrderKey)(nil), (*traceql.Pipeline)(nil),
		(*traceql.PlanStep)(nil), (*traceql.Point)(nil), (*traceql.Query)(nil), (*traceql.RequestError)(nil),
		(*traceql.ScalarExpr)(nil), (*traceql.ScalarFilter)(nil), (*traceql.ScalarOp)(nil), (*traceql.Scope)(nil),
		(*traceql.ScopeNames)(nil), (*traceql.SearchAnswer)(nil), (*traceql.SearchRequest)(nil),
		(*traceql.SecondFunc)(nil), (*traceql.SecondStage)(nil), (*traceql.Select)(nil), (*traceql.Series)(nil),
		(*traceql.SeriesKey)(nil), (*traceql.SpanMatch)(nil), (*traceql.Spanset)(nil), (*traceql.SpansetExpr)(nil),
		(*traceql.SpansetOp)(nil), (*traceql.Stage)(nil), (*traceql.Steps)(nil), (*traceql.TagNamesAnswer)(nil),
		(*traceql.TagNamesRequest)(nil), (*traceql.TagValuesAnswer)(nil), (*traceql.TagValuesRequest)(nil),
		(*traceql.TraceMatch)(nil), (*traceql.Type)(nil), (*traceql.Unary)(nil), (*traceql.Value)(nil),
	}
	_ = []any{ // methods
		(*traceql.Aggregate).String, (*traceql.AggregateFunc).String, (*traceql.Binary).String,
		(*traceql.Coalesce).String, (*traceql.Completeness).Complete, (*traceql.Error).Error, (*traceql.Field).String,
		traceql.FieldExpr.String, (*traceql.Filter).String, (*traceql.GroupBy).String, (*traceql.Intrinsic).String,
		(*traceql.Limits).Parse, (*traceql.Literal).String, (*traceql.Memory).Take, (*traceql.MemoryError).Error,
		(*traceql.MemoryError).Unwrap, (*traceql.MetricsAnswer).Complete, traceql.MetricsExpr.String,
		(*traceql.MetricsFunc).String, (*traceql.MetricsOp).String, (*traceql.MetricsPipeline).String,
		(*traceql.MetricsRequest).Steps, (*traceql.Op).String, (*traceql.OrderBy).Compare, (*traceql.OrderBy).KeyOf,
		(*traceql.OrderBy).String, (*traceql.OrderKey).String, (*traceql.Pipeline).Order, (*traceql.Pipeline).String,
		(*traceql.Query).String, (*traceql.RequestError).Error, traceql.ScalarExpr.String,
		(*traceql.ScalarFilter).String, (*traceql.ScalarOp).String, (*traceql.Scope).String,
		(*traceql.SearchAnswer).Complete, (*traceql.Select).String, traceql.SpansetExpr.String,
		(*traceql.SpansetOp).String, traceql.Stage.String, (*traceql.Steps).Of, (*traceql.Steps).Time,
		(*traceql.TagNamesAnswer).Complete, (*traceql.TagValuesAnswer).Complete, (*traceql.Unary).String,
		(*traceql.Value).String,
	}
)

func use(...any) {}

// Fields.
func _(x *traceql.Aggregate) { use(&x.Expr, &x.Func) }
func _(x *traceql.Attribute) { use(&x.Name, &x.Value) }
func _(x *traceql.Binary)    { use(&x.L, &x.Op, &x.R) }
func _(x *traceql.Compare)   { use(&x.End, &x.Selection, &x.Start, &x.TopN) }
func _(x *traceql.Completeness) {
	use(x.Completeness, x.Newest, x.Oldest, x.Spans, x.Traces, x.Truncated)
}
func _(x *traceql.Error)         { use(&x.Column, &x.Line, &x.Message) }
func _(x *traceql.Exemplar)      { use(&x.Labels, &x.Span, &x.Time, &x.Trace, &x.Value) }
func _(x *traceql.Field)         { use(&x.Intrinsic, &x.Name, &x.Parent, &x.Scope) }
func _(x *traceql.Filter)        { use(&x.Expr) }
func _(x *traceql.GroupBy)       { use(&x.Expr) }
func _(x *traceql.Hint)          { use(&x.Name, &x.Value) }
func _(x *traceql.Key)           { use(&x.By, &x.ID, &x.Nth, &x.Start) }
func _(x *traceql.Limits)        { use(&x.By, &x.Bytes, &x.Depth, &x.Regex, &x.Selections) }
func _(x *traceql.Literal)       { use(&x.Value) }
func _(x *traceql.MemoryError)   { use(&x.RequestError) }
func _(x *traceql.MetricsAnswer) { use(&x.Completeness, &x.Next, &x.Plan, &x.Series) }
func _(x *traceql.MetricsOp)     { use(&x.L, &x.Op, &x.R, &x.Second) }
func _(x *traceql.MetricsPipeline) {
	use(x.Attr, x.By, x.Compare, x.Func, x.Pipeline, x.Quantiles, x.Second)
}
func _(x *traceql.MetricsRequest) {
	use(x.After, x.End, x.Exemplars, x.Explain, x.Instant, x.MaxSeries, x.Progress, x.Query, x.Shard, x.Start, x.Step)
}
func _(x *traceql.OrderBy)  { use(&x.Asc, &x.Key, &x.Limit) }
func _(x *traceql.Pipeline) { use(&x.Stages) }
func _(x *traceql.PlanStep) {
	use(x.Bytes, x.EstimatedBytes, x.Nanoseconds, x.Note, x.On, x.Spans, x.Step)
}
func _(x *traceql.Point)        { use(&x.Time, &x.Value) }
func _(x *traceql.Query)        { use(&x.Hints, &x.Metrics, &x.Pipeline) }
func _(x *traceql.RequestError) { use(&x.Field, &x.Reason) }
func _(x *traceql.ScalarFilter) { use(&x.L, &x.Op, &x.R) }
func _(x *traceql.ScalarOp)     { use(&x.L, &x.Op, &x.R) }
func _(x *traceql.ScopeNames)   { use(&x.Names, &x.Scope) }
func _(x *traceql.SearchAnswer) { use(&x.Completeness, &x.Next, &x.Plan, &x.Traces) }
func _(x *traceql.SearchRequest) {
	use(x.After, x.End, x.Explain, x.Limit, x.Progress, x.Query, x.Shard, x.SpansPerSpanset, x.Start)
}
func _(x *traceql.SecondStage)    { use(&x.Func, &x.N, &x.Op, &x.Value) }
func _(x *traceql.Select)         { use(&x.Fields) }
func _(x *traceql.Series)         { use(&x.Exemplars, &x.Labels, &x.Points) }
func _(x *traceql.SeriesKey)      { use(&x.Hash, &x.Nth) }
func _(x *traceql.SpanMatch)      { use(&x.Attributes, &x.End, &x.ID, &x.Name, &x.Start) }
func _(x *traceql.Spanset)        { use(&x.Attributes, &x.Matched, &x.Spans) }
func _(x *traceql.SpansetOp)      { use(&x.L, &x.Op, &x.R) }
func _(x *traceql.Steps)          { use(&x.First, &x.Points, &x.Step) }
func _(x *traceql.TagNamesAnswer) { use(&x.Completeness, &x.Scopes) }
func _(x *traceql.TagNamesRequest) {
	use(x.End, x.Filter, x.Limit, x.Progress, x.Scope, x.Shard, x.Start)
}
func _(x *traceql.TagValuesAnswer) { use(&x.Completeness, &x.Values) }
func _(x *traceql.TagValuesRequest) {
	use(x.End, x.Field, x.Filter, x.Limit, x.Progress, x.Shard, x.Start)
}
func _(x *traceql.TraceMatch) { use(&x.Spansets, &x.Summary) }
func _(x *traceql.Unary)      { use(&x.Op, &x.X) }
func _(x *traceql.Value)      { use(&x.A, &x.F, &x.N, &x.S, &x.Type) }

// Releases up to 0.4.0 have added the names below.
var (
	_ = []any{ // constants, variables and functions
		traceql.ParseSent, traceql.SampleHash, traceql.SpanEnvironment, traceql.SpanOperation, traceql.SpanWeight,
		traceql.SpansetBytes,
	}
	_ = []any{ // types
		(*traceql.Has)(nil), (*traceql.TraceFilter)(nil),
	}
	_ = []any{ // methods
		(*traceql.Completeness).AddFailed, (*traceql.Completeness).Consistent, (*traceql.Completeness).HasFailure,
		(*traceql.Completeness).OutOfTime, (*traceql.Completeness).OverLimit, (*traceql.Completeness).RestsOn,
		(*traceql.Field).Known, (*traceql.Filter).InEnvironment, (*traceql.Filter).SelectsAll, (*traceql.Has).String,
		(*traceql.MetricsAnswer).AddFailed, (*traceql.MetricsAnswer).Consistent, (*traceql.MetricsAnswer).HasFailure,
		(*traceql.MetricsAnswer).MemoryUsed, (*traceql.MetricsAnswer).OutOfTime, (*traceql.MetricsAnswer).OverLimit,
		(*traceql.MetricsAnswer).RestsOn, (*traceql.Pipeline).Environment, (*traceql.Query).CheckHints,
		(*traceql.Query).Extrapolates, (*traceql.Query).InEnvironment, (*traceql.SearchAnswer).AddFailed,
		(*traceql.SearchAnswer).Consistent, (*traceql.SearchAnswer).HasFailure, (*traceql.SearchAnswer).MemoryUsed,
		(*traceql.SearchAnswer).OutOfTime, (*traceql.SearchAnswer).OverLimit, (*traceql.SearchAnswer).RestsOn,
		(*traceql.TagNamesAnswer).AddFailed, (*traceql.TagNamesAnswer).Consistent, (*traceql.TagNamesAnswer).HasFailure,
		(*traceql.TagNamesAnswer).MemoryUsed, (*traceql.TagNamesAnswer).OutOfTime, (*traceql.TagNamesAnswer).OverLimit,
		(*traceql.TagNamesAnswer).RestsOn, (*traceql.TagValuesAnswer).AddFailed, (*traceql.TagValuesAnswer).Consistent,
		(*traceql.TagValuesAnswer).HasFailure, (*traceql.TagValuesAnswer).MemoryUsed,
		(*traceql.TagValuesAnswer).OutOfTime, (*traceql.TagValuesAnswer).OverLimit, (*traceql.TagValuesAnswer).RestsOn,
		(*traceql.TraceFilter).Has, (*traceql.Value).Text,
	}
)

func _(x *traceql.Completeness)     { use(&x.Sampled) }
func _(x *traceql.Has)              { use(&x.Key, &x.Value) }
func _(x *traceql.Limits)           { use(&x.Tokens) }
func _(x *traceql.MetricsRequest)   { use(&x.Partial, &x.QuantileWindow) }
func _(x *traceql.PlanStep)         { use(&x.Dollars, &x.Requests) }
func _(x *traceql.SearchRequest)    { use(&x.Only, &x.RetriesSmaller) }
func _(x *traceql.TagNamesRequest)  { use(&x.MaxSpans) }
func _(x *traceql.TagValuesRequest) { use(&x.Everywhere, &x.MaxSpans) }
func _(x *traceql.TraceFilter)      { use(&x.IDs, &x.MaxHash, &x.MaxSpans) }
func _(x *traceql.TraceMatch)       { use(&x.OneIn) }

// Release 0.5.0 has added these.
var _ = []any{traceql.SpanClass, (*traceql.Query).Within}

// Release 0.6.0 has added these.
var _ = []any{traceql.SpanCallOutcome, traceql.SpanCode, traceql.SpanOutcome}
