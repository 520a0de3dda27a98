package traceql

// Query is a parsed query. Pipeline is set for a search, and Metrics for a metrics query.
type Query struct {
	Pipeline *Pipeline
	Metrics  MetricsExpr
	Hints    []Hint
}

// Hint is one name=value pair of `with (name=value, …)`.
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

// Pipeline is a sequence of stages joined by `|`. The first stage receives all spans of a trace as one
// spanset. Each later stage receives the spansets that the previous stage produced.
type Pipeline struct{ Stages []Stage }

// Filter is `{ Expr }`. For `{}`, Expr is the literal true.
type Filter struct{ Expr FieldExpr }

// SpansetOp combines two spanset expressions with &&, || or a structural operator.
type SpansetOp struct {
	Op   Op
	L, R SpansetExpr
}

// ScalarFilter keeps the spansets for which a comparison holds: `count() > 2`.
type ScalarFilter struct {
	Op   Op
	L, R ScalarExpr
}

// ScalarExpr evaluates to one value per spanset: *Aggregate, *ScalarOp or *Literal.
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

// ScalarOp is arithmetic on two scalar expressions.
type ScalarOp struct {
	Op   Op
	L, R ScalarExpr
}

// GroupBy is `by(Expr)`. It produces one spanset for each value of Expr.
type GroupBy struct{ Expr FieldExpr }

// Coalesce is `coalesce()`. It merges all spansets of a trace into one.
type Coalesce struct{}

// Select is `select(…)`. It lists fields to return in addition to the fields used in conditions.
type Select struct{ Fields []*Field }

// OrderBy is `order by KEY [asc|desc] [limit N]`, a Clew extension to TraceQL. It must be the last stage.
// Limit is 0 if the query gives none.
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
	// Parent selects the field of the parent span instead of the span itself.
	Parent bool
	// Intrinsic is NotIntrinsic for attributes.
	Intrinsic Intrinsic
	// Scope and Name identify an attribute. ScopeNone is `.name`: the span's attribute, or the resource's
	// if the span has none.
	Scope Scope
	Name  string
}

// Literal is a constant.
type Literal struct{ Value Value }

// Unary applies OpNot or OpSub to an expression.
type Unary struct {
	Op Op
	X  FieldExpr
}

// Binary joins two expressions.
type Binary struct {
	Op   Op
	L, R FieldExpr

	joins bool
}

// Joins reports whether the parser has read the expression as one that joins texts.
func (e *Binary) Joins() bool { return e.joins }

// MetricsExpr is *MetricsPipeline, *MetricsOp or *Literal (a number).
type MetricsExpr interface {
	String() string
	metricsExpr()
}

// MetricsPipeline computes series from the spans that a pipeline selects.
type MetricsPipeline struct {
	Pipeline *Pipeline
	Func     MetricsFunc
	// Attr is the field to aggregate. It is nil for Rate, CountOverTime and CompareOverTime.
	Attr *Field
	// Quantiles are the arguments of QuantileOverTime, each in [0, 1].
	Quantiles []float64
	// Compare is set only for CompareOverTime.
	Compare *Compare
	By      []*Field
	Second  []SecondStage
}

// Compare holds the arguments of `compare({…}, topN, start, end)`. The function compares the selected
// spans with all other spans. A span is selected if it matches Selection and, unless End is 0, starts in
// (Start, End].
type Compare struct {
	Selection  *Filter
	TopN       int
	Start, End uint64 // nanoseconds since the Unix epoch
}

// MetricsOp is arithmetic on two sets of series, or on series and a number. Second holds the stages that
// follow it.
type MetricsOp struct {
	Op     Op
	L, R   MetricsExpr
	Second []SecondStage
}

// SecondStage transforms series. TopK and BottomK keep N series at each timestamp. A comparison (Op) keeps
// the points that satisfy it.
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
