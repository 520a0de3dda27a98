package storage

import "context"

// MinuteCounter is a Source that may know how many spans it has of each kind and minute, without
// reading them.
type MinuteCounter interface {
	Source
	// Minutes returns the spans of the source, counted; ok is false if it does not know. Do not
	// write.
	Minutes(ctx context.Context) (list []SpanMinutes, ok bool, err error)
	// Calls is the same for who calls whom, as far as the spans of the source alone tell.
	Calls(ctx context.Context) (calls *Calls, ok bool, err error)
	// EachResource calls yield with the service of each resource, and its values of some attributes: of type
	// None where it has none. Some resources may be of no span. values is used again.
	EachResource(ctx context.Context, attributes []Field, yield func(service string, values []Value)) error
}

// SpanMinutes counts spans that are alike, by the minute in which they start.
type SpanMinutes struct {
	Service, Name string
	HasService    bool // their resource has service.name, a text that is not empty
	Kind, Status  int32
	OnMinute      bool // they start on the minute, to the nanosecond
	NoDuration    bool // they took 0 ns
	Minutes       []MinuteCount
}

// MinuteCount is how many spans start in a minute since the Unix epoch.
type MinuteCount struct {
	Minute    uint32
	Spans     uint32
	Errors    uint32
	Sum       uint64          // of the durations in nanoseconds; those below 0 count as 0
	Durations []DurationCount // by Exp
}

// DurationCount is how many durations d there are with 2^(Exp-1) < d <= 2^Exp nanoseconds, for
// Exp 0 with d <= 1.
type DurationCount struct {
	Exp   uint8
	Spans uint32
}

// Calls are the edges, callers and peers of FORMAT.md. Where the queues of all calls of CONSUMER spans are
// known, these calls are no Edges: both their ends are among the Peers.
type Calls struct {
	Edges []EdgeMinutes
	Peers []PeerMinutes
}

// EdgeMinutes counts spans whose parent has another service, or that are SERVER or CONSUMER under
// CLIENT or PRODUCER.
type EdgeMinutes struct {
	Client, Server string
	Kind           int32 // of the child
	Minutes        []MinuteCount
	// Callers has those of the calls whose parent is CLIENT or PRODUCER: in the minutes of the children,
	// with the durations of the parents. Errors are calls that failed for the parent alone.
	Callers []MinuteCount
}

// PeerMinutes counts spans that speak with somebody who has no span in their trace.
type PeerMinutes struct {
	Service string
	Kind    int32
	Names   PeerNames
	Minutes []MinuteCount
}

// PeerNames are those by which a span calls whom it speaks with; "": none.
type PeerNames [len(PeerAttributes)]string

// Places in PeerNames.
const (
	PeerService = iota
	PeerDatabase
	PeerSystem
	PeerDestination
	PeerAddress
)

// NewerPeerService is the newer name of peer.service, which Zipkin's remote endpoints get. Early indexes do
// not know it, so they do not tell the calls of blocks that have it.
const NewerPeerService = "service.peer.name"

// PeerAttributes has, for each of PeerNames, the attributes that say it. The first counts that is a
// text and not empty. They are part of the format of blocks.
var PeerAttributes = [...][]string{
	PeerService:     {"peer.service", NewerPeerService},
	PeerDatabase:    {"db.namespace", "db.name", "db.instance"},
	PeerSystem:      {"db.system.name", "db.system", "db.type", "messaging.system", "rpc.system"},
	PeerDestination: {"messaging.destination.name", "messaging.destination", "message_bus.destination"},
	PeerAddress:     {"server.address", "net.peer.name", "peer.hostname"},
}
