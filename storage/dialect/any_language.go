package dialect

import "go.opentelemetry.io/collector/pdata/ptrace"

const (
	messagingConventions = "https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/"
	mcpConventions       = "https://opentelemetry.io/docs/specs/semconv/gen-ai/mcp/"
	rpcConventions       = "https://opentelemetry.io/docs/specs/semconv/rpc/rpc-spans/"
)

var (
	isNoConsumer = kind(ptrace.SpanKindUnspecified, ptrace.SpanKindInternal, ptrace.SpanKindClient)
	isJSONRPC    = has("rpc.system.name", "jsonrpc")
	isMCP        = has("mcp.method.name")
)

// libraryScopes are the scopes of instrumentations. In Rust, all libraries use the program's.
var libraryScopes = scope(
	"*instrumentation*", "*Instrumentation*", "*opentelemetry*", "*OpenTelemetry*", "otel*", "*/otel*", "org.springframework.*", "next.js", "prisma",
	"fastapi",
)

// Most of these rows are for spans whose attributes follow the conventions, and whose kind does not.
var anyLanguage = []Dialect{
	{
		Library: "Timers of Go and Node have no instrumentation, so programs make the span of a run", Shown: "echo-chi",
		When:  []Test{isInternal, scope("*"), not(libraryScopes), not(language("rust"))},
		Means: []Meaning{is(Own)},
	},
	{
		Library: "OpenInference records the call of a model as an INTERNAL span", Shown: "models-openinference",
		When:  []Test{has("openinference.span.kind", "LLM", "EMBEDDING"), isInternal},
		Means: []Meaning{is(Calls)},
	},
	{
		Library: "A router records its request as an INTERNAL span", Shown: "fastapi-python-m",
		When:  []Test{has(httpRoute), isInternal, has(httpMethod)},
		Means: asServer,
	},
	{
		Library: "A router records its request as an INTERNAL span, by the earlier conventions", Shown: "fastapi-python-m",
		When:  []Test{has("http.method"), isInternal, has(httpRoute)},
		Means: asServer,
	},
	{
		// A client may add the same attributes to the span in which it executes a tool.
		Library: "A server of MCP records a method as an INTERNAL span", Shown: mcpConventions,
		When:  []Test{isMCP, isInternal, not(named("execute_tool", "execute_tool *"))},
		Means: append([]Meaning{sets("rpc.system.name", "jsonrpc")}, asServer...),
	},
	{
		Library: "A server of JSON-RPC or tRPC records a procedure as an INTERNAL span", Shown: rpcConventions,
		When:  []Test{has("rpc.system", "jsonrpc", "trpc"), isInternal},
		Means: asServer,
	},
	{
		Library: "A server of JSON-RPC or tRPC records a procedure as an INTERNAL span, by the newer conventions", Shown: rpcConventions,
		When:  []Test{has("rpc.system.name", "jsonrpc", "trpc"), isInternal},
		Means: asServer,
	},
	{
		Library: "The codes of JSON-RPC are the application's own, and not those of gRPC", Shown: rpcConventions,
		When:  []Test{isJSONRPC, has(rpcCode)},
		Means: []Meaning{sets(rpcCode, "")},
	},
	{
		Library: "MCP has the codes of JSON-RPC, and need not name that system", Shown: mcpConventions,
		When:  []Test{isMCP, has(rpcCode)},
		Means: []Meaning{sets(rpcCode, "")},
	},
	{
		Library: "A library delivers a message in a span of another kind than CONSUMER", Shown: messagingConventions,
		When:  []Test{has("messaging.operation.type", "process", "deliver"), isNoConsumer},
		Means: asConsumer,
	},
	{
		Library: "A library delivers a message in a span of another kind, by the earlier conventions", Shown: messagingConventions,
		When:  []Test{has("messaging.operation", "process", "deliver"), isNoConsumer},
		Means: asConsumer,
	},
}
