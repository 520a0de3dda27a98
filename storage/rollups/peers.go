package rollups

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// peer is the node that a span names as its other end. A span that names none has the zero value.
type peer struct {
	name name
	kind NodeKind
	role role // for a Queue
}

// role is what a span does with messages. Only a span that names a queue has one.
type role uint8

const (
	noRole role = iota
	creates
	sends
	receives
	processes
	settles
)

func (r role) produces() bool { return r == creates || r == sends }
func (r role) consumes() bool { return r >= receives }

// operationWords has the values of messaging.operation.type for each role, followed by older values and by
// values of messaging.operation.name.
var operationWords = [...][]string{
	creates:   {"create"},
	sends:     {"send", "publish"},
	receives:  {"receive", "poll", "pull"},
	processes: {"process", "deliver", "consume"},
	settles:   {"settle", "ack", "nack", "modack", "reject", "commit", "checkpoint", "complete", "abandon", "dead_letter", "defer", "delete"},
}

// operationOf returns the current name of a messaging operation.
func operationOf(v storage.Value) string {
	word := strings.ToLower(stringOf(v))
	for _, words := range operationWords {
		if slices.Contains(words, word) {
			return words[0]
		}
	}
	return ""
}

// userNode is the caller of services that have no other caller. The name is Tempo's.
var userNode = Node{Name: "user", Kind: User}

var cacheSystems = []string{"coherence", "geode", "hazelcast", "memcached", "redis", "valkey"}

const awsSystem = "aws-api"

// defaultPorts are left out of names, because not every instrumentation reports them.
var defaultPorts = map[string]string{
	"cassandra": "9042", "elasticsearch": "9200", "mariadb": "3306", "memcached": "11211", "microsoft.sql_server": "1433", "mongodb": "27017",
	"mssql": "1433", "mysql": "3306", "opensearch": "9200", "oracle": "1521", "oracle.db": "1521", "postgresql": "5432", "redis": "6379", "valkey": "6379",
}

