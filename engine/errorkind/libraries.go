package errorkind

import (
	"slices"
	"strings"
)

// These lists distinguish runtime and library frames from application frames. A library that is not listed
// is treated as application code, so its errors form one group regardless of the caller.
var (
	// libraryNamespaces are prefixes of Java, .NET and PHP method names. OpenTelemetry prints PHP's
	// frames as Java does, without the folders that would show a library.
	libraryNamespaces = strings.Fields(`java. javax. jakarta. jdk. sun. com.sun. kotlin. kotlinx. scala. groovy. clojure. android.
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
	pythonLibraries = []string{"site-packages", "dist-packages", "/lib/python", "/lib64/python", `\Lib\`}
	rubyLibraries   = []string{"/gems/", "/lib/ruby/", "<internal:"}
	phpLibraries    = []string{"/vendor/", `\vendor\`}
	rustLibraries   = []string{"/rustc/", ".cargo", ".rustup", "library/std/", "library/core/"}
	goLibraries     = []string{"/pkg/mod/", "vendor/", "@v"}

	// goStandard holds the first path elements of Go's standard library packages.
	goStandard = setOf("archive bufio bytes compress container context crypto database encoding errors fmt hash html internal io " +
		"iter log maps math mime net os path reflect regexp runtime slices sort strconv strings sync syscall testing text time")
)

func containsAny(s string, parts []string) bool {
	return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(s, p) })
}

func hasAnyPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}
