package derived

import (
	"maps"
	"slices"
	"strings"
)

// The functions of this file find the signs in one text. Each span may have a name and a URL of its own, so they
// allocate nothing, and reject most texts after a few bytes.

// A wordSet has words by their length. Case does not matter.
type wordSet [][]string

func newWordSet(lists ...string) (set wordSet) {
	for word := range strings.FieldsSeq(strings.Join(lists, " ")) {
		for len(set) <= len(word) {
			set = append(set, nil)
		}
		set[len(word)] = append(set[len(word)], word)
	}
	return set
}

func (set wordSet) has(text string) bool {
	return len(text) < len(set) && beginsWithAny(text, set[len(text)])
}

// beginsWithAny ignores case, as beginsWith and endsWith do. No prefix may be empty.
func beginsWithAny(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return beginsWith(text, p) })
}

func beginsWith(text, prefix string) bool {
	return len(text) >= len(prefix) && text[0]|0x20 == prefix[0]|0x20 && strings.EqualFold(text[:len(prefix)], prefix)
}

func endsWith(text, suffix string) bool {
	return len(text) >= len(suffix) && beginsWith(text[len(text)-len(suffix):], suffix)
}

// cutLast splits a text at the last separator. Without one, all of it is last.
func cutLast(text string, separator byte) (before, last string) {
	i := strings.LastIndexByte(text, separator)
	return text[:max(i, 0)], text[i+1:]
}

var (
	receiveVerbs    = newWordSet("receive poll")
	settleVerbs     = newWordSet("settle ack nack modack reject commit complete abandon")
	operationTypes  = newWordSet("query mutation subscription")
	executionNames  = newWordSet("graphql.execute graphql.execute_query")
	redisSpanNames  = newWordSet("redis redis.command redis.query valkey valkey.command")
	redisNameStarts = []string{"redis-", "redis.", "redis::", "redis ", "valkey-", "valkey."}
)

func signsOfName(name string) signs {
	method, rest := cutMethod(name)
	if method != "" {
		return signsOfMethod(method) | signsOfRoute(rest) | namedStage.when(method == "CONNECT")
	}
	if isPath(name) {
		return signsOfRoute(name) | namedStage.when(MayHaveStage(name))
	}
	first, second, _ := strings.Cut(name, " ")
	beforeDot, _, _ := strings.Cut(first, ".")
	return signsOfRPC(first) | signsOfCommand(name) |
		signs(Proxy).when(namespaceInName(name) != "") |
		signs(GraphQLOperation).when(isExecution(name)) |
		namedCheck.when(isCheck(name)) |
		namedOperationType.when(operationTypes.has(beforeDot)) |
		namedReceive.when(receiveVerbs.has(first) || receiveVerbs.has(second)) |
		namedRecv.when(name == "recv") | // confluent-kafka for Python, whose polls have no attributes
		namedStage.when(MayHaveStage(name)) |
		unnamedRedis.when(redisSpanNames.has(name))
}

// isExecution reports whether a span name is one that GraphQL servers give to the execution of an operation.
func isExecution(name string) bool {
	if !beginsWith(name, "graphql") {
		return false
	}
	first, rest, _ := strings.Cut(name, " ")
	second, _, _ := strings.Cut(rest, ":")
	return executionNames.has(first) || len(first) == len("graphql") && (operationTypes.has(second) || strings.EqualFold(second, "operation"))
}

var checkNames = newWordSet("parse parsing lex validate validation")

// isCheck reports whether a span name is one such as graphql.parse or GraphQL Validation.
func isCheck(name string) bool {
	const start = len("graphql.")
	return beginsWith(name, "graphql") && len(name) > start && checkNames.has(name[start:])
}

// namespaceInName returns the namespace in Istio's name SERVICE.NAMESPACE.svc.cluster.local:PORT/*, or "".
func namespaceInName(name string) string {
	if !strings.HasSuffix(name, "/*") || strings.Contains(name, " ") {
		return ""
	}
	host, _, found := strings.Cut(name, ".svc.cluster.local:")
	if !found {
		return ""
	}
	_, namespace := cutLast(host, '.')
	return namespace
}

var (
	proxyScopes     = map[string]signs{"envoy": 0, "dapr-diagnostics": byDapr, "github.com/traefik/traefik": byTraefik, "kong-internal": byKong, "nginx": byNginx}
	frameworkScopes = newWordSet("@fastify/otel next.js @hono/otel")
	// These libraries call the only span of a message "receive".
	messageScopes = []string{
		"opentelemetry.instrumentation.pika", "opentelemetry.instrumentation.aio_pika", "opentelemetry.instrumentation.kafka",
		"go.opentelemetry.io/contrib/instrumentation/github.com/Shopify/sarama", "github.com/dnwe/otelsarama", "io.quarkus.opentelemetry",
	}
	schedulerScopes = []string{
		"io.opentelemetry.spring-scheduling", "io.opentelemetry.spring-batch", "io.opentelemetry.quartz",
		"OpenTelemetry.Instrumentation.Quartz", "OpenTelemetry.Instrumentation.Hangfire", "OpenTelemetry::Instrumentation::Rake",
	}
)

