// Package traceql keeps the names of query/traceql under the import path that programs outside Clew use.
// Clew itself imports query/traceql, which has the documentation.
package traceql

import (
	"regexp"
	"regexp/syntax"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/trace"
)

// The types of query/traceql.
type (
	Aggregate        = traceql.Aggregate
	AggregateFunc    = traceql.AggregateFunc
	Attribute        = traceql.Attribute
	Binary           = traceql.Binary
	Coalesce         = traceql.Coalesce
	Compare          = traceql.Compare
	Completeness     = traceql.Completeness
	Error            = traceql.Error
	Exemplar         = traceql.Exemplar
	Field            = traceql.Field
	FieldExpr        = traceql.FieldExpr
	Filter           = traceql.Filter
	GroupBy          = traceql.GroupBy
	Has              = traceql.Has
	Hint             = traceql.Hint
	Intrinsic        = traceql.Intrinsic
	Key              = traceql.Key
	Limits           = traceql.Limits
	Literal          = traceql.Literal
	Memory           = traceql.Memory
	MemoryError      = traceql.MemoryError
	MetricsAnswer    = traceql.MetricsAnswer
	MetricsExpr      = traceql.MetricsExpr
	MetricsFunc      = traceql.MetricsFunc
	MetricsOp        = traceql.MetricsOp
	MetricsPipeline  = traceql.MetricsPipeline
	MetricsRequest   = traceql.MetricsRequest
	Op               = traceql.Op
	OrderBy          = traceql.OrderBy
	OrderKey         = traceql.OrderKey
	Pipeline         = traceql.Pipeline
	PlanStep         = traceql.PlanStep
	Point            = traceql.Point
	Query            = traceql.Query
	RequestError     = traceql.RequestError
	ScalarExpr       = traceql.ScalarExpr
	ScalarFilter     = traceql.ScalarFilter
	ScalarOp         = traceql.ScalarOp
	Scope            = traceql.Scope
	ScopeNames       = traceql.ScopeNames
	SearchAnswer     = traceql.SearchAnswer
	SearchRequest    = traceql.SearchRequest
	SecondFunc       = traceql.SecondFunc
	SecondStage      = traceql.SecondStage
	Select           = traceql.Select
	Series           = traceql.Series
	SeriesKey        = traceql.SeriesKey
	SpanMatch        = traceql.SpanMatch
	Spanset          = traceql.Spanset
	SpansetExpr      = traceql.SpansetExpr
	SpansetOp        = traceql.SpansetOp
	Stage            = traceql.Stage
	Steps            = traceql.Steps
	TagNamesAnswer   = traceql.TagNamesAnswer
	TagNamesRequest  = traceql.TagNamesRequest
	TagValuesAnswer  = traceql.TagValuesAnswer
	TagValuesRequest = traceql.TagValuesRequest
	TraceFilter      = traceql.TraceFilter
	TraceMatch       = traceql.TraceMatch
	Type             = traceql.Type
	Unary            = traceql.Unary
	Value            = traceql.Value
)

