package dialect

import (
	"strconv"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

const (
	envoy         = "envoy-sidecars-only"
	envoyFlags    = "https://www.envoyproxy.io/docs/envoy/latest/configuration/observability/access_log/usage"
	envoyAttempts = "https://github.com/envoyproxy/envoy/blob/main/source/common/tracing/http_tracer_impl.cc"
)

// The attributes in which Envoy names what it has called, and says why a call has ended. The conventions have nothing like
// them, so analyses quote them as they are.
const (
	ProxyCallee = "upstream_cluster"
	ProxyFlags  = "response_flags"
)

// isProxied has the kinds of a proxy's spans. Those for its attempts may have none.
var isProxied = not(kind(ptrace.SpanKindProducer, ptrace.SpanKindConsumer))

var (
	clientHasClosed = has(ProxyFlags, "DC", "DC,*", "*,DC", "*,DC,*")
	clientHasReset  = has(ProxyFlags, "DR", "DR,*", "*,DR", "*,DR,*")
	isGivenUp       = has("canceled", "true")
	hasTimedOut     = has(ProxyFlags, "UT", "UT,*", "*,UT", "*,UT,*", "SI", "SI,*", "*,SI", "*,SI,*")
)

var proxies = []Dialect{
	{
		Library: "Envoy and ASP.NET Core have the result of gRPC under another name, beside HTTP's 200", Shown: envoy,
		When:  []Test{has("grpc.status_code")},
		Means: []Meaning{reads(grpcCode, "grpc.status_code")},
	},
	{
		Library: "Envoy has the flag DC if its client has closed the connection", Shown: envoy,
		When:  []Test{clientHasClosed, isProxied},
		Means: []Meaning{is(Left)},
	},
	{
		Library: "Envoy marks an attempt that it has given up", Shown: envoy,
		When:  []Test{isGivenUp, has("component", "proxy"), isProxied, not(hasTimedOut)},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "Envoy has the same mark, and no status, for an attempt that has passed its own timeout",
		Shown:   "https://github.com/envoyproxy/envoy/blob/main/source/common/router/upstream_request.cc",
		When:    []Test{isGivenUp, has("component", "proxy"), hasTimedOut},
		Means:   []Meaning{asError},
	},
	{
		Library: "Envoy has the flag DR if its client has reset the stream", Shown: envoyFlags,
		When:  []Test{clientHasReset, isProxied},
		Means: []Meaning{is(Left)},
	},
	{
		Library: "Envoy gives no status to an attempt that has got no answer", Shown: envoyAttempts,
		When:  unanswered(named("router *", "async *"), has("component", "proxy")),
		Means: []Meaning{asError},
	},
	{
		Library: "Envoy gives no status to a request that it has ended without an answer", Shown: envoyAttempts,
		When:  unanswered(scope("envoy"), not(has(ProxyFlags, "-"))),
		Means: []Meaning{asError},
	},
	{
		Library: "Dapr hands a message or an event to its application in a CLIENT span",
		Shown:   "https://github.com/dapr/dapr/issues/9032",
		When:    []Test{scope("dapr-diagnostics"), named("pubsub/*", "bindings/*"), isClient},
		Means:   asConsumer,
	},
}

// unanswered returns the tests for an error that only Envoy's tag shows, and that is not the client's leaving. The first of
// the given tests must be cheap, so that other spans' attributes are not read.
func unanswered(tests ...Test) []Test {
	hasStatus := Test{Field: statusField, Values: []string{strconv.Itoa(int(ptrace.StatusCodeOk)), strconv.Itoa(storage.StatusError)}}
	hasCode := has("http.status_code", "1*", "2*", "3*", "4*", "5*")
	return append(tests, not(hasStatus), has("error", "true"), not(hasCode), not(clientHasClosed), not(clientHasReset), not(isGivenUp))
}
