package storage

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

// NewerPeerService is the newer name of peer.service. Zipkin's remote endpoints are stored under it.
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