// The constants of query/traceql.
const (
	Array                  = traceql.Array
	Avg                    = traceql.Avg
	AvgOverTime            = traceql.AvgOverTime
	Bool                   = traceql.Bool
	BottomK                = traceql.BottomK
	ByDuration             = traceql.ByDuration
	ByErrors               = traceql.ByErrors
	ByStart                = traceql.ByStart
	CompareOverTime        = traceql.CompareOverTime
	Count                  = traceql.Count
	CountDistinct          = traceql.CountDistinct
	CountOverTime          = traceql.CountOverTime
	Duration               = traceql.Duration
	ErrorTooManyValues     = traceql.ErrorTooManyValues
	EventName              = traceql.EventName
	EventTimeSinceStart    = traceql.EventTimeSinceStart
	Float                  = traceql.Float
	HistogramOverTime      = traceql.HistogramOverTime
	InstrumentationName    = traceql.InstrumentationName
	InstrumentationVersion = traceql.InstrumentationVersion
	Int                    = traceql.Int
	KeepPoints             = traceql.KeepPoints
	Kind                   = traceql.Kind
	LabelBucket            = traceql.LabelBucket
	LabelError             = traceql.LabelError
	LabelMeta              = traceql.LabelMeta
	LabelName              = traceql.LabelName
	LabelQuantile          = traceql.LabelQuantile
	LinkSpanID             = traceql.LinkSpanID
	LinkTraceID            = traceql.LinkTraceID
	Max                    = traceql.Max
	MaxOverTime            = traceql.MaxOverTime
	MetaBaseline           = traceql.MetaBaseline
	MetaBaselineTotal      = traceql.MetaBaselineTotal
	MetaSelection          = traceql.MetaSelection
	MetaSelectionTotal     = traceql.MetaSelectionTotal
	Min                    = traceql.Min
	MinOverTime            = traceql.MinOverTime
	NestedSetLeft          = traceql.NestedSetLeft
	NestedSetParent        = traceql.NestedSetParent
	NestedSetRight         = traceql.NestedSetRight
	Nil                    = traceql.Nil
	NotIntrinsic           = traceql.NotIntrinsic
	OpAdd                  = traceql.OpAdd
	OpAncestor             = traceql.OpAncestor
	OpAnd                  = traceql.OpAnd
	OpChild                = traceql.OpChild
	OpDescendant           = traceql.OpDescendant
	OpDiv                  = traceql.OpDiv
	OpEqual                = traceql.OpEqual
	OpGreater              = traceql.OpGreater
	OpGreaterEqual         = traceql.OpGreaterEqual
	OpLess                 = traceql.OpLess
	OpLessEqual            = traceql.OpLessEqual
	OpMod                  = traceql.OpMod
	OpMul                  = traceql.OpMul
	OpNone                 = traceql.OpNone
	OpNot                  = traceql.OpNot
	OpNotAncestor          = traceql.OpNotAncestor
	OpNotChild             = traceql.OpNotChild
	OpNotDescendant        = traceql.OpNotDescendant
	OpNotEqual             = traceql.OpNotEqual
	OpNotParent            = traceql.OpNotParent
	OpNotRegex             = traceql.OpNotRegex
	OpNotSibling           = traceql.OpNotSibling
	OpOr                   = traceql.OpOr
	OpParent               = traceql.OpParent
	OpPow                  = traceql.OpPow
	OpRegex                = traceql.OpRegex
	OpSibling              = traceql.OpSibling
	OpSub                  = traceql.OpSub
	OpUnionAncestor        = traceql.OpUnionAncestor
	OpUnionChild           = traceql.OpUnionChild
	OpUnionDescendant      = traceql.OpUnionDescendant
	OpUnionParent          = traceql.OpUnionParent
	OpUnionSibling         = traceql.OpUnionSibling
	QuantileOverTime       = traceql.QuantileOverTime
	Rate                   = traceql.Rate
	ScopeEvent             = traceql.ScopeEvent
	ScopeInstrumentation   = traceql.ScopeInstrumentation
	ScopeLink              = traceql.ScopeLink
	ScopeNone              = traceql.ScopeNone
	ScopeResource          = traceql.ScopeResource
	ScopeSpan              = traceql.ScopeSpan
	SpanChildCount         = traceql.SpanChildCount
	SpanClass              = traceql.SpanClass
	SpanCallOutcome        = traceql.SpanCallOutcome
	SpanCode               = traceql.SpanCode
	SpanOutcome            = traceql.SpanOutcome
	SpanDuration           = traceql.SpanDuration
	SpanEnvironment        = traceql.SpanEnvironment
	SpanID                 = traceql.SpanID
	SpanKind               = traceql.SpanKind
	SpanName               = traceql.SpanName
	SpanOperation          = traceql.SpanOperation
	SpanParentID           = traceql.SpanParentID
	SpanStart              = traceql.SpanStart
	SpanStatus             = traceql.SpanStatus
	SpanStatusMessage      = traceql.SpanStatusMessage
	SpanWeight             = traceql.SpanWeight
	Status                 = traceql.Status
	String                 = traceql.String
	Sum                    = traceql.Sum
	SumOverTime            = traceql.SumOverTime
	TopK                   = traceql.TopK
	TraceDuration          = traceql.TraceDuration
	TraceID                = traceql.TraceID
	TraceRootName          = traceql.TraceRootName
	TraceRootService       = traceql.TraceRootService
)

// DefaultLimits are the limits of Parse.
var DefaultLimits = traceql.DefaultLimits

// Parse parses a query within DefaultLimits.
func Parse(text string) (*Query, error) { return DefaultLimits.Parse(text) }

// ParseSent calls [traceql.ParseSent].
func ParseSent(text string) (*Query, error) { return traceql.ParseSent(text) }

// DefaultStep calls [traceql.DefaultStep].
func DefaultStep(start, end uint64) uint64 { return traceql.DefaultStep(start, end) }

// Matchers calls [traceql.Matchers].
func Matchers(text string) *Filter { return traceql.Matchers(text) }

// NewMemory calls [traceql.NewMemory].
func NewMemory(most setting.Bytes) *Memory { return traceql.NewMemory(most) }

// Regexp calls [traceql.Regexp].
func Regexp(pattern string) (*regexp.Regexp, error) { return traceql.Regexp(pattern) }

// RegexpSize calls [traceql.RegexpSize].
func RegexpSize(re *syntax.Regexp) int { return traceql.RegexpSize(re) }

// SampleHash calls [traceql.SampleHash].
func SampleHash(id *trace.ID) uint64 { return traceql.SampleHash(id) }

// SpansetBytes calls [traceql.SpansetBytes].
func SpansetBytes(sets []Spanset) int64 { return traceql.SpansetBytes(sets) }
