package derived_test

import (
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
)

type attrs = map[string]any

type stageExample struct {
	name       string
	kind       ptrace.SpanKind
	attributes attrs
	scope      string
}

const (
	internal = ptrace.SpanKindInternal
	client   = ptrace.SpanKindClient
)

var (
	postgres = attrs{"db.system.name": "postgresql", "db.namespace": "shop", "server.address": "pg"}
	oldMySQL = attrs{"db.system": "mysql", "db.name": "shop", "net.peer.name": "mysql"}
	host     = attrs{"server.address": "pay.example", "server.port": 443}
)

// stageExamples has spans as instrumentations send them, by their stage.
var stageExamples = map[derived.Stage][]stageExample{
	derived.PoolWait: {
		{"pg-pool.connect", client, postgres, ""},
		{"pg-pool.connect", ptrace.SpanKindUnspecified, nil, ""},
		{"generic-pool.acquire", internal, nil, ""},
		{"oracledb.Pool.getConnection", client, attrs{"db.system.name": "oracle.db"}, ""},
		{"prisma:engine:connection", internal, nil, ""},
		{"HikariDataSource.getConnection", internal, nil, ""}, // it failed, so the database is not known
		{"LazyConnectionDataSourceProxy.getConnection", internal, attrs{"db.system": "h2"}, ""},
		{"connect", client, postgres, "opentelemetry.instrumentation.sqlalchemy"},
		{"connect", client, nil, "opentelemetry.instrumentation.sqlalchemy"},
		{"Open", client, oldMySQL, "MySqlConnector"},
		{"HTTP wait_for_connection pay.example:443", internal, nil, ""},
		{"http.getconn", client, attrs{"server.address": "pay.example:443"}, ""},
		{"sql.conn.reset_session", client, nil, ""},
		{"pool.acquire", client, postgres, ""},
	},
	derived.Lookup: {
		{"dns.lookup", client, attrs{"peer.ipv4": "192.0.2.7"}, ""},
		{"RESOLVE", internal, host, ""},
		{"hostname resolution", internal, attrs{"net.peer.name": "pay.example"}, ""},
		{"DNS lookup pay.example", internal, attrs{"dns.question.name": "pay.example"}, ""},
		{"DNS reverse lookup 192.0.2.7", internal, nil, ""},
		{"http.dns", client, attrs{"server.address": "pay.example"}, ""},
	},
	derived.Connect: {
		{"tcp.connect", internal, host, ""},
		{"ipc.connect", internal, attrs{"server.address": "/run/app.sock"}, ""},
		{"pg.connect", client, postgres, ""},
		{"redis-connect", client, attrs{"db.system": "redis"}, ""},
		{"connect", client, attrs{"db.system.name": "redis", "db.query.text": "connect"}, ""}, // ioredis
		{"connect", client, attrs{"db.system": "redis", "db.statement": "connect"}, ""},
		{"oracledb.getConnection", client, attrs{"db.system.name": "oracle.db"}, ""},
		{"oracledb.FastAuthMessage", client, attrs{"db.system.name": "oracle.db"}, ""},
		{"CONNECT", internal, host, ""},                      // Netty
		{"CONNECT", client, attrs{"db.system": "redis"}, ""}, // Lettuce
		{"CONNECT shop", client, postgres, "Npgsql"},
		{"HTTP connection_setup pay.example:443", internal, host, ""},
		{"socket connect 192.0.2.7:443", internal, attrs{"network.peer.address": "192.0.2.7"}, ""},
		{"http.connect", client, attrs{"http.remote": "192.0.2.7:443"}, ""},
		{"sql.connector.connect", client, nil, ""},
		{"db.Connect", client, nil, ""},
		{"New Connection", client, attrs{"db.system": "cassandra"}, ""},
		{"redis.dial", client, attrs{"db.system": "redis"}, ""},
		{"connect", client, oldMySQL, ""},                                        // Trilogy
		{"connect", internal, host, ""},                                          // Net::HTTP
		{"HTTP CONNECT", internal, attrs{"http.url": "https://pay.example"}, ""}, // HTTPClient
		{"connect", client, nil, "OpenTelemetry::Instrumentation::PG"},
		{"PDO::__construct", client, nil, ""},
		{"mysqli::real_connect", client, oldMySQL, ""},
		{`Doctrine\DBAL\Driver::connect`, client, host, ""},
	},
	derived.Handshake: {
		{"tls.connect", internal, attrs{"tls.protocol": "TLSv1.3"}, ""},
		{"SSL handshake", internal, attrs{"network.peer.address": "192.0.2.7"}, ""},
		{"tls handshake", internal, attrs{"reactor.netty.type": "client"}, ""},
		{"TLS client handshake pay.example", internal, host, ""},
		{"http.tls", client, nil, ""},
	},
	derived.Part: {
		// The span of datasource-micrometer lasts until the connection is closed, so it is no wait for the pool.
		{"connection", client, attrs{"jdbc.datasource.name": "shop"}, ""},
		{"sql.conn.prepare", client, attrs{"db.system.name": "mysql", "db.query.text": "SELECT ?"}, ""},
		{"sql.rows", client, oldMySQL, ""},
		{"db.Prepare", client, attrs{"db.statement": "SELECT ?"}, ""},
		{"http.headers", client, nil, ""},
		{"http.send", client, nil, ""},
		{"http.receive", client, nil, ""},
	},
	derived.NoStage: {
		// Requests to a proxy.
		{"CONNECT", client, attrs{"http.request.method": "CONNECT", "server.address": "proxy"}, ""},
		{"CONNECT", internal, attrs{"http.method": "CONNECT", "server.address": "proxy"}, ""},
		{"HTTP CONNECT", client, attrs{"net.peer.name": "proxy"}, ""},
		{"CONNECT pay.example:443", client, host, ""},
		// By default, Netty records nothing else of a request that could not connect.
		{"CONNECT", client, host, ""},
		// Procedures and events.
		{"connect", client, attrs{"rpc.system": "jsonrpc", "server.address": "rooms"}, ""},
		{"TenantDataSource.getConnection", client, attrs{"rpc.system.name": "java_rmi"}, ""},
		{"connect", internal, attrs{"messaging.system": "socket.io", "server.address": "chat"}, ""},
		{"connect", ptrace.SpanKindConsumer, host, ""},
		{"connect", ptrace.SpanKindProducer, host, ""},
		{"dns.lookup", ptrace.SpanKindServer, nil, ""},
		{"TLS server handshake", internal, nil, ""},
		{"tls handshake", internal, attrs{"reactor.netty.type": "server"}, ""},
		{"http.send", client, attrs{"http.request.method": "GET", "server.address": "pay.example"}, ""},
		// Statements.
		{"sql.stmt.query", client, oldMySQL, ""},
		{"connect", client, attrs{"db.system": "postgresql", "db.name": "connect", "db.statement": "SELECT 1"}, "Npgsql"},
		{"connect", client, attrs{"db.system": "sqlite", "db.statement": "SELECT 1"}, "opentelemetry.instrumentation.sqlalchemy"},
		{"CONNECT shop", client, attrs{"db.system.name": "ibm.db2", "db.query.text": "CONNECT TO shop"}, ""},
		{"Execute", client, oldMySQL, "MySqlConnector"},
		// A program's own spans.
		{"connect", internal, nil, ""},
		{"connect", client, host, ""},
		{"Open", client, oldMySQL, "shop"},
		{"RESOLVE", internal, nil, ""},
		{"pool.acquire", internal, nil, ""},
		{"FriendService.getConnection", internal, attrs{"code.function": "getConnection"}, ""},
	},
}
