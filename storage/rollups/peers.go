package rollups

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// peer is the node that a span names as its other end. A span that names none has the zero value.
type peer struct {
	name numbering.Name
	kind NodeKind
	role naming.Role // for a Queue
}

// userNode is the caller of services that have no other caller. The name is Tempo's.
var userNode = Node{Name: naming.UserName, Kind: User}

// peerOf returns the peer of a CLIENT, PRODUCER or CONSUMER span.
func (c *columns) peerOf(row int, kind int32) peer {
	p := c.queueOf(row, kind)
	if p.kind == Queue || kind != kindClient || c.standsForClient(row) {
		return p
	}
	system := c.first(row, naming.DatabaseSystem)
	if p = (peer{name: c.first(row, naming.PeerService), kind: External}); system != 0 || c.first(row, naming.Database) != 0 {
		p.kind = Database
		if c.isCache(system) {
			p.kind = Cache
		}
	}
	switch {
	case p.name != 0:
	case p.kind == External:
		p.name = c.externalName(row)
	default:
		p.name = c.databaseName(row, system, p.kind)
	}
	if p.name == 0 {
		return peer{}
	}
	return p
}

func (c *columns) isCache(system numbering.Name) bool {
	text := c.names.Text(system)
	return slices.ContainsFunc(naming.CacheSystems, func(s string) bool { return len(s) == len(text) && strings.EqualFold(s, text) })
}

func (c *columns) externalName(row int) numbering.Name {
	address := c.first(row, naming.Address)
	if address == 0 {
		if service := c.awsService(row); service != 0 {
			return service
		}
		if host := c.requestedHost(row); host != 0 {
			return host
		}
		address = c.first(row, naming.NetworkAddress)
	}
	host := c.names.Text(address)
	if !naming.IsLocal(host) {
		return address
	}
	port := c.first(row, naming.Port)
	if port == 0 {
		return address
	}
	return c.compose(composed{kind: External, address: address, port: port}, func() string {
		if strings.Contains(host, ":") && host[0] != '[' {
			return "[" + host + "]:" + c.names.Text(port)
		}
		return host + ":" + c.names.Text(port)
	})
}

// requestedHost returns the host of a span's URL, or the callee that a proxy has chosen for it.
func (c *columns) requestedHost(row int) numbering.Name {
	host := c.first(row, naming.URLHost)
	if upstream := c.first(row, naming.Upstream); naming.PrefersUpstream(c.names.Text(upstream), c.names.Text(host)) {
		return upstream
	}
	return host
}

// dataSource returns the host in the connection string or the URL of a call to a database, unless it is local.
func (c *columns) dataSource(row int) numbering.Name {
	name := c.first(row, naming.DataSource, naming.URLHost)
	if host, _ := naming.SplitPort(c.names.Text(name)); naming.IsLocal(host) {
		return 0
	}
	return name
}

// awsService returns the service that a span of an AWS SDK calls. Newer conventions put it before the
// method.
func (c *columns) awsService(row int) numbering.Name {
	if c.text(row, naming.RPCSystem) != naming.AWSSystem {
		return 0
	}
	if service := c.first(row, naming.RPCService); service != 0 {
		return service
	}
	if service, _, ok := strings.Cut(c.text(row, naming.RPCMethod), "/"); ok {
		return c.names.Of(service)
	}
	return 0
}

