package index

import (
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// Histogram counts durations in power-of-two buckets. It holds only the non-empty buckets, sorted by Exp.
type Histogram []Bucket

// Bucket counts the durations d with 2^(Exp-1) < d <= 2^Exp nanoseconds. Exp 0 counts durations of at most
// 1 ns, including negative ones. Exp is at most 63.
type Bucket struct {
	Exp   uint8
	Count uint32
}

// OperationStats is the rollup of one operation: its rate, errors and durations (RED) per minute.
type OperationStats struct {
	Service, Name string
	Kind          int32
	Minutes       []MinuteStats // sorted by Minute
}

// MinuteStats is the rollup of the spans that start in one minute. Minute counts from the Unix epoch.
type MinuteStats struct {
	Minute        uint32
	Spans, Errors uint32
	DurationSum   uint64
	Durations     Histogram
}

// Edge is the rollup of the calls from Client to Server. A call is a span and its child in another
// service, or a CLIENT or PRODUCER span and its SERVER or CONSUMER child.
type Edge struct {
	Client, Server string
	Kind           int32         // kind of the child span
	Minutes        []MinuteStats // of the child spans, sorted by Minute
}

// HalfEdge is a span whose parent is not in the block. The parent may be in another block.
type HalfEdge struct {
	Trace          trace.ID
	Parent, Span   trace.SpanID
	Server         string
	Kind           int32
	Error          bool
	Start, EndTime uint64
}

// Linked says that a span of Trace links to Target.
type Linked struct{ Target, Trace trace.ID }

// AttrScope is the scope of an attribute: span, resource and so on.
type AttrScope uint8

// The attribute scopes. The numbers are part of the format.
const (
	ScopeSpan            AttrScope = 0
	ScopeResource        AttrScope = 1
	ScopeInstrumentation AttrScope = 2
	ScopeEvent           AttrScope = 3
	ScopeLink            AttrScope = 4
)

// AttrName counts the uses of a key with one value type. For ScopeEvent and ScopeLink it counts events and
// links. For the other scopes it counts the spans that have the attribute themselves, on their resource or
// on their instrumentation scope. A repeated key counts each time.
type AttrName struct {
	Scope AttrScope
	Key   string
	Type  columns.ValueType
	Count uint64
}

// String names a scope.
func (s AttrScope) String() string {
	return [...]string{"span", "resource", "instrumentation", "event", "link"}[s]
}
