package traceql

// Queries are sent between processes as text, so the numbers of operators and functions are private to a
// process. Scopes, intrinsic fields and value types are sent as numbers, also between processes of
// adjacent versions. Those numbers must never change, and a new constant takes the next number that has
// never been used.

// Op is an operator.
type Op uint8

// Operators of expressions, spansets, or both.
const (
	OpNone Op = iota
	OpAdd
	OpSub
	OpMul
	OpDiv
	OpMod
	OpPow
	OpEqual
	OpNotEqual
	OpRegex
	OpNotRegex
	OpGreater
	OpGreaterEqual
	OpLess
	OpLessEqual
	OpAnd // &&; on spansets, the spans of both sides if neither is empty
	OpOr
	OpNot

	// Structural operators. They keep the spans of the right side that have the given relation to a span
	// of the left side. The Union operators keep the related spans of both sides.
	OpChild         // >   the parent is on the left
	OpParent        // <
	OpDescendant    // >>
	OpAncestor      // <<
	OpSibling       // ~
	OpNotChild      // !>  no parent on the left
	OpNotParent     // !<
	OpNotDescendant // !>>
	OpNotAncestor   // !<<
	OpNotSibling    // !~
	OpUnionChild    // &>
	OpUnionParent
	OpUnionDescendant
	OpUnionAncestor
	OpUnionSibling
)

// Scope says what an attribute belongs to.
type Scope uint8

// Attribute scopes. The numbers must not change.
const (
	ScopeNone            Scope = 0
	ScopeSpan            Scope = 1
	ScopeResource        Scope = 2
	ScopeEvent           Scope = 3
	ScopeLink            Scope = 4
	ScopeInstrumentation Scope = 5
	ScopeTrace           Scope = 6 // a Clew extension: a span attribute of the nearest span in the trace that has it
)

// AggregateFunc is a function over the spans of a spanset.
type AggregateFunc uint8

// Aggregate functions. CountDistinct is a Clew extension.
const (
	Count AggregateFunc = iota
	Avg
	Min
	Max
	Sum
	CountDistinct
)

// MetricsFunc is the first stage of a metrics query.
type MetricsFunc uint8

// Functions over time. CountDistinctOverTime is a Clew extension.
const (
	Rate MetricsFunc = iota
	CountOverTime
	MinOverTime
	MaxOverTime
	AvgOverTime
	SumOverTime
	QuantileOverTime
	HistogramOverTime
	CompareOverTime
	CountDistinctOverTime
)

// SecondFunc is a stage that works on series.
type SecondFunc uint8

// Functions over series.
const (
	TopK SecondFunc = iota
	BottomK
	KeepPoints
)

// OrderKey is the sort key of `order by`.
type OrderKey uint8

// Sort keys: the trace's start, its duration, and its number of spans with errors.
const (
	ByStart OrderKey = iota
	ByDuration
	ByErrors
)

// Type is the type of a Value.
type Type uint8

// Value types. The numbers must not change. Only attributes can be arrays, and all elements of an array
// have the same type.
const (
	Nil      Type = 0
	Int      Type = 1
	Float    Type = 2
	String   Type = 3
	Bool     Type = 4
	Duration Type = 5
	Status   Type = 6
	Kind     Type = 7
	Array    Type = 8
)

// Value is a constant, or the value of a field of a span.
type Value struct {
	Type Type
	// N holds an Int, a Duration in nanoseconds, a Bool as 0 or 1, or a Status or Kind as its OTLP number
	// (status: unset 0, ok 1, error 2; kind: unspecified 0, internal 1, server 2, client 3, producer 4,
	// consumer 5).
	N int64
	F float64 // of Float
	S string  // of String
	A []Value // of Array
}