// peerOf returns the peer of a CLIENT, PRODUCER or CONSUMER span.
func (c *columns) peerOf(row int, kind int32) peer {
	p := c.queueOf(row, kind)
	if p.kind == Queue || kind != kindClient {
		return p
	}
	system := c.first(row, attrDatabaseSystem)
	if p = (peer{name: c.first(row, attrPeerService), kind: External}); system != 0 || c.first(row, attrDatabase) != 0 {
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

func (c *columns) isCache(system name) bool {
	text := c.names.text(system)
	return slices.ContainsFunc(cacheSystems, func(s string) bool { return len(s) == len(text) && strings.EqualFold(s, text) })
}

func (c *columns) externalName(row int) name {
	address := c.first(row, attrAddress)
	if address == 0 {
		if service := c.awsService(row); service != 0 {
			return service
		}
		if host := c.first(row, attrURLHost); host != 0 {
			return host
		}
		address = c.first(row, attrNetworkAddress)
	}
	host := c.names.text(address)
	if !isLocal(host) {
		return address
	}
	port := c.first(row, attrPort)
	if port == 0 {
		return address
	}
	return c.compose(composed{kind: External, address: address, port: port}, func() string {
		if strings.Contains(host, ":") && host[0] != '[' {
			return "[" + host + "]:" + c.names.text(port)
		}
		return host + ":" + c.names.text(port)
	})
}

// awsService returns the service that a span of an AWS SDK calls. Newer conventions put it before the
// method.
func (c *columns) awsService(row int) name {
	if c.text(row, attrRPCSystem) != awsSystem {
		return 0
	}
	if service := c.first(row, attrRPCService); service != 0 {
		return service
	}
	if service, _, ok := strings.Cut(c.text(row, attrRPCMethod), "/"); ok {
		return c.names.of(service)
	}
	return 0
}

// databaseName prefers the address, as Tempo does, because databases are often named after their services.
// A local address identifies nothing, so the system, the port and the database take its place.
func (c *columns) databaseName(row int, system name, kind NodeKind) name {
	address, database := c.first(row, attrAddress), name(0)
	if address == 0 { // some drivers report only the address of their socket
		if socket := c.first(row, attrNetworkAddress); isLocal(c.names.text(socket)) {
			address = socket
		}
	}
	host, port := splitPort(c.names.text(address))
	if address != 0 && !isLocal(host) {
		return address
	}
	if kind != Cache { // whose databases are only numbers
		database = c.first(row, attrDatabase)
	}
	if address == 0 {
		return cmp.Or(database, system)
	}
	parts := composed{kind, address, c.first(row, attrPort), system, database}
	return c.compose(parts, func() string {
		out := cmp.Or(strings.ToLower(c.names.text(system)), "localhost")
		if port := cmp.Or(port, c.names.text(parts.port)); port != "" && port != defaultPorts[out] {
			out += ":" + port
		}
		if database != 0 {
			out += "/" + c.names.text(database)
		}
		return out
	})
}

// queueOf returns the peer of a span if that is a queue.
func (c *columns) queueOf(row int, kind int32) peer {
	if kind != kindProducer && kind != kindConsumer && (kind != kindClient || !c.isMessaging(row)) {
		return peer{}
	}
	queue := c.first(row, attrTemplate)
	if queue == 0 {
		if queue = c.first(row, attrDestination, attrRoutingKey); c.names.text(queue) == generated || c.first(row, attrTemporary) != 0 {
			system := c.first(row, attrMessagingSystem)
			queue = c.compose(composed{kind: Queue, system: system}, func() string { return strings.TrimLeft(c.names.text(system)+" "+generated, " ") })
		}
	}
	if queue == 0 {
		queue = c.first(row, queueFallbacks...)
	}
	if queue == 0 {
		return peer{}
	}
	return peer{queue, Queue, c.roleOf(row, kind)}
}

// isMessaging reports whether a CLIENT span calls a queue.
func (c *columns) isMessaging(row int) bool {
	return c.first(row, attrTemplate, attrDestination) != 0 || c.first(row, attrMessagingSystem) != 0 && c.first(row, attrDatabaseSystem) == 0
}

// queueFallbacks name a queue whose span has no destination.
var queueFallbacks = []attribute{attrPeerService, attrMessagingSystem, attrDatabaseSystem, attrRPCSystem, attrAddress}

// roleOf returns the role of a span that names a queue. The kind of a PRODUCER or CONSUMER span decides the
// direction.
func (c *columns) roleOf(row int, kind int32) role {
	r := noRole
	if word := c.text(row, attrOperation); word != "" {
		r = role(slices.IndexFunc(operationWords[:], func(words []string) bool { return len(words) > 0 && words[0] == word }))
	} else if isSQS(c.text(row, attrMessagingSystem)) && kind == kindClient {
		switch method := c.text(row, attrRPCMethod); {
		case strings.Contains(method, "Receive"):
			r = receives
		case method != "" && !strings.Contains(method, "Send"):
			r = settles
		}
	}
	switch {
	case kind == kindConsumer && !r.consumes():
		return processes
	case kind == kindProducer && !r.produces(), r == noRole:
		return sends
	}
	return r
}

// isSQS recognizes aws_sqs, aws.sqs and AmazonSQS. Some AWS SDKs name the operation only in rpc.method.
func isSQS(system string) bool {
	return len(system) >= 3 && strings.EqualFold(system[len(system)-3:], "sqs")
}

// messages returns the number of messages that a span says it handles.
func (c *columns) messages(row int) int64 {
	if text := c.text(row, attrMessageCount); text != "" {
		n, _ := strconv.ParseInt(text, 10, 64) // countOf has written it
		return n
	}
	return 1
}

// composed identifies a name that is made of several attributes.
type composed struct {
	kind                            NodeKind
	address, port, system, database name
}

// compose calls text once for each key.
func (c *columns) compose(key composed, text func() string) name {
	n, known := c.composed.of(key, mix(mix(uint64(key.kind), int32(key.address), int32(key.port)), int32(key.system), int32(key.database)))
	if !known {
		*n = c.names.of(text())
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
