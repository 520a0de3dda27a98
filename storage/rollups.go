package storage

// This file has the rollups of blocks of format 3. Package rollups defines those that queries use.

// SpanMinutes is the rollup of the spans that agree in the fields below, by the minute in which they
// start.
type SpanMinutes struct {
	Service, Name string
	HasService    bool // the resource's service.name is a non-empty string
	Kind, Status  int32
	OnMinute      bool // the spans start exactly on a minute boundary
	NoDuration    bool // the spans last 0 ns
	Minutes       []MinuteCount
}

// MinuteCount counts the spans that start in one minute. Minutes are numbered from the Unix epoch.
type MinuteCount struct {
	Minute    uint32
	Spans     uint32
	Errors    uint32
	Sum       uint64          // total duration in nanoseconds; negative durations count as 0
	Durations []DurationCount // ordered by Exp
}

// DurationCount is a histogram bucket. It counts the durations d with 2^(Exp-1) < d <= 2^Exp nanoseconds,
// or with d <= 1 if Exp is 0.
type DurationCount struct {
	Exp   uint8
	Spans uint32
}

// Calls holds the edges, callers and peers that FORMAT.md describes. If the queue of every call to a
// CONSUMER span is known, those calls are not in Edges. Both of their ends are in Peers instead.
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
	// Callers counts the calls whose parent is CLIENT or PRODUCER. It uses the start minute of the child
	// and the duration of the parent. Its Errors are the calls in which only the parent failed.
	Callers []MinuteCount
}

// PeerMinutes counts spans that talk to a peer that has no span in their trace.
type PeerMinutes struct {
	Service string
	Kind    int32
	Names   PeerNames
	Minutes []MinuteCount
}

// PeerNames are the names that a span gives its peer. A missing name is empty.
type PeerNames [len(PeerAttributes)]string

// Indexes in PeerNames.
const (
	PeerService = iota
	PeerDatabase
	PeerSystem
	PeerDestination
	PeerAddress
)

// NewerPeerService is the newer name of peer.service. Zipkin's remote endpoints are stored under it. Early
// block indexes ignore it, so their call rollups are not used for blocks that have this attribute.
const NewerPeerService = "service.peer.name"

// PeerAttributes lists the attributes that can supply each of the PeerNames. The first non-empty string is
// used. The lists are part of the block format.
var PeerAttributes = [...][]string{
	PeerService:     {"peer.service", NewerPeerService},
	PeerDatabase:    {"db.namespace", "db.name", "db.instance"},
	PeerSystem:      {"db.system.name", "db.system", "db.type", "messaging.system", "rpc.system"},
	PeerDestination: {"messaging.destination.name", "messaging.destination", "message_bus.destination"},
	PeerAddress:     {"server.address", "net.peer.name", "peer.hostname"},
}