// databaseName prefers the address, as Tempo does, because databases are often named after their services.
// A local address identifies nothing, so the system, the port and the database take its place.
func (c *columns) databaseName(row int, system numbering.Name, kind NodeKind) numbering.Name {
	address, database := c.first(row, naming.Address), numbering.Name(0)
	if address == 0 { // some drivers report only the address of their socket
		if socket := c.first(row, naming.NetworkAddress); naming.IsLocal(c.names.Text(socket)) {
			address = socket
		}
	}
	remote := &c.remote[int(address)%len(c.remote)]
	if address != 0 && *remote == address {
		return address
	}
	host, port := naming.SplitPort(c.names.Text(address))
	if address != 0 && !naming.IsLocal(host) {
		*remote = address
		return address
	}
	if kind != Cache { // whose databases are only numbers
		database = c.first(row, naming.Database)
	}
	if address == 0 && database != 0 {
		return database
	}
	if address == 0 {
		return cmp.Or(c.dataSource(row), system)
	}
	parts := composed{kind, address, c.first(row, naming.Port), system, database}
	return c.compose(parts, func() string {
		return naming.LocalDatabase(c.names.Text(system), cmp.Or(port, c.names.Text(parts.port)), c.names.Text(database))
	})
}

// queueOf returns the peer of a span if that is a queue.
func (c *columns) queueOf(row int, kind int32) peer {
	if kind != kindProducer && kind != kindConsumer && (kind != kindClient || !c.isMessaging(row)) {
		return peer{}
	}
	queue := c.first(row, naming.Template)
	if queue == 0 {
		if queue = c.first(row, naming.Destination, naming.RoutingKey); c.names.Text(queue) == naming.Generated || c.first(row, naming.Temporary) != 0 {
			system := c.first(row, naming.MessagingSystem)
			queue = c.compose(composed{kind: Queue, system: system}, func() string { return strings.TrimLeft(c.names.Text(system)+" "+naming.Generated, " ") })
		}
	}
	if queue == 0 {
		queue = c.first(row, naming.QueueFallbacks...)
	}
	if queue == 0 {
		return peer{}
	}
	return peer{queue, Queue, c.roleOf(row, kind)}
}

// isMessaging reports whether a CLIENT span calls a queue.
func (c *columns) isMessaging(row int) bool {
	if c.standsForClient(row) {
		return false
	}
	return c.first(row, naming.Template, naming.Destination) != 0 || c.first(row, naming.MessagingSystem) != 0 && c.first(row, naming.DatabaseSystem) == 0
}

// roleOf returns the role of a span that names a queue. The kind of a PRODUCER or CONSUMER span decides the
// direction.
func (c *columns) roleOf(row int, kind int32) naming.Role {
	r := naming.NoRole
	if word := c.text(row, naming.Operation); word != "" {
		r = naming.Role(slices.IndexFunc(naming.OperationWords[:], func(words []string) bool { return len(words) > 0 && words[0] == word }))
	} else if naming.IsSQS(c.text(row, naming.MessagingSystem)) && kind == kindClient {
		switch method := c.text(row, naming.RPCMethod); {
		case strings.Contains(method, "Receive"):
			r = naming.Receives
		case method != "" && !strings.Contains(method, "Send"):
			r = naming.Settles
		}
	}
	switch {
	case kind == kindConsumer && !r.Consumes():
		return naming.Processes
	case kind == kindProducer && !r.Produces(), r == naming.NoRole:
		return naming.Sends
	}
	return r
}

// messages returns the number of messages that a span says it handles.
func (c *columns) messages(row int) int64 {
	if text := c.text(row, naming.MessageCount); text != "" {
		n, _ := strconv.ParseInt(text, 10, 64) // package naming has written it
		return n
	}
	return 1
}

// composed identifies a name that is made of several attributes.
type composed struct {
	kind                            NodeKind
	address, port, system, database numbering.Name
}

// compose calls text once for each key.
func (c *columns) compose(key composed, text func() string) numbering.Name {
	n, known := c.composed.Of(key, numbering.Mix(numbering.Mix(uint64(key.kind), int32(key.address), int32(key.port)), int32(key.system), int32(key.database)))
	if !known {
		*n = c.names.Of(text())
	}
	return *n
}

// connection returns the type of the edges to the peer.
func (p peer) connection() Connection {
	switch p.kind {
	case Queue:
		return MessagingSystem
	case Database, Cache:
		return ToDatabase
	}
	return VirtualNode
}
