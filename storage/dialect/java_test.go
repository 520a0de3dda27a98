package dialect

const (
	micrometerRequest = "Server http get /cart | outcome=SUCCESS | method=GET | uri=/cart | status=200"
	jdbcQuery         = "Client query | jdbc.datasource.name=shop"
	quarkusRequest    = "Server GET /cart | scope: io.quarkus.opentelemetry"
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
		misses:  []string{micrometerRequest + " | uri=NOT_FOUND"},
	},
	rowCase{
		row:     "Micrometer records a method",
		matches: []string{"Internal task shop.reindex | outcome=SUCCESS | code.function=reindex"},
		misses:  []string{"Internal task done | outcome=SUCCESS"},
	},
	rowCase{
		row:     "Spring Security's first",
		matches: []string{"Internal security filterchain before | spring.security.reached.filter.section=before"},
		misses:  []string{"Internal security filterchain after | spring.security.reached.filter.section=after"},
	},
	rowCase{
		row:     "Spring Security's last",
		matches: []string{"Internal security filterchain after | spring.security.reached.filter.section=after"},
		misses:  []string{"Internal security filterchain before | spring.security.reached.filter.section=before"},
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
		row:     "datasource-micrometer names the driver instead of the system postgresql",
		matches: []string{jdbcQuery + " | jdbc.datasource.driver=org.postgresql.Driver"},
		misses:  []string{jdbcQuery + " | jdbc.datasource.driver=org.h2.Driver"},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system mysql",
		matches: []string{jdbcQuery + " | jdbc.datasource.driver=com.mysql.cj.jdbc.Driver"},
		misses:  []string{jdbcQuery + " | jdbc.datasource.driver=org.h2.Driver"},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system mariadb",
		matches: []string{jdbcQuery + " | jdbc.datasource.driver=org.mariadb.jdbc.Driver"},
		misses:  []string{jdbcQuery + " | jdbc.datasource.driver=org.h2.Driver"},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system oracle.db",
		matches: []string{jdbcQuery + " | jdbc.datasource.driver=oracle.jdbc.OracleDriver"},
		misses:  []string{jdbcQuery + " | jdbc.datasource.driver=org.h2.Driver"},
	},
	rowCase{
		row:     "datasource-micrometer names the driver instead of the system microsoft.sql_server",
		matches: []string{jdbcQuery + " | jdbc.datasource.driver=com.microsoft.sqlserver.jdbc.SQLServerDriver"},
		misses:  []string{jdbcQuery + " | jdbc.datasource.driver=org.h2.Driver"},
	},
	rowCase{
		row:     "Quarkus marks",
		matches: []string{quarkusRequest + " | error: | error.type=io.vertx.core.http.HttpClosedException"},
		misses:  []string{quarkusRequest + " | error: | error.type=500"},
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
		row:     "The Java agent marks",
		matches: []string{"Client GET | scope: io.opentelemetry.reactor-netty-1.0 | error.type=cancelled"},
		misses:  []string{"Client GET | scope: io.opentelemetry.reactor-netty-1.0 | error.type=503"},
	},
)
