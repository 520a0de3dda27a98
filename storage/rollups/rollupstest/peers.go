package rollupstest

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file names the peers of spans. It knows the attributes and the systems that tests use.

func (s *span) text(keys ...string) string {
	for _, key := range keys {
		if v := s.meant(storage.Field{Of: storage.OfSpan, Key: key}); v.Text != "" {
			return v.Text
		}
	}
	return ""
}

// any returns an attribute of any type as a string.
func (s *span) any(key string) string {
	if v, ok := s.Attributes().Get(key); ok && !s.hidden {
		return v.AsString()
	}
	return ""
}

func (s *span) peerService() string { return s.text("peer.service", "service.peer.name") }

func (s *span) databaseSystem() string { return s.text("db.system.name", "db.system", "db.type") }

func (s *span) address() string { return s.text("server.address", "net.peer.name", "peer.hostname") }

func (s *span) addressOrSocket() string {
	return cmp.Or(s.address(), s.text("network.peer.address", "net.sock.peer.addr", "net.peer.ip", "peer.ipv4"))
}

func (s *span) port() string {
	return cmp.Or(s.any("server.port"), s.any("net.peer.port"), s.any("network.peer.port"), s.any("net.sock.peer.port"))
}

func (s *span) template() string { return s.text("messaging.destination.template") }

func (s *span) destination() string {
	return s.text("messaging.destination.name", "messaging.destination", "message_bus.destination")
}

func (s *span) routingKey() string {
	return s.text("messaging.rabbitmq.destination.routing_key", "messaging.rabbitmq.routing_key")
}

// queue returns the name of the span's queue, if it has one.
func (s *span) queue() string {
	system, name := s.text("messaging.system"), cmp.Or(s.destination(), s.routingKey())
	switch {
	case !s.is(client, producer, consumer), s.standsForClient(), s.is(client) && s.template()+s.destination() == "" && (system == "" || s.databaseSystem() != ""):
		return ""
	case s.template() != "":
		return s.template()
	case s.any("messaging.destination.temporary") == "true" || s.any("messaging.destination.anonymous") == "true" || strings.Contains(name, "amq.gen-"):
		return strings.TrimSpace(system + " (temporary)")
	}
	return cmp.Or(name, s.peerService(), system, s.databaseSystem(), s.text("rpc.system.name", "rpc.system"), s.address())
}

func queue(name string) rollups.Node { return rollups.Node{Name: name, Kind: rollups.Queue} }

// does reports whether a span has a queue, and one of some operations.
func (s *span) does(operations ...string) bool {
	if s.queue() == "" {
		return false
	}
	operation := "send"
	if method := s.text("rpc.method"); s.text("messaging.system") == "aws_sqs" && s.is(client) {
		operation = cmp.Or(map[string]string{"": "send", "SendMessage": "send", "ReceiveMessage": "receive"}[method], "settle")
	}
	current := map[string]string{"create": "create", "send": "send", "publish": "send", "receive": "receive", "poll": "receive", "process": "process", "settle": "settle", "ack": "settle"}
	operation = cmp.Or(current[s.text("messaging.operation.type")], current[s.text("messaging.operation")], current[s.text("messaging.operation.name")], operation)
	switch produces := operation == "create" || operation == "send"; {
	case s.is(consumer) && produces:
		operation = "process"
	case s.is(producer) && !produces:
		operation = "send"
	}
	return slices.Contains(operations, operation)
}

func (s *span) produces() bool { return s.does("create", "send") }

func (s *span) consumes() bool { return s.does("receive", "process", "settle") }

// messages returns the size of the span's batch.
func (s *span) messages() int {
	if n, err := strconv.Atoi(s.any("messaging.batch.message_count")); err == nil && n >= 0 {
		return n
	}
	return 1
}

func isLocal(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// callee returns whom a client or a producer calls, or the zero value.
func (s *span) callee() rollups.Node {
	n := rollups.Node{Name: s.peerService(), Kind: rollups.Database}
	system, database := s.databaseSystem(), s.text("db.namespace", "db.name", "db.instance")
	if strings.EqualFold(system, "redis") || system == "memcached" {
		n.Kind, database = rollups.Cache, ""
	}
	switch {
	case s.standsForClient():
		n = rollups.Node{Kind: rollups.External}
	case s.queue() != "" || !s.is(client):
		n = queue(s.queue())
	case system+database == "":
		n = rollups.Node{Name: cmp.Or(n.Name, s.host()), Kind: rollups.External}
	case n.Name == "" && isLocal(s.addressOrSocket()):
		n.Name = cmp.Or(map[string]string{"postgres": "postgresql"}[system], strings.ToLower(system), "localhost")
		if port := s.port(); port != "" && !slices.Contains([]string{"postgresql:5432", "redis:6379", "mysql:3306"}, n.Name+":"+port) {
			n.Name += ":" + port
		}
		n.Name = strings.TrimSuffix(n.Name+"/"+database, "/")
	default:
		n.Name = cmp.Or(n.Name, s.address(), database, s.dataSource(), system)
	}
	if n.Name == "" {
		return rollups.Node{}
	}
	return n
}

// host returns the name of an external peer that has no peer.service.
func (s *span) host() string {
	if s.address() == "" {
		if s.text("rpc.system.name", "rpc.system") == "aws-api" && s.text("rpc.service") != "" {
			return s.text("rpc.service")
		}
		if host := s.urlHost(); host != "" && (s.upstream() == "" || strings.HasPrefix(s.upstream(), host+".")) {
			return host
		}
		if s.upstream() != "" {
			return s.upstream()
		}
	}
	host := s.addressOrSocket()
	if isLocal(host) && s.port() != "" {
		return net.JoinHostPort(host, s.port())
	}
	return host
}

func (s *span) urlHost() string {
	for _, key := range []string{"url.full", "http.url"} {
		if u, err := url.Parse(s.text(key)); err == nil && isLocal(u.Hostname()) && u.Port() != "" {
			return u.Host
		} else if err == nil && u.Host != "" {
			return strings.ToLower(u.Hostname())
		}
	}
	return ""
}

// upstream returns the callee that a proxy has chosen.
func (s *span) upstream() string {
	parts := strings.Split(s.text("upstream_cluster"), "|")
	if parts[0] == "inbound" || parts[0] == "PassthroughCluster" {
		return ""
	}
	return parts[len(parts)-1]
}

// dataSource returns the remote host in the connection string or the URL of a database.
func (s *span) dataSource() string {
	u, err := url.Parse(strings.TrimPrefix(s.text("db.connection_string"), "jdbc:"))
	if err == nil && u.Host != "" && !isLocal(u.Hostname()) {
		return u.Hostname()
	}
	if host, _, _ := strings.Cut(s.urlHost(), ":"); !isLocal(host) {
		return s.urlHost()
	}
	return ""
}
