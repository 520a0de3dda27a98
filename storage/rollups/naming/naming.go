// Package naming lists the span attributes that name the peers of the service graph, and parses their values.
// Counting (package rollups) and searching (package spanfilter) both follow it. Stored rollups depend on it, so a
// change is a change of the block format.
package naming

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// Attribute is something that a span may say about its peer, under any of several keys.
type Attribute int

const (
	PeerService Attribute = iota
	Database
	DatabaseSystem
	MessagingSystem
	RPCSystem
	Template
	Destination
	RoutingKey
	Temporary
	Operation
	MessageCount
	RPCMethod
	RPCService
	Address
	URLHost
	NetworkAddress
	Port
	DataSource
	DialectDatabase
	Upstream
	Reply

	NumAttributes
)

// Attributes has the keys of each attribute, the current name first. Parse returns "" for a value that says
// nothing, and the next key is tried then.
var Attributes = [NumAttributes]struct {
	Keys  []string
	Parse func(storage.Value) string
}{
	PeerService:     {[]string{"peer.service", "service.peer.name"}, StringOf},
	Database:        {[]string{"db.namespace", "db.name", "db.instance"}, StringOf},
	DatabaseSystem:  {[]string{"db.system.name", "db.system", "db.type"}, StringOf},
	MessagingSystem: {[]string{"messaging.system"}, StringOf},
	RPCSystem:       {[]string{"rpc.system.name", "rpc.system"}, StringOf},
	Template:        {[]string{"messaging.destination.template"}, StringOf},
	Destination:     {[]string{"messaging.destination.name", "messaging.destination", "message_bus.destination", "messaging.source.name"}, destinationOf},
	RoutingKey:      {[]string{"messaging.rabbitmq.destination.routing_key", "messaging.rabbitmq.routing_key"}, destinationOf},
	Temporary:       {[]string{"messaging.destination.temporary", "messaging.destination.anonymous", "messaging.temp_destination"}, trueOf},
	Operation:       {[]string{"messaging.operation.type", "messaging.operation", "messaging.operation.name"}, OperationOf},
	MessageCount:    {[]string{"messaging.batch.message_count"}, countOf},
	RPCMethod:       {[]string{"rpc.method"}, StringOf},
	RPCService:      {[]string{"rpc.service", "aws.service"}, StringOf},
	Address:         {[]string{"server.address", "net.peer.name", "peer.hostname"}, StringOf},
	URLHost:         {[]string{"url.full", "http.url"}, hostOf},
	NetworkAddress:  {[]string{"network.peer.address", "net.sock.peer.addr", "net.peer.ip", "peer.ipv4"}, StringOf},
	Port:            {[]string{"server.port", "net.peer.port", "network.peer.port", "net.sock.peer.port", "peer.port"}, countOf},
	DataSource:      {[]string{"db.connection_string"}, dataSourceOf},
	DialectDatabase: {dialectKeys("db.namespace"), StringOf},
	Upstream:        {[]string{dialect.ProxyCallee}, upstreamOf},
	Reply:           {[]string{dialect.ProxyFlags}, replyOf},
}

// FieldsOf returns the fields of all keys of some attributes.
func FieldsOf(list ...Attribute) (out []storage.Field) {
	for _, a := range list {
		for _, key := range Attributes[a].Keys {
			out = append(out, storage.Field{Of: storage.OfSpan, Key: key})
		}
	}
	return out
}

// StringOf returns a value if it is a string, and "" otherwise.
func StringOf(v storage.Value) string {
	if v.Type != storage.Text {
		return ""
	}
	return v.Text
}

func trueOf(v storage.Value) string {
	if v.Type == storage.Bool && v.Num != 0 || strings.EqualFold(StringOf(v), "true") {
		return "true"
	}
	return ""
}

// maxCount is the largest port or number of messages that is believed.
const maxCount = 1_000_000