func signsOfScope(name string) signs {
	product, isProxy := proxyScopes[name]
	return product | signs(Proxy).when(isProxy) |
		signs(Framework).when(frameworkScopes.has(name)) |
		standsForMessage.when(beginsWithAny(name, messageScopes)) |
		signs(Scheduled).when(beginsWithAny(name, schedulerScopes))
}

// unsentFlags are Envoy's response flags for a request that it has not passed on. After a timeout or a reset, the
// application may have a span of its own.
var unsentFlags = newWordSet("UH UF UO NR NC LH FI RL RLSE UAEX IH NFCF DF DO UDO")

func signsOfResponseFlags(list string) signs {
	for flag := range strings.SplitSeq(list, ",") {
		if unsentFlags.has(flag) {
			return signs(LocalReply)
		}
	}
	return 0
}

var readingMethods = newWordSet("GET HEAD OPTIONS")

func signsOfMethod(method string) signs {
	if readingMethods.has(method) {
		return readingMethod
	}
	return writingMethod
}

var (
	proberAgents = []string{
		"kube-probe/", "istio-probe/", "Envoy/HC", "Knative-Ingress-Probe", "Knative-Activator-Probe", "Knative-Queue-Proxy-Probe",
		"Consul Health Check", "grpc_health_probe", "grpc-health-probe", "Blackbox Exporter/", "Blackbox-Exporter/",
		"ELB-HealthChecker/", "Amazon-Route53-Health-Check-Service", "GoogleHC/", "GoogleStackdriverMonitoring-UptimeChecks",
		"Load Balancer Agent", "Edge Health Probe", "Azure Traffic Manager Endpoint Monitor", "HealthCheck/", "AlwaysOn", "ReadyForRequest/",
		"Uptime-Kuma/", "Better Uptime Bot", "Better Stack", "Datadog/Synthetics", "NewRelicPinger", "Checkly/", "Gatus/",
	}
	// These may be anywhere in what looks like the agent of a browser.
	proberAgentParts = []string{"UptimeRobot", "Pingdom", "StatusCake", "Site24x7", "Cloudflare-Healthchecks", "Cloudflare-Traffic-Manager"}
	// Scrapers also push samples and alerts, which are requests.
	scraperAgents = []string{"Prometheus/", "vm_promscrape", "vmagent", "GrafanaAgent/", "Alloy/", "Datadog Agent/"}
)

func signsOfAgent(agent string) signs {
	isPart := func(part string) bool { return strings.Contains(agent, part) }
	client := byBrowser.when(strings.HasPrefix(agent, "Mozilla/")) | byGRPCClient.when(isPart("grpc-"))
	if beginsWithAny(agent, proberAgents) || slices.ContainsFunc(proberAgentParts, isPart) {
		return client | signs(ProberAgent)
	}
	// The HTTP request below a long poll of SQS lasts as long, and names no action. The span of the SDK above it has
	// the latency of the other actions.
	isOfSQS := strings.HasPrefix(agent, "aws-sdk-js/") && strings.Contains(agent, " api/sqs#")
	return client | scraperAgent.when(beginsWithAny(agent, scraperAgents)) | waitingCall.when(isOfSQS)
}

// signsOfRoute leaves the path open if the route may stand for all paths below it.
func signsOfRoute(route string) signs {
	return signsOfURL(route) &^ hasPath.when(strings.HasSuffix(route, "/") || strings.Contains(route, "*"))
}

var graphQLSegments = newWordSet("graphql gql")

// signsOfURL takes a URL or a path.
func signsOfURL(url string) signs {
	if !isPath(url) {
		return 0
	}
	path, query, _ := strings.Cut(url, "?")
	if path[0] != '/' {
		_, path, _ = strings.Cut(path, "//")
	}
	_, path, _ = strings.Cut(path, "/")
	folder, last := cutLast(strings.TrimSuffix(path, "/"), '/')
	above, parent := cutLast(folder, '/')
	return hasPath | signsOfCall(parent, last) |
		signs(HealthPath).when(isHealthPath(above, parent, last)) |
		signs(GraphQLPath).when(graphQLSegments.has(last) || graphQLSegments.has(parent)) |
		waitingCall.when(query != "" && isWatch(path, query))
}

var (
	// No application has another use for these.
	probeWords = newWordSet("healthz readyz livez startupz _health _healthz _healthcheck __health __heartbeat__ __lbheartbeat__")
	// These may also be said of a patient or an order, so only technicalSegments may precede them.
	healthWords       = newWordSet("health healthy healthcheck health-check health_check ready readiness liveness alive isalive ping")
	technicalSegments = newWordSet("api internal _internal actuator management manage monitoring system sys status probe probes q - _ _ah .well-known")
	healthAspects     = newWordSet("live liveness alive ready readiness started startup check ping status db")
	rootProbeWords    = newWordSet("up metrics")
	actuatorProbes    = newWordSet("health prometheus")
)

