package rollups

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// attribute is something that a span may say about its peer, under any of several keys.
type attribute int

const (
	attrPeerService attribute = iota
	attrDatabase
	attrDatabaseSystem
	attrMessagingSystem
	attrRPCSystem
	attrTemplate
	attrDestination
	attrRoutingKey
	attrTemporary
	attrOperation
	attrMessageCount
	attrRPCMethod
	attrRPCService
	attrAddress
	attrURLHost
	attrNetworkAddress
	attrPort

	numAttributes
)

// attributes has the keys of each attribute, the current name first. parse returns "" for a value that says
// nothing, and the next key is tried then.
var attributes = [numAttributes]struct {
	keys  []string
	parse func(storage.Value) string
}{
	attrPeerService:     {[]string{"peer.service", "service.peer.name"}, stringOf},
	attrDatabase:        {[]string{"db.namespace", "db.name", "db.instance"}, stringOf},
	attrDatabaseSystem:  {[]string{"db.system.name", "db.system", "db.type"}, stringOf},
	attrMessagingSystem: {[]string{"messaging.system"}, stringOf},
	attrRPCSystem:       {[]string{"rpc.system.name", "rpc.system"}, stringOf},
	attrTemplate:        {[]string{"messaging.destination.template"}, stringOf},
	attrDestination:     {[]string{"messaging.destination.name", "messaging.destination", "message_bus.destination", "messaging.source.name"}, destinationOf},
	attrRoutingKey:      {[]string{"messaging.rabbitmq.destination.routing_key", "messaging.rabbitmq.routing_key"}, destinationOf},
	attrTemporary:       {[]string{"messaging.destination.temporary", "messaging.destination.anonymous", "messaging.temp_destination"}, trueOf},
	attrOperation:       {[]string{"messaging.operation.type", "messaging.operation", "messaging.operation.name"}, operationOf},
	attrMessageCount:    {[]string{"messaging.batch.message_count"}, countOf},
	attrRPCMethod:       {[]string{"rpc.method"}, stringOf},
	attrRPCService:      {[]string{"rpc.service", "aws.service"}, stringOf},
	attrAddress:         {[]string{"server.address", "net.peer.name", "peer.hostname"}, stringOf},
	attrURLHost:         {[]string{"url.full", "http.url"}, hostOf},
	attrNetworkAddress:  {[]string{"network.peer.address", "net.sock.peer.addr", "net.peer.ip", "peer.ipv4"}, stringOf},
	attrPort:            {[]string{"server.port", "net.peer.port", "network.peer.port", "net.sock.peer.port", "peer.port"}, countOf},
}

func fieldsOf(list ...attribute) (out []storage.Field) {
	for _, a := range list {
		for _, key := range attributes[a].keys {
			out = append(out, storage.Field{Of: storage.OfSpan, Key: key})
		}
	}
	return out
}

func stringOf(v storage.Value) string {
	if v.Type != storage.Text {
		return ""
	}
	return v.Text
}