// countOf accepts a whole number, also as a string or a double.
func countOf(v storage.Value) string {
	n := int64(-1)
	switch v.Type {
	case storage.Int:
		n = int64(v.Num)
	case storage.Double:
		if f := math.Float64frombits(v.Num); f >= 0 && f <= maxCount {
			n = int64(f)
		}
	case storage.Text:
		if parsed, err := strconv.ParseInt(strings.TrimSpace(v.Text), 10, 64); err == nil {
			n = parsed
		}
	}
	if n < 0 || n > maxCount {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

const (
	// DefaultExchange is what the Java agent calls RabbitMQ's default exchange. The routing key names the
	// queue then.
	DefaultExchange = "<default>"
	// Generated stands for a destination whose name the broker or its client has made up.
	Generated = "(temporary)"
	// GeneratedPattern matches such names of RabbitMQ, NATS and ActiveMQ, whose instrumentations often do
	// not flag them.
	GeneratedPattern = `(.*:)?(amq\.gen-|amq\.rabbitmq\.reply-to|_INBOX\.|temp-queue://|temp-topic://).*|\(temporary\)|\(anonymous\)`
)

var generatedName = regexp.MustCompile(`^(?:` + GeneratedPattern + `)$`)

func destinationOf(v storage.Value) string {
	switch s := StringOf(v); {
	case s == DefaultExchange:
		return ""
	case (strings.Contains(s, "amq.") || strings.Contains(s, "_INBOX.") || strings.Contains(s, "temp-") || strings.HasPrefix(s, "(")) && generatedName.MatchString(s):
		return Generated
	default:
		return s
	}
}

// hostOf returns the host of a URL, with the port if the host is local. It does not use url.Parse, which
// rejects a URL for faults in its path and allocates.
func hostOf(v storage.Value) string {
	scheme, authority, ok := strings.Cut(StringOf(v), "://")
	if !ok || strings.ContainsAny(scheme, "/?#") {
		return ""
	}
	if end := strings.IndexAny(authority, "/?#"); end >= 0 {
		authority = authority[:end]
	}
	authority = strings.ToLower(authority[strings.LastIndexByte(authority, '@')+1:])
	host, port := SplitPort(authority)
	if strings.Contains(host, ":") && host[0] != '[' { // not a port, but the beginning of a password with a slash
		return ""
	}
	if port != "" && IsLocal(host) {
		return authority
	}
	return strings.Trim(host, "[]")
}

// SplitPort removes the port from an address, if it has one.
func SplitPort(address string) (host, port string) {
	colon := strings.LastIndexByte(address, ':')
	if colon < 1 || colon == len(address)-1 || strings.Trim(address[colon+1:], "0123456789") != "" ||
		address[colon-1] != ']' && strings.Contains(address[:colon], ":") {
		return address, ""
	}
	return address[:colon], address[colon+1:]
}

// LocalPattern matches the hosts for which IsLocal is true.
const LocalPattern = `(?i:localhost|127\.[0-9.]+|0\.0\.0\.0|\[?(?:(?:0:){7}|::)1\]?)`

// IsLocal reports whether a host is the machine of the caller, so that its name identifies nothing.
func IsLocal(host string) bool {
	switch host {
	case "0.0.0.0", "::1", "[::1]", "0:0:0:0:0:0:0:1", "[0:0:0:0:0:0:0:1]": // Java writes ::1 in full
		return true
	}
	rest, loopback := strings.CutPrefix(host, "127.")
	return loopback && rest != "" && strings.Trim(rest, "0123456789.") == "" || strings.EqualFold(host, "localhost")
}

// IsLocalAddress is IsLocal for a host that may have a port.
func IsLocalAddress(address string) bool {
	host, _ := SplitPort(address)
	return IsLocal(host)
}

// ComparableHost returns one text for the ways in which two libraries may write an address: with or without its port, in
// either case, and by any name of the local host.
func ComparableHost(address string) string {
	host, _ := SplitPort(address)
	if IsLocal(host) {
		return "localhost"
	}
	return strings.ToLower(strings.Trim(host, "[]"))
}

// CacheSystems are the database systems that count as caches.
var CacheSystems = []string{"coherence", "geode", "hazelcast", "memcached", "redis", "valkey"}

// AWSSystem is the rpc.system of the AWS SDKs.
const AWSSystem = "aws-api"

// DefaultPorts are left out of names, because not every instrumentation reports them.
var DefaultPorts = map[string]string{
	"cassandra": "9042", "elasticsearch": "9200", "mariadb": "3306", "memcached": "11211", "microsoft.sql_server": "1433", "mongodb": "27017",
	"mssql": "1433", "mysql": "3306", "opensearch": "9200", "oracle": "1521", "oracle.db": "1521", "postgresql": "5432", "redis": "6379", "valkey": "6379",
}

// LocalDatabase returns the name of a database on the local host, such as postgresql:5433/shop. Each part may be empty.
func LocalDatabase(system, port, database string) string {
	name := cmp.Or(usualSpelling(system), "localhost")
	if port != "" && port != DefaultPorts[name] {
		name += ":" + port
	}
	if database != "" {
		name += "/" + database
	}
	return name
}

// QueueFallbacks name a queue whose span has no destination.
var QueueFallbacks = []Attribute{PeerService, MessagingSystem, DatabaseSystem, RPCSystem, Address}

// IsSQS recognizes aws_sqs, aws.sqs and AmazonSQS. Some AWS SDKs name the operation only in rpc.method.
func IsSQS(system string) bool {
	return len(system) >= 3 && strings.EqualFold(system[len(system)-3:], "sqs")
}

// UserName is the name of the caller of services that have no other caller.
const UserName = "user"
