package errortext

import (
	"slices"
	"strings"
)

// These lists tell the frames of runtimes and libraries from the application's. The released IDs of error groups depend on
// them, so a new entry belongs in the later lists below.
var (
	// Namespaces are prefixes of Java, .NET and PHP method names. OpenTelemetry prints PHP's frames as Java does, without
	// the folders that would show a library.
	Namespaces = strings.Fields(`java. javax. jakarta. jdk. sun. com.sun. kotlin. kotlinx. scala. groovy. clojure. android.
		akka. ch.qos. feign. graphql. okhttp3. okio. oracle. reactor. redis. retrofit2.
		com.amazonaws. com.azure. com.datastax. com.fasterxml. com.google. com.microsoft. com.mongodb. com.mysql. com.netflix.
		com.rabbitmq. com.squareup. com.zaxxer. software.amazon.
		io.github.resilience4j. io.grpc. io.ktor. io.lettuce. io.micrometer. io.micronaut. io.netty. io.opentelemetry. io.quarkus.
		io.r2dbc. io.reactivex. io.smallrye. io.undertow. io.vertx.
		org.apache. org.aspectj. org.codehaus. org.eclipse. org.elasticsearch. org.glassfish. org.h2. org.hibernate. org.jboss. org.jooq.
		org.mariadb. org.mybatis. org.opensearch. org.postgresql. org.redisson. org.slf4j. org.springframework.
		System. Microsoft. Amazon. Azure. Confluent. Dapper. Google. Grpc. MassTransit. MediatR. MongoDB. MySqlConnector.
		Newtonsoft. Npgsql. OpenTelemetry. Polly. RabbitMQ. StackExchange.
		PDO. PDOStatement. Redis. mysqli. mysqli_stmt. Aws. Doctrine. GuzzleHttp. Illuminate. Laminas. Monolog. Predis. Slim. Symfony.`)

	// These lists hold substrings of file paths.
	PythonPaths = []string{"site-packages", "dist-packages", "/lib/python", "/lib64/python", `\Lib\`}
	RubyPaths   = []string{"/gems/", "/lib/ruby/", "<internal:"}
	PHPPaths    = []string{"/vendor/", `\vendor\`}
	RustPaths   = []string{"/rustc/", ".cargo", ".rustup", "library/std/", "library/core/"}
	GoPaths     = []string{"/pkg/mod/", "vendor/", "@v"}
	NodePaths   = []string{"node_modules"}

	// GoStandard holds the first path elements of Go's standard library packages.
	GoStandard = strings.Fields(`archive bufio bytes compress container context crypto database encoding errors fmt hash html internal io
		iter log maps math mime net os path reflect regexp runtime slices sort strconv strings sync syscall testing text time`)
)

// The later lists have what release 0.5.0 took for the application.
var (
	// laterNamespaces has pools, proxies and drivers of databases, then mappers, and then servers and clients.
	laterNamespaces = strings.Fields(`io.agroal. com.mchange. com.jolbox. com.alibaba.druid. org.vibur. com.atomikos. com.arjuna. bitronix.
		net.ttddyy. com.p6spy. net.sf.log4jdbc. net.bull.javamelody. com.vladmihalcea. io.opentracing. brave.
		com.ibm.db2. com.clickhouse. com.sap.db. com.impossibl. net.snowflake. net.sourceforge.jtds. org.sqlite. org.hsqldb. org.duckdb.
		org.firebirdsql. org.neo4j. org.bson. com.couchbase. io.trino. io.asyncer. com.github.jasync.
		org.jdbi. org.sql2o. io.ebean. org.jetbrains.exposed. com.querydsl. com.baomidou. org.flywaydb. liquibase. slick.
		io.javalin. io.helidon. io.dropwizard. org.xnio. org.wildfly. org.asynchttpclient. io.nats. org.quartz. net.bytebuddy.
		MySql. Oracle. Pomelo. NHibernate. LinqToDB. Castle. Elastic. RestSharp. Refit.`)
	// generatedNames are parts of the names of stubs and proxies, which are generated into the application's packages.
	generatedNames = []string{"Grpc$", "_ClientProxy.", "_Subclass.", "$quarkusrestinvoker$", "$HibernateProxy"}
	// laterPaths are where Rust's container images keep its libraries.
	laterPaths = []string{"/cargo/registry/", "/cargo/git/", "/rustup/toolchains/"}
)

// IsLaterLibrary reports whether the later lists have a function or its file.
func IsLaterLibrary(function, path string) bool {
	return HasAnyPrefix(function, laterNamespaces) || ContainsAny(function, generatedNames) || ContainsAny(path, laterPaths)
}

var allPaths = slices.Concat(PythonPaths, RubyPaths, PHPPaths, RustPaths, GoPaths, NodePaths)

// IsLibrary reports whether any list has a function or its file. It is for a location of an unknown language.
func IsLibrary(function, path string) bool {
	return HasAnyPrefix(function, Namespaces) || ContainsAny(path, allPaths) || IsLaterLibrary(function, path)
}

var (
	statementClasses  = []string{"Statement", "Stmt", "$Proxy"}
	connectionClasses = []string{"Connection"}
	commandClasses    = []string{"Command"}
)

// databaseCalls has the methods of JDBC and ADO.NET, each with parts of the names of the classes that implement it.
var databaseCalls = map[string][]string{
	"executeQuery": statementClasses, "executeUpdate": statementClasses, "executeLargeUpdate": statementClasses, "executeBatch": statementClasses,
	"execute":          {"PreparedStatement", "CallableStatement", "StatementWrapper", "StatementProxy", "ProxyStatement"},
	"prepareStatement": {"Connection", "$Proxy"}, "prepareCall": connectionClasses, "createStatement": connectionClasses,
	"commit": connectionClasses, "rollback": connectionClasses, "setAutoCommit": connectionClasses,
	"getConnection": {"DataSource", "Pool", "DriverManager"}, "connect": {"Driver"},

	"ExecuteReader": commandClasses, "ExecuteNonQuery": commandClasses, "ExecuteScalar": commandClasses, "ExecuteDbDataReader": commandClasses,
	"Open": connectionClasses,
}

// CallsDatabase reports whether a function is one through which applications use any driver or pool, such as
// com.example.PooledStatement.executeQuery. So it also finds those that no list has.
func CallsDatabase(function string) bool {
	at := strings.LastIndexByte(function, '.')
	classes := databaseCalls[strings.TrimSuffix(function[at+1:], "Async")]
	if classes == nil || at < 0 {
		return false
	}
	class := function[:at]
	start := strings.LastIndexByte(class, '.')
	return start >= 0 && ContainsAny(class[start:], classes)
}

// ContainsAny reports whether a text contains an entry of a list.
func ContainsAny(s string, parts []string) bool {
	return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(s, p) })
}

// HasAnyPrefix reports whether a text begins with an entry of a list.
func HasAnyPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}