func trueOf(v storage.Value) string {
	if v.Type == storage.Bool && v.Num != 0 || strings.EqualFold(stringOf(v), "true") {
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
	// defaultExchange is what the Java agent calls RabbitMQ's default exchange. The routing key names the
	// queue then.
	defaultExchange = "<default>"
	// generated stands for a destination whose name the broker or its client has made up.
	generated = "(temporary)"
	// generatedPattern matches such names of RabbitMQ, NATS and ActiveMQ, whose instrumentations often do
	// not flag them.
	generatedPattern = `(.*:)?(amq\.gen-|amq\.rabbitmq\.reply-to|_INBOX\.|temp-queue://|temp-topic://).*|\(temporary\)|\(anonymous\)`
)

var generatedName = regexp.MustCompile(`^(?:` + generatedPattern + `)$`)

func destinationOf(v storage.Value) string {
	switch s := stringOf(v); {
	case s == defaultExchange:
		return ""
	case (strings.Contains(s, "amq.") || strings.Contains(s, "_INBOX.") || strings.Contains(s, "temp-") || strings.HasPrefix(s, "(")) && generatedName.MatchString(s):
		return generated
	default:
		return s
	}
}

// hostOf returns the host of a URL, with the port if the host is local. It does not use url.Parse, which
// rejects a URL for faults in its path and allocates.
func hostOf(v storage.Value) string {
	scheme, authority, ok := strings.Cut(stringOf(v), "://")
	if !ok || strings.ContainsAny(scheme, "/?#") {
		return ""
	}
	if end := strings.IndexAny(authority, "/?#"); end >= 0 {
		authority = authority[:end]
	}
	authority = strings.ToLower(authority[strings.LastIndexByte(authority, '@')+1:])
	host, port := splitPort(authority)
	if strings.Contains(host, ":") && host[0] != '[' { // not a port, but the beginning of a password with a slash
		return ""
	}
	if port != "" && isLocal(host) {
		return authority
	}
	return strings.Trim(host, "[]")
}

// splitPort removes the port from an address, if it has one.
func splitPort(address string) (host, port string) {
	colon := strings.LastIndexByte(address, ':')
	if colon < 1 || colon == len(address)-1 || strings.Trim(address[colon+1:], "0123456789") != "" ||
		address[colon-1] != ']' && strings.Contains(address[:colon], ":") {
		return address, ""
	}
	return address[:colon], address[colon+1:]
}

// localPattern matches the hosts for which isLocal is true.
const localPattern = `(?i:localhost|127\.[0-9.]+|0\.0\.0\.0|(?:0:0:0:0:0:0:0|:):1|\[(?:0:0:0:0:0:0:0|:):1\])`

// isLocal reports whether a host is the machine of the caller, so that its name identifies nothing.
func isLocal(host string) bool {
	switch host {
	case "0.0.0.0", "::1", "[::1]", "0:0:0:0:0:0:0:1", "[0:0:0:0:0:0:0:1]": // Java writes ::1 in full
		return true
	}
	rest, loopback := strings.CutPrefix(host, "127.")
	return loopback && rest != "" && strings.Trim(rest, "0123456789.") == "" || strings.EqualFold(host, "localhost")
}

// name is the number of a string among the names of a batch. The empty string is 0.
type name int32

// names numbers strings, so that spans are compared and looked up without reading their strings.
type names struct {
	list    []string
	numbers map[string]name
}

func (n *names) of(s string) name {
	if s == "" {
		return 0
	}
	number := n.numbers[s]
	if number == 0 {
		if n.numbers == nil {
			n.list, n.numbers = []string{""}, map[string]name{}
		}
		number = name(len(n.list))
		n.list, n.numbers[s] = append(n.list, s), number
	}
	return number
}

func (n *names) text(number name) string {
	if number == 0 {
		return ""
	}
	return n.list[number]
}

// numbered numbers the values of a column by the names that parse gives them.
func (n *names) numbered(c storage.Column, parse func(storage.Value) string) numbered {
	if c == nil || c.Values() == 0 {
		return numbered{}
	}
	return newNumbered(c, func(v storage.Value, _ bool) int32 { return int32(n.of(parse(v))) })
}

// attributeColumns has the columns of an attribute that have been read and have values.
type attributeColumns struct {
	list []numbered
	read int // the number of keys that have been tried
}

// first returns the first of some attributes that a span has. A column is read only when a span lacks all
// keys before it, and each of its values is parsed once.
func (c *columns) first(row int, list ...attribute) name {
	for _, a := range list {
		known := &c.attributes[a]
		for i := 0; i < len(known.list) || known.read < len(attributes[a].keys) && c.readNext(a); i++ {
			if n := known.list[i].at(row); n != 0 {
				return name(n)
			}
		}
	}
	return 0
}

// readNext reads the next column of an attribute that has values, and reports whether there was one.
func (c *columns) readNext(a attribute) bool {
	for known, keys := &c.attributes[a], attributes[a].keys; known.read < len(keys); {
		next := c.names.numbered(c.column(storage.Field{Of: storage.OfSpan, Key: keys[known.read]}), attributes[a].parse)
		if known.read++; next.column != nil {
			known.list = append(known.list, next)
			return true
		}
	}
	return false
}

// text is first for callers that need the string.
func (c *columns) text(row int, list ...attribute) string { return c.names.text(c.first(row, list...)) }
