package loadgen

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Each service has ten pods, on the ten nodes of one cluster.
const (
	podsPerService  = 10
	nodeCount       = 10
	podSuffixDigits = 5 // hexadecimal digits at the end of a pod's name
	schemaURL       = "https://opentelemetry.io/schemas/1.26.0"
)

type service struct {
	name, language, version, team string
	system                        string // the name of the product, as in host names and stack traces
	environment                   string
	noCanary                      bool // all of its pods have the same version
	gateway                       bool // it only forwards requests from outside
	sidecar                       bool // it is the Envoy proxy in the pods of another service
	kindless                      bool // its spans have no kind
	zoned                         bool // its resources name their zone
	scopes                        []scope
	upstream                      *failure // the failure that it reports when one of its calls has failed
}

// scope is an instrumentation library: one ScopeSpans of a pod's batch.
type scope struct {
	name, version string
	field         []byte // the encoded scope field
}

// serviceTable lists the services of the Shop.
var serviceTable = []service{
	{name: "edge", language: "cpp", version: "1.33.0", team: "platform", gateway: true},
	{name: "storefront", language: "nodejs", version: "4.18.2", team: "web"},
	{name: "checkout", language: "go", version: "2.7.1", team: "orders"},
	{name: "cart", language: "dotnet", version: "1.12.0", team: "orders"},
	{name: "catalog", language: "go", version: "3.4.0", team: "catalog"},
	{name: "search", language: "java", version: "5.2.3", team: "catalog"},
	{name: "recommendation", language: "python", version: "0.9.14", team: "catalog"},
	{name: "pricing", language: "java", version: "2.20.1", team: "catalog"},
	{name: "inventory", language: "java", version: "1.8.7", team: "warehouse"},
	{name: "payment", language: "nodejs", version: "6.1.0", team: "money"},
	{name: "fraud", language: "java", version: "1.3.9", team: "money"},
	{name: "shipping", language: "rust", version: "0.22.4", team: "warehouse"},
	{name: "orders", language: "java", version: "3.0.2", team: "orders"},
	{name: "mailer", language: "ruby", version: "2.2.0", team: "messaging"},
	{name: "notifier", language: "go", version: "1.5.5", team: "messaging"},
	{name: "identity", language: "go", version: "4.0.1", team: "platform"},
	{name: "profile", language: "python", version: "1.16.2", team: "web"},
	{name: "reviews", language: "python", version: "0.31.0", team: "catalog"},
	{name: "media", language: "go", version: "1.1.8", team: "web"},
	{name: "billing", language: "java", version: "2.4.6", team: "money"},
}

// library names the part of a service's code that makes a span.
type library string

const (
	libHTTP  library = "http"
	libRPC   library = "rpc"
	libSQL   library = "sql"
	libRedis library = "redis"
	libKafka library = "kafka"
	libApp   library = "app"
	libMesh  library = "mesh"
)

// libraries maps language and library to the scope's name and version.
var libraries = map[string]map[library][2]string{
	"cpp": {libHTTP: {"envoy", "1.33.0"}, libMesh: {"envoy", "1.33.0"}},
	"nodejs": {
		libHTTP: {"@opentelemetry/instrumentation-http", "0.57.1"}, libRPC: {"@opentelemetry/instrumentation-grpc", "0.57.1"},
		libSQL: {"@opentelemetry/instrumentation-pg", "0.50.0"}, libRedis: {"@opentelemetry/instrumentation-ioredis", "0.46.0"},
		libKafka: {"@opentelemetry/instrumentation-kafkajs", "0.6.0"},
	},
	"go": {
		libHTTP: {"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp", "0.61.0"},
		libRPC:  {"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc", "0.61.0"},
		libSQL:  {"github.com/XSAM/otelsql", "0.38.0"}, libRedis: {"github.com/redis/go-redis/extra/redisotel", "9.7.0"},
		libKafka: {"github.com/IBM/sarama/otelsarama", "0.43.0"},
	},
	"java": {
		libHTTP: {"io.opentelemetry.tomcat-10.0", "2.15.0-alpha"}, libRPC: {"io.opentelemetry.grpc-1.6", "2.15.0-alpha"},
		libSQL: {"io.opentelemetry.jdbc", "2.15.0-alpha"}, libRedis: {"io.opentelemetry.lettuce-5.1", "2.15.0-alpha"},
		libKafka: {"io.opentelemetry.kafka-clients-2.6", "2.15.0-alpha"},
	},
	"python": {
		libHTTP: {"opentelemetry.instrumentation.flask", "0.51b0"}, libRPC: {"opentelemetry.instrumentation.grpc", "0.51b0"},
		libSQL: {"opentelemetry.instrumentation.psycopg2", "0.51b0"}, libRedis: {"opentelemetry.instrumentation.redis", "0.51b0"},
		libKafka: {"opentelemetry.instrumentation.kafka", "0.51b0"},
	},
	"dotnet": {
		libHTTP: {"Microsoft.AspNetCore", "9.0.0"}, libRPC: {"OpenTelemetry.Instrumentation.GrpcNetClient", "1.11.0"},
		libSQL: {"Npgsql", "9.0.2"}, libRedis: {"OpenTelemetry.Instrumentation.StackExchangeRedis", "1.11.0"},
	},
	"rust": {libHTTP: {"opentelemetry-reqwest", "0.28.0"}, libRPC: {"tonic-tracing-opentelemetry", "0.28.0"}, libSQL: {"sqlx", "0.8.3"}},
	"ruby": {libHTTP: {"OpenTelemetry::Instrumentation::Rack", "0.26.0"}, libKafka: {"OpenTelemetry::Instrumentation::RubyKafka", "0.22.0"}},
}

