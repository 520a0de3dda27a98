package dialect

import "slices"

const (
	springBoot3      = "spring-boot3-micrometer-otlp"
	jdbcObservations = "https://github.com/jdbc-observations/datasource-micrometer/tree/v1.0.6"
	jdbcDriver       = "jdbc.datasource.driver"
)

var java = slices.Concat(micrometer, jdbcSystems(), inBothConventions(func(http httpKeys) Dialect {
	// The type of that error depends on the transport. An error of the application has a code.
	return Dialect{
		Library: "Quarkus marks a request whose connection has broken as an error", Shown: "quarkus",
		When:  []Test{scope("io.quarkus.opentelemetry"), isServer, isError, has(http.method), not(has(http.code))},
		Means: []Meaning{is(Closed)},
	}
}), []Dialect{
	{
		// A span of the injected Tracer looks the same. Either is a run only if it begins the work of its process.
		Library: "Quarkus gives a scheduled run no attributes, unlike a method with @WithSpan", Shown: "quarkus",
		When:  []Test{scope("io.quarkus.opentelemetry"), isInternal, not(has("code.function")), not(has("code.function.name"))},
		Means: []Meaning{sets("job.system", "quarkus")},
	},
	{
		Library: "The Java agent ends the span of Netty without an error when the channel closes", Shown: "agent-webflux-grpc",
		When:  []Test{has(errorType, "_OTHER"), scope("io.opentelemetry.netty-*"), isServer, not(isError)},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "The Java agent marks a request or a call of WebFlux whose subscription has ended", Shown: "agent-webflux-grpc",
		When:  []Test{has(errorType, "cancelled"), scope("io.opentelemetry.spring-webflux-*", "io.opentelemetry.reactor-netty-*")},
		Means: []Meaning{is(Closed)},
	},
})

// isFilterChain avoids the attribute with the section, whose key is misspelt before Spring Security 6.5.
var isFilterChain = has("spring.security.filterchain.position")

var micrometer = []Dialect{
	{
		Library: "Micrometer has its own names for HTTP", Shown: springBoot3,
		When:  []Test{has("outcome"), has("uri"), has("method")},
		Means: []Meaning{reads(httpCode, "status")},
	},
	{
		Library: "Micrometer has the route in uri, unless none has matched", Shown: springBoot3,
		When:  []Test{has("outcome"), has("uri", "/*"), named("http *"), isServer},
		Means: []Meaning{reads(httpRoute, "uri"), reads(httpMethod, "method")},
	},
	{
		Library: "Micrometer records a method with @Scheduled as a task", Shown: springBoot3,
		When:  []Test{has("outcome"), named("task *"), has("code.function")},
		Means: []Meaning{sets("job.system", "spring")},
	},
	{
		Library: "Spring Security's first filters have no server span above them on the management port", Shown: springBoot3,
		When:  []Test{isFilterChain, named("security filterchain before")},
		Means: []Meaning{is(Probe)},
	},
	{
		Library: "Spring Security's last filters are a second trace on the management port", Shown: springBoot3,
		When:  []Test{isFilterChain, named("security filterchain after")},
		Means: []Meaning{is(Step)},
	},
	{
		Library: "datasource-micrometer has its own names for a statement", Shown: springBoot3,
		When:  []Test{has("jdbc.datasource.name"), named("query", "connection", "result-set", "generated-keys")},
		Means: []Meaning{reads("db.query.text", "jdbc.query[0]"), reads("db.namespace", "jdbc.datasource.name")},
	},
	{
		Library: "datasource-micrometer fails the span of a connection that it cannot get", Shown: springBoot3,
		When:  []Test{has("jdbc.datasource.name"), named("connection"), isError},
		Means: []Meaning{stage("pool")},
	},
	{
		Library: "datasource-micrometer has spans for holding a connection and for fetching rows", Shown: springBoot3,
		When:  []Test{has("jdbc.datasource.name"), named("connection", "result-set", "generated-keys")},
		Means: []Meaning{stage("part")},
	},
	{
		Library: "datasource-micrometer 1.0 names no data source for a statement", Shown: jdbcObservations,
		When:  []Test{has("jdbc.query[0]"), named("query")},
		Means: []Meaning{reads("db.query.text", "jdbc.query[0]")},
	},
	{
		Library: "datasource-micrometer 1.0 names only the pool of a connection that it cannot get", Shown: jdbcObservations,
		When:  []Test{has("jdbc.datasource.pool"), named("connection"), isError},
		Means: []Meaning{stage("pool")},
	},
	{
		Library: "datasource-micrometer 1.0 names only the pool of a connection that it holds", Shown: jdbcObservations,
		When:  []Test{has("jdbc.datasource.pool"), named("connection")},
		Means: []Meaning{stage("part")},
	},
	{
		Library: "datasource-micrometer 1.0 names no data source for fetching rows", Shown: jdbcObservations,
		When:  []Test{has("jdbc.row-count"), named("result-set")},
		Means: []Meaning{stage("part")},
	},
}

func jdbcSystems() (rows []Dialect) {
	for _, driver := range []struct{ class, system string }{
		{"org.postgresql.*", "postgresql"},
		{"com.mysql.*", "mysql"},
		{"org.mariadb.*", "mariadb"},
		{"oracle.jdbc.*", "oracle.db"},
		{"com.microsoft.sqlserver.*", "microsoft.sql_server"},
		{"org.h2.*", "h2database"},
		{"org.sqlite.*", "sqlite"},
		{"*", "other_sql"},
	} {
		rows = append(rows, Dialect{
			Library: "datasource-micrometer names the driver instead of the system " + driver.system, Shown: springBoot3,
			When:  []Test{has(jdbcDriver, driver.class), not(has("db.system")), not(has("db.system.name"))},
			Means: []Meaning{sets("db.system.name", driver.system)},
		})
	}
	return rows
}