// isHealthPath takes the last two segments of a path, and what is above them.
func isHealthPath(above, parent, last string) bool {
	switch {
	case probeWords.has(last) || probeWords.has(parent):
		return true
	case strings.EqualFold(parent, "actuator"):
		return actuatorProbes.has(last)
	case healthWords.has(parent):
		return endsWith(above, "actuator") || healthAspects.has(last) && isTechnical(above)
	case healthWords.has(last):
		return isTechnical(parent) && isTechnical(above)
	}
	return above == "" && parent == "" && rootProbeWords.has(last)
}

// isTechnical reports whether a path has only technicalSegments and versions.
func isTechnical(path string) bool {
	for s := range strings.SplitSeq(path, "/") {
		isVersion := len(s) > 1 && toLower(s[0]) == 'v' && (s[1] == '{' || strings.Trim(s[1:], "0123456789.") == "")
		if s != "" && !isVersion && !technicalSegments.has(s) {
			return false
		}
	}
	return true
}

// isWatch recognizes a watch of Kubernetes and a blocking query of Consul or Nomad. path lacks its first slash.
func isWatch(path, query string) bool {
	if strings.HasPrefix(path, "api/v1/") || strings.HasPrefix(path, "apis/") {
		return strings.Contains(query, "watch=true") && strings.Contains(query, "resourceVersion=")
	}
	return strings.HasPrefix(path, "v1/") && strings.Contains(query, "index=") && strings.Contains(query, "wait=")
}

const healthService = "grpc.health.v1.Health"

// longPolls has the methods that return when there is work, by the end of their service's name.
var longPolls = map[string]string{
	"SQS":                                "ReceiveMessage",
	"SFN":                                "GetActivityTask",
	"google.pubsub.v1.Subscriber":        "Pull StreamingPull",
	"ServiceBusReceiver":                 "Receive",
	"ServiceBus":                         "receiveMessages",
	"workflowservice.v1.WorkflowService": "PollWorkflowTaskQueue PollActivityTaskQueue PollNexusTaskQueue",
	"etcdserverpb.Watch":                 "Watch",
	"etcdserverpb.Lease":                 "LeaseKeepAlive",
	"flagd.evaluation.v1.Service":        "EventStream",
}

var (
	pollingServices = slices.Collect(maps.Keys(longPolls))
	pollingMethods  = newWordSet(slices.Collect(maps.Values(longPolls))...)
)

// signsOfRPC takes SERVICE/METHOD or SERVICE.METHOD.
func signsOfRPC(name string) signs {
	if strings.Contains(name, "/") {
		return signsOfCall(cutLast(name, '/'))
	}
	return signsOfCall(cutLast(name, '.'))
}

func signsOfCall(service, method string) signs {
	return signs(HealthRPC).when(endsWith(service, healthService)) | signs(Blocking).when(pollingMethods.has(method) && isPolled(service))
}

func isPolled(service string) bool {
	return slices.ContainsFunc(pollingServices, func(end string) bool { return endsWith(service, end) })
}

// signsOfRPCMethod takes a method with or without its service.
func signsOfRPCMethod(method string) signs {
	return signsOfRPC(method) | pollingMethod.when(pollingMethods.has(method))
}

func signsOfRPCService(service string) signs {
	return signsOfCall(service, "") | pollingService.when(isPolled(service))
}

var (
	blockingCommands = newWordSet("BLPOP BRPOP BRPOPLPUSH BLMOVE BLMPOP BZPOPMIN BZPOPMAX BZMPOP")
	streamCommands   = newWordSet("XREAD XREADGROUP")
)

// signsOfCommand takes a text that may begin with a command of Redis.
func signsOfCommand(text string) signs {
	for _, start := range redisNameStarts {
		if beginsWith(text, start) {
			text = text[len(start):]
		}
	}
	command, _, _ := strings.Cut(text, " ")
	return waitingCall.when(blockingCommands.has(command)) | streamRead.when(streamCommands.has(command))
}

// signsOfStatement relies on STREAMS being the last option. A client that hides BLOCK hides that word too.
func signsOfStatement(text string) signs {
	s := signsOfCommand(text)
	for word := range strings.SplitSeq(text, " ") {
		if strings.EqualFold(word, "BLOCK") {
			break
		}
		if strings.EqualFold(word, "STREAMS") {
			return s | withoutBlock
		}
	}
	return s
}

func signsOfMessagingOperation(verb string) signs {
	return hasMessagingOperation | signs(Receive).when(receiveVerbs.has(verb)) | signs(Settle).when(settleVerbs.has(verb))
}

// signsOfFieldPath finds the index in items.0.price, items.*.price and /items[0]/price.
func signsOfFieldPath(path string) signs {
	for i := 1; i < len(path); i++ {
		if strings.IndexByte("./[", path[i-1]) >= 0 && strings.IndexByte("*0123456789", path[i]) >= 0 {
			return hasFieldPath
		}
	}
	return hasFieldPath | signs(GraphQLResolver)
}
