package dialect

const (
	micrometerRequest = "Server http get /cart | outcome=SUCCESS | method=GET | uri=/cart | status=200"
	filterChain       = "Internal security filterchain before | spring.security.filterchain.position=11"
	jdbcQuery         = "Client query | jdbc.datasource.name=shop"
	earlierConnection = "Client connection | jdbc.datasource.pool=HikariPool-1"
	otherDriver       = "Client query | jdbc.datasource.driver=org.hsqldb.jdbcDriver"
	quarkusError      = "Server GET /cart | scope: io.quarkus.opentelemetry | error:"
	nettyRequest      = "Server GET /cart | scope: io.opentelemetry.netty-4.1 | error.type=_OTHER"
)

var _ = cases(
	rowCase{
		row:     "Micrometer has its own",
		matches: []string{micrometerRequest},
		misses:  []string{"Internal pay | outcome=declined | method=card | status=402"},
	},
	rowCase{
		row:     "Micrometer has the route",
		matches: []string{micrometerRequest},
		misses:  []string{micrometerRequest + " | uri=NOT_FOUND", micrometerRequest + " | kind: Client"},
	},
	rowCase{
		row:     "Micrometer records a method",
		matches: []string{"Internal task shop.reindex | outcome=SUCCESS | code.function=reindex"},
		misses:  []string{"Internal task done | outcome=SUCCESS"},
	},
	rowCase{
		row: "Spring Security's first",
		matches: []string{
			filterChain + " | spring.security.reached.filter.section=before",
			filterChain + " | security.security.reached.filter.section=before",
		},
		misses: []string{filterChain + " | name: security filterchain after"},
	},
	rowCase{
		row:     "Spring Security's last",
		matches: []string{filterChain + " | name: security filterchain after"},
		misses:  []string{filterChain},
	},
	rowCase{
		row:     "datasource-micrometer has its own",
		matches: []string{jdbcQuery + " | jdbc.query[0]=select 1"},
		misses:  []string{"Client query | db.system.name=postgresql"},
	},
	rowCase{
		row:     "datasource-micrometer fails",
		matches: []string{jdbcQuery + " | name: connection | error: timed out"},
		misses:  []string{jdbcQuery + " | error: syntax error"},
	},
	rowCase{
		row:     "datasource-micrometer has spans",
		matches: []string{jdbcQuery + " | name: connection", jdbcQuery + " | name: result-set"},
		misses:  []string{jdbcQuery},
	},
	rowCase{
		row:     "datasource-micrometer 1.0 names no data source for a statement",
		matches: []string{"Client query | jdbc.query[0]=select 1"},
		misses:  []string{"Client query | db.system.name=postgresql"},
	},
	rowCase{
		row:     "datasource-micrometer 1.0 names only the pool of a connection that it cannot",
		matches: []string{earlierConnection + " | error: timed out"},
		misses:  []string{earlierConnection},
	},
	rowCase{
		row:     "datasource-micrometer 1.0 names only the pool of a connection that it holds",
		matches: []string{earlierConnection},
		misses:  []string{"Client connection | peer.service=broker"},
	},
	rowCase{
		row:     "datasource-micrometer 1.0 names no data source for fetching",
		matches: []string{"Client result-set | jdbc.row-count=3"},
		misses:  []string{"Client query | jdbc.row-count=3"},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system postgresql",
		matches: []string{"Client query | jdbc.datasource.driver=org.postgresql.Driver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system mysql",
		matches: []string{"Client query | jdbc.datasource.driver=com.mysql.cj.jdbc.Driver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system mariadb",
		matches: []string{"Client query | jdbc.datasource.driver=org.mariadb.jdbc.Driver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system oracle.db",
		matches: []string{"Client query | jdbc.datasource.driver=oracle.jdbc.OracleDriver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system microsoft.sql_server",
		matches: []string{"Client query | jdbc.datasource.driver=com.microsoft.sqlserver.jdbc.SQLServerDriver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system h2database",
		matches: []string{"Client query | jdbc.datasource.driver=org.h2.Driver"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system sqlite",
		matches: []string{"Client query | jdbc.datasource.driver=org.sqlite.JDBC"},
		misses:  []string{otherDriver},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system other_sql",
		matches: []string{otherDriver},
		misses:  []string{otherDriver + " | db.system.name=hsqldb"},
	},
	rowCase{
		row: "Quarkus marks a request whose connection has broken as an error",
		matches: []string{
			quarkusError + " | http.request.method=GET | error.type=io.vertx.core.http.HttpClosedException",
			quarkusError + " | http.request.method=GET | error.type=java.io.IOException",
		},
		misses: []string{
			quarkusError + " | http.request.method=GET | http.response.status_code=500",
			quarkusError + " | rpc.system=grpc",
		},
	},
	rowCase{
		row:     "Quarkus marks a request whose connection has broken as an error, by",
		matches: []string{quarkusError + " | http.method=GET"},
		misses:  []string{quarkusError + " | http.method=GET | http.status_code=200"},
	},
	rowCase{
		row:     "Quarkus gives",
		matches: []string{"Internal 1_shop.Jobs#reindex | scope: io.quarkus.opentelemetry"},
		misses:  []string{"Internal Shop.price | scope: io.quarkus.opentelemetry | code.function.name=shop.Shop.price"},
	},
	rowCase{
		row:     "The Java agent ends",
		matches: []string{nettyRequest},
		misses:  []string{nettyRequest + " | error:"},
	},
	rowCase{
		row: "The Java agent marks",
		matches: []string{
			"Client GET | scope: io.opentelemetry.reactor-netty-1.0 | error.type=cancelled",
			"Server GET /cart | scope: io.opentelemetry.spring-webflux-5.3 | error.type=cancelled",
		},
		misses: []string{"Client GET | scope: io.opentelemetry.reactor-netty-1.0 | error.type=503"},
	},
)
