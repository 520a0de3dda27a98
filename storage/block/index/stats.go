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

// SpanState holds the properties by which queries distinguish spans of the same operation. It is 0 for
// most spans.
type SpanState uint8

// The parts of a SpanState.
const (
	StatusOK    SpanState = 1 // OTLP's status code
	StatusError SpanState = 2
	StatusOther SpanState = 3 // a code that OTLP does not define

	NoServiceName    SpanState = 1 << 2 // the resource has no service.name
	OtherServiceName SpanState = 1 << 3 // service.name is empty or not a string
	OnMinute         SpanState = 1 << 4 // the span starts exactly on a minute boundary
	NoDuration       SpanState = 1 << 5 // the span took 0 ns

	anyState = 1<<6 - 1
)

// StateStats is the rollup of the spans of one operation that have the same non-zero state.
type StateStats struct {
	Operation uint32 // index in Index.Operations
	State     SpanState
	Minutes   []MinuteStats // sorted by Minute
}

// CallerStats is the client-side rollup of an edge. It covers the calls whose parent is a CLIENT or
// PRODUCER span.
type CallerStats struct {
	Edge uint32 // index in Index.Edges
	// Minutes uses the start minute of the child span and the duration of the parent. Errors counts the
	// calls in which only the parent failed.
	Minutes []MinuteStats
}

// PeerName is one kind of name by which a span identifies its remote peer.
type PeerName uint8

// The kinds of peer names. Each takes its value from the first of the listed attributes that the span has
// as a string.
const (
	PeerService     PeerName = iota // peer.service
	PeerDatabase                    // db.namespace, db.name, db.instance
	PeerSystem                      // db.system.name, db.system, db.type, messaging.system, rpc.system
	PeerDestination                 // messaging.destination.name, messaging.destination, message_bus.destination
	PeerAddress                     // server.address, net.peer.name, peer.hostname

	PeerNames = iota
)

// PeerStats is the rollup of spans whose peer has no span in the block:
//
//   - CLIENT and PRODUCER spans without a child that Edges counts
//   - CONSUMER spans that are not such a child and are not orphans
//   - SERVER spans without a parent ID
type PeerStats struct {
	Service string
	Kind    int32             // of the span
	Names   [PeerNames]string // "": none
	Minutes []MinuteStats     // sorted by Minute
}

// MorePeers holds what the service graph needs in addition to Edges and Peers. An incomplete list is left
// empty.
type MorePeers struct {
	// Queued holds both ends of the calls to CONSUMER spans, with the queue as PeerDestination. Each child
	// counts as a CONSUMER, and its parent counts as a PRODUCER once per queue.
	Queued []PeerStats
	// Renamed holds the spans of Peers that have service.peer.name but no peer.service, with
	// service.peer.name as PeerService.
	Renamed               []PeerStats
	AllQueued, AllRenamed bool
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