// scopeOf returns the index of a library's scope in a service, and adds the scope if needed. The service's
// own code has a scope that is named after the service.
func (s *service) scopeOf(lib library) int32 {
	nameVersion, ok := libraries[s.language][lib]
	if !ok {
		nameVersion = [2]string{s.system + "/" + s.name, s.version}
	}
	for i, sc := range s.scopes {
		if sc.name == nameVersion[0] {
			return int32(i)
		}
	}
	field := appendText(appendText(nil, 0x0a, nameVersion[0]), 0x12, nameVersion[1])
	s.scopes = append(s.scopes, scope{nameVersion[0], nameVersion[1], appendField(nil, tagScope, field)})
	return int32(len(s.scopes) - 1)
}

// pod is one process that emits spans. It holds its resource and the spans that are pending for its node's
// next request.
type pod struct {
	service           int32
	node              int32
	name, version, ip string
	successors        []successor
	resource          []byte // the encoded resource field
	groups            []group
	pending           bool // listed in its node's restarted
}

// group holds the waiting spans of one scope, as encoded ScopeSpans.spans.
type group struct{ spans []byte }

// sdkVersions are the versions of the OpenTelemetry SDKs in use.
var sdkVersions = map[string]string{
	"cpp": "1.19.0", "nodejs": "1.30.1", "go": "1.36.0", "java": "1.49.0",
	"python": "1.30.0", "dotnet": "1.11.2", "rust": "0.28.0", "ruby": "1.7.0",
}

// newPods makes the pods of all services. Names and addresses depend on the
// seed.
func newPods(services []service, regions bool, rnd *random) []pod {
	pods := make([]pod, 0, len(services)*podsPerService)
	for si := range services {
		replicaSet := appendHex(nil, rnd.uint64(), 9)
		for node := range int32(podsPerService) {
			version := services[si].version
			if node == podsPerService-1 && !services[si].noCanary {
				version += "-rc.1"
			}
			pods = append(pods, newPod(services, int32(si), node, version, replicaSet, regions, rnd))
		}
	}
	return pods
}

func newPod(services []service, si, node int32, version string, replicaSet []byte, regions bool, rnd *random) pod {
	svc := &services[si]
	p := pod{service: si, node: node, version: version, groups: make([]group, len(svc.scopes))}
	p.ip = fmt.Sprintf("10.4.%d.%d", node, 10+si)
	p.name = fmt.Sprintf("%s-%s-%s", svc.name, replicaSet, appendHex(nil, rnd.uint64(), podSuffixDigits))
	p.resource = p.encodeResource(svc, "", regions, rnd)
	return p
}

// encodeResource returns the resource field of a pod, with a new process ID and instance ID. It omits an
// empty uid.
func (p *pod) encodeResource(svc *service, uid string, regions bool, rnd *random) []byte {
	// Sorted by key, as the Go SDK sends them.
	var attributes []spec
	region := regionNames[0]
	if regions {
		region = regionNames[regionOf[p.node]]
		attributes = append(attributes, str("cloud.region", region))
	}
	if svc.zoned {
		attributes = slices.Insert(attributes, 0, str("cloud.availability_zone", zoneNames[zoneOf(p.node)]))
	}
	host := nodeName(p.node, region)
	attributes = append(attributes,
		plain("deployment.environment.name", svc.environment),
		str("host.name", host),
		str("k8s.deployment.name", svc.name),
		str("k8s.namespace.name", svc.system+"-"+svc.team),
		str("k8s.node.name", host),
		str("k8s.pod.name", p.name),
	)
	if uid != "" {
		attributes = append(attributes, str("k8s.pod.uid", uid))
	}
	attributes = append(attributes,
		integer("process.pid", int64(7+rnd.below(90))),
		str("service.instance.id", string(appendUUID(nil, rnd.uint64(), rnd.uint64()))),
		str("service.name", svc.name),
		plain("service.version", p.version),
		str("telemetry.sdk.language", svc.language),
		str("telemetry.sdk.name", "opentelemetry"),
		str("telemetry.sdk.version", sdkVersions[svc.language]),
	)
	if svc.sidecar { // Envoy does not know the name of its pod, or the version of the application
		attributes = slices.DeleteFunc(attributes, func(a spec) bool {
			return strings.HasPrefix(a.name, "k8s.pod.") || a.name == "k8s.deployment.name" || a.name == "service.version"
		})
	}
	return appendField(nil, tagResource, compile(tagResourceAttr, attributes)[0].key)
}

// host returns a service's DNS name in the cluster.
func (s *service) host() string { return s.name + "." + s.system + ".svc" }

func text(v int) string { return strconv.Itoa(v) }
