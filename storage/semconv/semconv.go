// Package semconv is the table of attribute names: for each fact that Clew reads from a span, the attributes
// that instrumentations put it in. Analyses and the engine spell no attribute name of their own, except
// service.name and service.namespace, which identify a service in TraceQL and in the format.
//
// These names are applied when spans are read, so a new one also applies to old spans. The names from which
// Clew computes what it stores are part of the format instead. They are frozen, and stay with their encoders:
//
//	package rollups   the peers and the HTTP status in rollups
//	package derived   the names of operations and of environments
//
// testdata/stored.txt records them. A change needs a new version of the format, in storage/FORMAT.md.
package semconv

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/dialect/errortext"
)

// A Fact lists the attributes that may hold one fact. Those of language models are mostly libraries' own, so package
// dialect has them.
type Fact = dialect.Fact

// Fields returns the attributes of some facts as a list of span fields, for TraceQL's select.
func Fields(facts ...Fact) string {
	fields := slices.Concat(facts...)
	for i, key := range fields {
		fields[i] = "span." + Quoted(key)
	}
	return strings.Join(fields, ", ")
}

// Quoted returns the key of an attribute as TraceQL needs it after a scope.
func Quoted(key string) string {
	if strings.ContainsAny(key, "[]() ,") {
		return strconv.Quote(key)
	}
	return key
}

// withDialects adds the attributes from which the dialects read those of a fact.
func withDialects(f Fact) (all Fact) {
	for _, key := range f {
		all = append(all, derived.KeysFor(key)...)
	}
	return all
}

// Attributes of resources.
const (
	ServiceName      = "service.name"
	ServiceNamespace = "service.namespace"
	ServiceVersion   = "service.version"
	Environment      = "deployment.environment.name"
	OldEnvironment   = "deployment.environment"
	ImageName        = "container.image.name"
	ImageTag         = "container.image.tag"
	ImageTags        = "container.image.tags"
	CloudRegion      = "cloud.region"
	CloudZone        = "cloud.availability_zone"
	K8sCluster       = "k8s.cluster.name"
	K8sNamespace     = "k8s.namespace.name"
	K8sDeployment    = "k8s.deployment.name"
	K8sReplicaSet    = "k8s.replicaset.name"
	K8sPod           = "k8s.pod.name"
	K8sNode          = "k8s.node.name"
	HostName         = "host.name"
	HostID           = "host.id"
	ServiceInstance  = "service.instance.id"
)

// FlagKey names the feature flag of an evaluation, which is an event, a log record or a span.
const FlagKey = "feature_flag.key"

// FlagVariant is the result of an evaluation. LaunchDarkly has only the index, unless it is told to add the value.
var FlagVariant = Fact{"feature_flag.result.variant", "feature_flag.variant", "feature_flag.result.value", "feature_flag.result.variationIndex"}

// HTTPRoute is the route that a server has matched.
const HTTPRoute = "http.route"

// Attributes of errors. Those of exceptions are on events.
const (
	ErrorType        = "error.type"
	ExceptionType    = "exception.type"
	ExceptionMessage = "exception.message"
	ExceptionStack   = "exception.stacktrace"
	// The error logs of OpenTracing have these two instead.
	OpenTracingErrorKind   = "error.kind"
	OpenTracingErrorObject = "error.object"

	CodeFunction = "code.function.name"
	CodeFile     = "code.file.path"
	// The earlier conventions have the function's name in two parts.
	OldCodeNamespace = "code.namespace"
	OldCodeFunction  = "code.function"
	OldCodeFile      = "code.filepath"
)

// The keys that dialects and remedies give to spans.
const (
	ServerAddress = "server.address"
	DBSystemName  = "db.system.name"
	DBQueryText   = "db.query.text"

	DestinationName = "messaging.destination.name"
	JobID           = "messaging.message.id"
	OldJobID        = "messaging.message_id"

	GraphQLOperationType = "graphql.operation.type"
	GraphQLOperationName = "graphql.operation.name"
	GraphQLFieldPath     = "graphql.field.path"
)

// Facts of calls.
var (
	// HTTPStatus decides whether a call has failed, so it must equal the frozen list of package rollups.
	HTTPStatus = Fact{"http.response.status_code", "http.status_code"}
	RPCStatus  = Fact{"rpc.response.status_code", "rpc.grpc.status_code"}
	// Outcome has the other attributes that say how a call has ended.
	Outcome = Fact{"otel.status_description", "http.status_text", "grpc.status", dialect.ProxyFlags}
	// ErrorTags has the attributes in which libraries have the words of an error. Package errortext reads them.
	ErrorTags = Fact(errortext.Keys())

	HTTPMethod = Fact{"http.request.method", "http.method"}
	// URL is what a client has requested, and Path is the same at the server.
	URL       = Fact{"url.template", "url.full", "http.url", "url.path", "http.target"}
	Path      = Fact{HTTPRoute, "url.path", "http.target"}
	UserAgent = Fact{"user_agent.original", "http.user_agent"}
	// ResendCount is above 0 for a repeated attempt.
	ResendCount = Fact{"http.request.resend_count"}
	// Procedure tells calls apart that all have the same URL.
	Procedure = Fact{"rpc.method", "graphql.operation.name"}
	// Callee tells the callees of one client operation apart.
	Callee = Fact{"peer.service", "server.address", "net.peer.name", dialect.ProxyCallee}
	// Target has the path of one request, at either end.
	Target          = Fact{"url.full", "http.url", "url.path", "http.target"}
	RPCSystem       = Fact{"rpc.system.name", "rpc.system"}
	MessagingSystem = Fact{"messaging.system"}
	PeerService     = Fact{"peer.service", "service.peer.name"}
	// MessageID tells the attempts at one message from other messages.
	MessageID = Fact{"messaging.message.id", "messaging.kafka.offset", "messaging.kafka.message.offset"}
	// A client has called CalledHost and CalledPort, and a server was called as ServedHost and ServedPort. A host
	// may include the port.
	CalledHost = Fact{"server.address", "net.peer.name", "http.host"}
	CalledPort = Fact{"server.port", "net.peer.port"}
	ServedHost = Fact{"server.address", "http.host", "net.host.name"}
	ServedPort = Fact{"server.port", "net.host.port"}
	// Component is "proxy" in the spans of Envoy.
	Component = Fact{"component"}
)

// Facts of calls to databases.
var (
	DBQuery      = withDialects(Fact{"db.query.text", "db.statement"})
	DBSummary    = Fact{"db.query.summary"}
	DBSystem     = Fact{"db.system.name", "db.system", "db.type"}
	DBOperation  = Fact{"db.operation.name", "db.operation"}
	DBCollection = Fact{"db.collection.name", "db.mongodb.collection"}
)
