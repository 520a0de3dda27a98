package traceql

// Query is a parsed query: a search has Pipeline, a metrics query Metrics.
type Query struct {
	Pipeline *Pipeline
	Metrics  MetricsExpr
	Hints    []Hint
}

// Hint is one of `with (name=value, …)`.
type Hint struct {
	Name  string
	Value Value
}

// SpansetExpr selects spans of a trace: *Filter, *SpansetOp, or *Pipeline in
// parentheses.
type SpansetExpr interface {
	String() string
	spansetExpr()
}

// Stage is one step of a pipeline: a SpansetExpr, *ScalarFilter, *GroupBy,
// *Coalesce, *Select or *OrderBy.
type Stage interface {
	String() string
	stage()
}

// Pipeline is stages joined by `|`. Each gets the spansets of a trace that the one
// before has left, the first one all spans of the trace as one spanset.
type Pipeline struct{ Stages []Stage }

// Filter is `{ Expr }`. `{}` has the literal true.
type Filter struct{ Expr FieldExpr }

// SpansetOp joins two selections of spans: && and ||, or a structural operator.
type SpansetOp struct {
	Op   Op
	L, R SpansetExpr
}

// ScalarFilter keeps the spansets for which a comparison holds: `count() > 2`.
type ScalarFilter struct {
	Op   Op
	L, R ScalarExpr
}

// ScalarExpr is a value of a spanset: *Aggregate, *ScalarOp or *Literal.
type ScalarExpr interface {
	String() string
	scalarExpr()
}

// Aggregate is one of Count, Avg, Min, Max, Sum and CountDistinct over the spans of
// a spanset. Count has no Expr.
type Aggregate struct {
	Func AggregateFunc
	Expr FieldExpr
}

// ScalarOp is arithmetic between values of a spanset.
type ScalarOp struct {
	Op   Op
	L, R ScalarExpr
}

// GroupBy is `by(Expr)`: one spanset for each value.
type GroupBy struct{ Expr FieldExpr }

// Coalesce is `coalesce()`: all spansets of a trace become one.
type Coalesce struct{}

// Select is `select(…)`: fields that the answer has beside those of conditions.
type Select struct{ Fields []*Field }

// OrderBy is `order by KEY [asc|desc] [limit N]`, which TraceQL elsewhere lacks.
// Limit is 0 where it is not given. It can only be the last stage.
type OrderBy struct {
	Key   OrderKey
	Asc   bool
	Limit int
}

// FieldExpr is an expression over one span: *Field, *Literal, *Unary, *Binary or *Has.
type FieldExpr interface {
	String() string
	fieldExpr()
}

// Field is an attribute or an intrinsic field of a span.
type Field struct {
	// Parent: of the parent span, not of the span itself.
	Parent bool
	// Intrinsic is NotIntrinsic for attributes.
	Intrinsic Intrinsic
	// Scope and Name are those of an attribute. ScopeNone is `.name`: of the span,
	// or if it has none of the resource.
	Scope Scope
	Name  string
}

// Literal is a constant.
type Literal struct{ Value Value }

// Unary is OpNot or OpSub before an expression.
type Unary struct {
	Op Op
	X  FieldExpr
}

// Binary joins two expressions.
type Binary struct {
	Op   Op
	L, R FieldExpr
}

// MetricsExpr is *MetricsPipeline, *MetricsOp or *Literal (a number).
type MetricsExpr interface {
	String() string
	metricsExpr()
}

// MetricsPipeline makes series of the spans that a pipeline selects.
type MetricsPipeline struct {
	Pipeline *Pipeline
	Func     MetricsFunc
	// Attr is the field of all functions but Rate, CountOverTime and Compare.
	Attr *Field
	// Quantiles of QuantileOverTime, each in [0, 1].
	Quantiles []float64
	// Compare is nil for all functions but Compare.
	Compare *Compare
	By      []*Field
	Second  []SecondStage
}

// Compare are the arguments of `compare({…}, topN, start, end)`: spans that Selection
// holds for, and that start in (Start, End] if End is not 0, are compared with all
// others.
type Compare struct {
	Selection  *Filter
	TopN       int
	Start, End uint64 // nanoseconds since the Unix epoch
}

// MetricsOp is arithmetic between series, or with a number. Second are the stages
// behind it.
type MetricsOp struct {
	Op     Op
	L, R   MetricsExpr
	Second []SecondStage
}

// SecondStage works on series: TopK and BottomK keep N of them at each time, a
// comparison (Op) the points for which it holds.
type SecondStage struct {
	Func  SecondFunc
	N     int
	Op    Op
	Value Value
}

func (*Pipeline) spansetExpr()  {}
func (*Filter) spansetExpr()    {}
func (*SpansetOp) spansetExpr() {}

func (*Pipeline) stage()     {}
func (*Filter) stage()       {}
func (*SpansetOp) stage()    {}
func (*ScalarFilter) stage() {}
func (*GroupBy) stage()      {}
func (*Coalesce) stage()     {}
func (*Select) stage()       {}
func (*OrderBy) stage()      {}

func (*Aggregate) scalarExpr() {}
func (*ScalarOp) scalarExpr()  {}
func (*Literal) scalarExpr()   {}

func (*Field) fieldExpr()   {}
func (*Literal) fieldExpr() {}
func (*Unary) fieldExpr()   {}
func (*Binary) fieldExpr()  {}

func (*MetricsPipeline) metricsExpr() {}
func (*MetricsOp) metricsExpr()       {}
func (*Literal) metricsExpr()         {}
