package index

import (
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// Histogram counts durations by power of two: its buckets that are not empty,
// sorted by Exp.
type Histogram []Bucket

// Bucket counts durations d with 2^(Exp-1) < d <= 2^Exp nanoseconds, for Exp 0
// those of at most 1 ns (and inverted ones). Exp is at most 63.
type Bucket struct {
	Exp   uint8
	Count uint32
}

// OperationStats is RED by minute for one operation.
type OperationStats struct {
	Service, Name string
	Kind          int32
	Minutes       []MinuteStats // sorted by Minute
}

// MinuteStats counts the spans that start in one minute since the epoch.
type MinuteStats struct {
	Minute        uint32
	Spans, Errors uint32
	DurationSum   uint64
	Durations     Histogram
}

// SpanState tells spans of one operation apart that queries tell apart. Those of most spans are 0.
type SpanState uint8

// The parts of a SpanState.
const (
	StatusOK    SpanState = 1 // the status code of OTLP
	StatusError SpanState = 2
	StatusOther SpanState = 3 // a code that OTLP does not know

	NoServiceName    SpanState = 1 << 2 // the resource has no service.name
	OtherServiceName SpanState = 1 << 3 // it is empty, or not a string
	OnMinute         SpanState = 1 << 4 // the span starts on the minute, to the nanosecond
	NoDuration       SpanState = 1 << 5 // it took 0 ns

	anyState = 1<<6 - 1
)

// StateStats counts those spans of an operation that are in a state other than 0.
type StateStats struct {
	Operation uint32 // place in Index.Operations
	State     SpanState
	Minutes   []MinuteStats // sorted by Minute
}

// CallerStats is the other side of an edge: what its clients say, where these are CLIENT or
// PRODUCER spans.
type CallerStats struct {
	Edge uint32 // place in Index.Edges
	// Minutes are those of the child spans, durations those of their parents. Errors are calls
	// that failed for the parent alone.
	Minutes []MinuteStats
}

// PeerName is one of the names by which a span calls whom it speaks with.
type PeerName uint8

// The names of a peer, each the value of the first of its attributes that a span has as a string.
const (
	PeerService     PeerName = iota // peer.service
	PeerDatabase                    // db.namespace, db.name, db.instance
	PeerSystem                      // db.system.name, db.system, db.type, messaging.system, rpc.system
	PeerDestination                 // messaging.destination.name, messaging.destination, message_bus.destination
	PeerAddress                     // server.address, net.peer.name, peer.hostname

	PeerNames = iota
)

// PeerStats counts spans that speak with somebody who has no span there: CLIENT and PRODUCER spans
// without a child that Edges counts, CONSUMER spans that are no such child and miss no parent, and
// SERVER spans without a parent ID.
type PeerStats struct {
	Service string
	Kind    int32             // of the span
	Names   [PeerNames]string // "": none
	Minutes []MinuteStats     // sorted by Minute
}

// MorePeers is what the service graph needs beside Edges and Peers. A list that is not whole is empty.
type MorePeers struct {
	// Queued are the two ends of the calls of CONSUMER spans, with the queue as PeerDestination: each
	// child as a CONSUMER, and its parent as a PRODUCER, once for each queue.
	Queued []PeerStats
	// Renamed are those of Peers that lack peer.service and have service.peer.name, with that as PeerService.
	Renamed               []PeerStats
	AllQueued, AllRenamed bool
}

// Edge is RED by minute for calls from Client to Server: pairs of a span and its child in
// another service, or a CLIENT/PRODUCER span with a SERVER/CONSUMER child.
type Edge struct {
	Client, Server string
	Kind           int32         // kind of the child span
	Minutes        []MinuteStats // of the child spans, sorted by Minute
}

// HalfEdge is a span whose parent is not in the block: the other half may be
// in another block.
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

// AttrScope is where an attribute stands.
type AttrScope uint8

// The scopes of attribute names, with the numbers that blocks have.
const (
	ScopeSpan            AttrScope = 0
	ScopeResource        AttrScope = 1
	ScopeInstrumentation AttrScope = 2
	ScopeEvent           AttrScope = 3
	ScopeLink            AttrScope = 4
)

// AttrName counts a key with one type of value: the spans that have it on
// themselves, their resource or their instrumentation scope; for ScopeEvent and
// ScopeLink the events and links that have it. One that has a key twice
// counts twice.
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
