package instrumentation

import (
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// words are the texts of a kind of notice. one and many are the title for a count of 1 and for the others.
type words struct{ one, many, harm, remedy string }

var wordsOf = map[Kind]words{
	NoServiceName: {
		one: "span has no service name", many: "spans have no service name",
		harm:   "All programs that have this default name count as one service, on every page and in alerts.",
		remedy: "Set `OTEL_SERVICE_NAME` for each program, or `service.name` in the resource of its tracer provider.",
	},
	OneTrace: {
		many: "requests lie below a span that is no request",
		harm: "They share a trace that never ends, so each example opens all of them. The map does not show who calls, and a sampler keeps all or none.",
		remedy: "Start the server outside any span, and let each request begin with an empty context. " +
			"If a Python server is started through click, as with `python -m uvicorn`, set `OTEL_PYTHON_DISABLED_INSTRUMENTATIONS=click`.",
	},
	NoRequests: {
		many: "spans all count as requests, because none shows where the work begins",
		harm: "One piece of work may count several times. Rates, errors and durations are those of all spans, also in SLOs and release checks.",
		remedy: "Add the instrumentation for the server or the consumer, or start a span without a parent for each run. " +
			"Or give the operation that begins the work the role `request` in `metrics.roles`.",
	},
	OneOperation: {
		many: "requests have no route, so different paths are one operation",
		harm: "A rare endpoint that fails or becomes slow is hidden among the others, also in incidents and release checks.",
		remedy: "Add the instrumentation for the web framework, or set `" + semconv.HTTPRoute + "` on the server's span. " +
			"If only a proxy sends spans, give its routes names, or instrument the application.",
	},
	CountedTwice: {
		many: "requests seem to repeat another span of the same request",
		harm: "Rates and counts are too high. A failure that only one of the two spans records counts for half.",
		remedy: "Turn off one of the two instrumentations, or give one of the two operations the role `repeat` in `metrics.roles`. " +
			"If two proxies have one service name, rename one.",
	},
	HiddenFailures: {
		many: "requests count as successful, although their spans show a failure",
		harm: "If these requests have failed, the error ratio is too low. An SLO keeps its budget through an outage, and no alert on errors fires.",
		remedy: "Set the status of the request's span to error when the request fails, or apply the statements and entries that come with this notice. " +
			"If a library marks each request as successful, put a span around each handler. In `metrics.roles`, give it the role `request`, and the library's span the role `repeat`. " +
			"If the application handles these failures, dismiss the notice.",
	},
	UnnamedGraphQL: {
		many: "GraphQL requests have no operation name",
		harm: "All queries and mutations are one operation. If only their HTTP status counts, SLOs and alerts also miss failures, because GraphQL answers 200 after an error too.",
		remedy: "Add the instrumentation for the GraphQL server. If it has spans of its own, give the span of the operation `" + semconv.GraphQLOperationType + "` and `" + semconv.GraphQLOperationName +
			"`, and those of resolvers `" + semconv.GraphQLFieldPath + "`. If only the resolvers have the operation's name, set it on the operation's span in your code, or name that span after it.",
	},
	UnnamedQueue: {
		many:   "runs of a consumer name no queue",
		harm:   "The map lacks the queue, or shows all queues as one. A backlog shows no lag, and opens no incident.",
		remedy: "Give the span of a run the kind `CONSUMER`, and set `" + semconv.DestinationName + "` on it and on the producer's span.",
	},
	UnnamedDatabase: {
		many: "calls to a database name no host",
		harm: "The map lacks the database, shows it as two nodes, or shows several as one. One fault can then page twice, or be blamed on the wrong node.",
		remedy: "Set `" + semconv.ServerAddress + "` and `" + semconv.DBSystemName + "` on these spans, as the other clients of the database do, or add the instrumentation for the driver. " +
			"Check a host that a statement fills in: it is a guess, and may be that of another service's database.",
	},
	BrokenContext: {
		harm: "Each of these requests is two traces. The map shows the callee as called by a user, and incident detection and the breakdown cannot follow a fault into it.",
		remedy: "Give both services the same `OTEL_PROPAGATORS`, such as `tracecontext,baggage`. " +
			"In Go, call `otel.SetTextMapPropagator(propagation.TraceContext{})` in both, because the default passes nothing. " +
			"Check that no proxy between them removes the header `traceparent`.",
	},
	UnforwardedHeaders: {
		many: "calls began a new trace, because the application does not forward the trace headers",
		harm: "Each request is several traces. A failed request does not show the call that failed it, and the breakdown counts calls as the service's own time.",
		remedy: "Copy the headers `traceparent`, `tracestate` and `x-request-id`, and `b3` or `x-b3-*` if the mesh uses them, from each incoming request to its outgoing calls. " +
			"A sidecar cannot do that. If the application has an SDK, pass the request's context to the code that makes the call, also across threads.",
	},
	MissingParent: {
		one: "span has a parent that has not arrived", many: "spans have a parent that has not arrived",
		harm: "Their traces are in pieces. The breakdown cannot follow the calls across the gap. The map and incident detection can only if one call fits.",
		remedy: "Find the program that made the parent. It must end every span, shut down its tracer provider before it exits, and export to this tenant. " +
			"If it logs dropped spans, raise `OTEL_BSP_MAX_QUEUE_SIZE`. " +
			"Check for a filter or a sampler that drops single spans, and for pushes that Clew has refused.",
	},
	UntracedCaller: {
		one: "call came from a caller that sends no spans", many: "calls came from a caller that sends no spans",
		harm: "The caller passes a trace context, but its span has not arrived. These traces have no root. The map shows who calls only if a call further up fits. " +
			"The service's own rates, errors and durations are right.",
		remedy: "If the caller is one of your services, point its `OTEL_EXPORTER_OTLP_ENDPOINT` at this tenant. " +
			"If it is a load balancer, a browser or another party, you can leave it so, or remove the header `traceparent` where requests enter.",
	},
	NoUsage: {
		one: "call of a language model has no token counts", many: "calls of language models have no token counts",
		harm: "Tokens and cost are too low.",
		remedy: "For streamed chat completions of OpenAI's API, set `stream_options.include_usage` to `true`, and read the stream to its end. " +
			"Otherwise update the instrumentation, or set " + usageAttributes + " on the span.",
	},
	NoVersion: {
		one: "span has no version", many: "spans have no version",
		harm:   "Charts have no deployment markers, versions cannot be compared, and an incident cannot name the version that caused it.",
		remedy: "Add `" + semconv.ServiceVersion + "=1.4.2` to `OTEL_RESOURCE_ATTRIBUTES`, with a value that changes with each release.",
	},
}

var usageAttributes = "`" + dialect.LLMInputTokens[0] + "` and `" + dialect.LLMOutputTokens[0] + "`"

// describe sets the texts of a notice.
func (n *Notice) describe() {
	w := wordsOf[n.Kind]
	n.Harm, n.Remedy = w.harm, w.remedy
	switch {
	case n.Kind == BrokenContext:
		n.Title = figure.Sprintf("%d calls from %s to %s lost their trace context", n.Count, n.Caller, n.Callee)
	case n.Count == 1:
		n.Title = "1 " + w.one
	default:
		n.Title = figure.Sprintf("%d %s", n.Count, w.many)
	}
}
