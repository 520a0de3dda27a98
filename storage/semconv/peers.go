package semconv

// Peer lists the attributes by which a span names the party that it calls, for each kind of name.
var Peer = struct{ Service, Database, System, Destination, Address []string }{
	Service:     []string{"peer.service", "service.peer.name"},
	Database:    []string{"db.namespace", "db.name", "db.instance"},
	System:      []string{"db.system.name", "db.system", "db.type", "messaging.system", "rpc.system"},
	Destination: []string{"messaging.destination.name", "messaging.destination", "message_bus.destination"},
	Address:     []string{"server.address", "net.peer.name", "peer.hostname"},
}
