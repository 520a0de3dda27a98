package clewapi

import (
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
)

// These parameters mean the same in several routes.
var (
	docStart       = apispec.Time("start", "The start of the time range, by default an hour before `end`.")
	docEnd         = apispec.Time("end", "The end of the time range, by default now.")
	docEnvironment = apispec.Text(frontend.EnvironmentParam, "Selects one environment. `<none>` selects the spans that have none.")
	docTenant      = apispec.Text("tenant", "Selects one of the tenants of a query over several.")
	docService     = apispec.Text("service", "Selects one service, with its sidecars. The name of a sidecar selects its service.")
	docRole        = apispec.Choice("role", "Selects the spans of `service` that have this role.", "request", "probe", "wait", "repeat", "none")
	docOutcome     = apispec.Choice("outcome", "Selects the spans that count with this outcome.", "ok", "failed", "refused", "cancelled")
	docFailed      = apispec.Flag("failed", "Is short for `outcome=failed`.")
	docNamespace   = apispec.Text(namespaceParam, "Selects one of several services of the same name, by its `service.namespace`. "+
		"An empty value selects the one without a namespace. Without the parameter, all count together.")
	docTeam   = apispec.Text(teamParam, "Selects the services that run in these namespaces, which are separated by commas. It is no access control.")
	docListed = apispec.Count("limit", "The number of traces. The tenant's limit on results applies.").With("default", defaultListed)
	docSort   = apispec.Choice("sort", "Which of all matching traces to return. `slowest` compares whole traces, and `slowest-span` their longest matching spans.",
		"newest", "slowest", "slowest-span").With("default", "newest")
	docOutcomes = apispec.Flag("outcomes", "Adds the request of each trace, whether it has failed, and where. That takes one more search, and up to four if spans have failed.")

	// docSubject has the parameters of subjectOf.
	docSubject = []apispec.Param{
		docService, docNamespace, docRole,
		apispec.Text("operation", "Selects one operation."),
		apispec.Choice("kind", "Selects one kind of span.", "server", "client", "producer", "consumer", "internal", "unspecified"),
		apispec.Flag("incoming", "The same as `role=request`. Without `service`, it selects the server and consumer spans that are no probes."),
		apispec.Text("dependency", "Selects the spans that call this node of the service graph. It needs `dependencyKind`."),
		apispec.Choice("dependencyKind", "The kind of that node.", "database", "cache", "queue", "external"),
	}
	docErrorVersion = apispec.Text("version", "Selects the errors of one `service.version`, or of the sidecars that have it as their revision.")

	docCheck = []apispec.Param{
		apispec.Text("baseline", "The version to compare with. By default Clew chooses one."),
		apispec.Text("by", "The resource or span attribute that has the versions, by default `service.version` or the mesh's revision."),
		apispec.Text(k8sNamespaceParam, "Leaves out the spans that name another Kubernetes namespace."),
		apispec.Duration("warmup", "How long the version may be slow after its first call: `1m` by default, and at most `1h`."),
		apispec.Flag("past", "Also judges a version that no longer runs, by its last calls in the last day. The pages set it."),
		apispec.Duration("timeout", "When to give up and answer `unknown`, by default after `8s`."),
		apispec.Time("start", "By default, the version must have calls in the last two hours, and the baseline in the last day."),
		docEnd, docNamespace,
	}
	docHook    = apispec.Text(hookParam, "The type of the webhook, `rollout` by default. With `rollback`, 200 means `fail` and 412 means `pass`.")
	docVersion = apispec.Text("version", "The version to check.")
)

// inRange returns some parameters and those of the time range.
func inRange(params ...apispec.Param) []apispec.Param {
	return append(params, docStart, docEnd)
}

// ofSubject returns some parameters, those that name a subject, and those of the time range.
func ofSubject(params ...apispec.Param) []apispec.Param {
	return inRange(slices.Concat(docSubject, params)...)
}

// routes are the endpoints by their patterns for http.ServeMux. All take the parameter environment.
var routes = map[string]struct {
	answer endpoint
	doc    apispec.Operation
}{
	"GET /api/clew/breakdown": {ofOneTenant((*api).breakdown), apispec.Operation{
		ID: "getBreakdown", Summary: "One call tree, merged from many traces", Manual: "docs/breakdown.md", Returns: "breakdownAnswer",
		Details: "`q`, `service`, `operation`, `kind` and `dependency` select spans together, and one of them is required. All but `q` apply to both sides of a comparison.",
		Params: ofSubject(docTenant, docOutcome, docFailed,
			apispec.Text("q", "Selects spans with TraceQL. It cannot have a metrics function or `order by … limit`."),
			apispec.Flag("wholeTraces", "Makes whole traces the requests."),
			apispec.Text("slowest", "A percentage. Compares the slowest requests with the others.").With("type", "number"),
			apispec.Text("baseline", "Compares with this query in place of `q`."),
			apispec.Time("baselineStart", "Compares with another time range. With only one of its ends, it is as long as the selection's."),
			apispec.Time("baselineEnd", "The end of that range."),
			apispec.Text("margin", "Stops reading when the shares are accurate to so many percentage points. The default is 2.7, and 0 reads as much as the limits allow.").With("type", "number"),
			apispec.Flag("quick", "Among millions of spans, stops searching at some hundred traces. The margin may then be larger."),
			apispec.Count("paths", "The most call paths to return. The MCP tool asks for 30.")),
	}},
	"GET /api/clew/check": {(*api).check, apispec.Operation{
		ID: "checkRelease", Summary: "Whether a version is worse than its baseline", Manual: "docs/release-check.md", Returns: "checkAnswer",
		Details: "The status is 200 unless the request is wrong or refused.",
		Params:  append([]apispec.Param{apispec.Required(docService), apispec.Required(docVersion)}, docCheck...),
	}},
	"GET /api/clew/compare": {(*api).compareTraces, apispec.Operation{
		ID: "compareTraces", Summary: "How one trace differs from another", Manual: "docs/traces.md", Returns: "compareAnswer",
		Params: []apispec.Param{
			apispec.Required(apispec.Text("a", "A trace ID, in any form that `find` accepts.")),
			apispec.Text("b", "The other trace. Without it, Clew picks a typical trace from the previous hour."),
			apispec.Text("span", "Compares only what is below this span of `a`."),
			apispec.Text("bSpan", "The same for `b`."),
			apispec.Duration("ago", "Picks the typical trace from so much earlier."),
			apispec.Limit("rows", "The number of call paths.", defaultDiffRows, maxDiffRows).With("minimum", 10),
		},
		Errors: map[int]string{http.StatusNotFound: "A trace or a span is not stored, or there is no typical trace."},
	}},
	"GET /api/clew/deployments": {ofOneTenant((*api).deployments), apispec.Operation{
		ID: "listDeployments", Summary: "When another version, image or replica set appeared", Returns: "deploymentsAnswer",
		Params: inRange(docService, docTenant),
	}},
	"GET /api/clew/differences": {(*api).differences, apispec.Operation{
		ID: "getDifferences", Summary: "The attributes that distinguish some spans", Manual: "docs/findings.md", Returns: "differencesAnswer",
		Details: "Ranks attributes by how much the selected spans differ from the other spans that match `q`. Select spans by `selection`, by time, or by both.",
		Params: inRange(
			apispec.Text("q", "TraceQL for the spans of both sides, by default all."),
			apispec.Text("selection", "One pair of braces, such as `{ status = error }`."),
			apispec.Time("selectionStart", "Selects spans from this time."),
			apispec.Time("selectionEnd", "Selects spans before this time."),
			apispec.Limit("limit", "The number of attributes.", defaultDifferences, mostDifferences)),
	}},
	"GET /api/clew/earlier": {(*api).earlier, apispec.Operation{
		ID: "compareWithEarlier", Summary: "The calls of a service, an operation or a dependency in the same hours of an earlier day",
		Manual: "docs/analyses.md#comparison-with-an-earlier-day", Returns: "earlierAnswer",
		Details: "It needs either `service` or `dependency`. Without `role`, the calls of a service are its requests.",
		Params: inRange(append(slices.DeleteFunc(slices.Clone(docSubject), func(p apispec.Param) bool { return p.Name == "incoming" }),
			apispec.Required(apispec.Duration("ago", "How much earlier, in whole minutes, such as `1d` or `7d`. A day has 24 hours.")))...),
	}},
	"GET /api/clew/environments": {(*api).environments, apispec.Operation{
		ID: "listEnvironments", Summary: "The environments that have spans", Manual: "docs/environments.md", Returns: "environmentsAnswer",
		Params: inRange(
			apispec.Text("contains", "Finds the names that have this text, also those of the rarest environments."),
			apispec.Flag("newest", "Adds `newest` if the range has no spans. It looks back at most about 100 times `limits.query.max_range`."),
			apispec.Limit("limit", "The number of environments.", defaultEnvironments, maxEnvironments)),
	}},
	"GET /api/clew/errors": {(*api).errorGroups, apispec.Operation{
		ID: "listErrors", Summary: "Exceptions and failed spans, in groups", Manual: "docs/analyses.md", Returns: "errorsAnswer",
		Details: "`role=probe` returns the `probes` as `groups`, and needs no `service`.",
		Params: ofSubject(docErrorVersion, docTeam, docFailed,
			apispec.Choice("outcome", "Which spans to group.", "failed", "refused", "cancelled").With("default", "failed"),
			apispec.Text("group", "Selects one group by its `id`."),
			apispec.Flag("stacks", "Adds the stack traces of the examples."),
			apispec.Flag("echoes", "Adds `echoOf` to the groups."),
			apispec.Duration("before", "The length of the earlier period that `state` compares with, by default `24h`.")),
	}},
	"GET /api/clew/find": {(*api).find, apispec.Operation{
		ID: "findTraces", Summary: "The traces that contain a pasted ID or value", Manual: "docs/query.md#search-by-value", Returns: "findAnswer",
		Params: inRange(apispec.Required(apispec.Text("text", "The ID of a trace or a span, or the value of an attribute, in up to 8 KiB.")), docListed, docSort, docOutcomes),
	}},
	"GET /api/clew/findings": {(*api).findings, apispec.Operation{
		ID: "listFindings", Summary: "The incidents that were present at any time in a range", Manual: "docs/findings.md", Returns: "findingsAnswer",
		Params: inRange(docTeam,
			apispec.Text("service", "Selects the incidents of one service, and incidents elsewhere that affect it."),
			apispec.Flag("causes", "In gaps of the incident history, `false` is faster, but returns no causes, examples or impact. There it also misses "+
				"status codes and problems in only one version, region or pod, and it sees waits only where callers have client spans.").With("default", true)),
	}},
	"GET /api/clew/frequent-values": {(*api).frequentValues, apispec.Operation{
		ID: "getFrequentValues", Summary: "The most telling attributes of the spans that a search matches", Returns: "frequentValuesAnswer",
		Manual:  "docs/traces.md#browse-by-value",
		Details: "If the time range has more than about a million spans, only its newest part may be counted.",
		Params:  inRange(append([]apispec.Param{docService, docNamespace, docRole, docOutcome, docFailed}, docSearch...)...),
	}},
	"GET /api/clew/graph": {(*api).graph, apispec.Operation{
		ID: "getGraph", Summary: "The service graph", Returns: "graphAnswer",
		Params: inRange(docTeam, examineParam,
			apispec.Text("service", "Keeps only the nodes around this one. It may be `namespace/name`."),
			apispec.Limit("depth", "The number of steps from `service`, which it needs.", 1, frontend.MaxDepth)),
	}},
	"GET /api/clew/instrumentation": {(*api).instrumentation, apispec.Operation{
		ID: "checkInstrumentation", Summary: "What is wrong with the spans of a service", Manual: "docs/instrumentation.md", Returns: "instrumentationAnswer",
		Params: inRange(apispec.Required(docService), docNamespace),
	}},
	"GET /api/clew/links": {(*api).links, apispec.Operation{
		ID: "getLinks", Summary: "The tenant's links to other tools", Manual: "docs/traces.md#link-to-logs-metrics-and-code", Returns: "linksAnswer",
	}},
	"GET /api/clew/llm": {(*api).languageModels, apispec.Operation{
		ID: "getLanguageModels", Summary: "Calls, tokens, cost or messages of language models", Manual: "docs/language-models.md",
		Returns: "llmOverviewAnswer or llmTranscriptAnswer or llmExistsAnswer",
		Details: "The response is a transcript with `trace` or `conversation`, only `exists` with that parameter, and otherwise an overview.",
		Params: inRange(docService,
			apispec.Text("model", "Selects one model for the overview."),
			apispec.Text("user", "Selects one user for the overview."),
			apispec.Limit("rows", "The number of rows in each table of the overview. Those with the highest cost are kept.", defaultLLMRows, maxLLMRows),
			apispec.Text("trace", "Asks for the transcript of this trace."),
			apispec.Text("conversation", "Asks for the transcript of this conversation."),
			apispec.Limit("text_bytes", "Where each text of a transcript is cut. The span always has the whole text.", defaultLLMText, maxLLMText),
			apispec.Flag("exists", "Asks only whether the range has a span of a language model.")),
		Errors: map[int]string{http.StatusNotFound: "The trace is not stored."},
	}},
	"GET /api/clew/log-settings": {(*api).logSettings, apispec.Operation{
		ID: "getLogSettings", Summary: "Which new log records the tenant keeps", Manual: "docs/logs.md", Returns: "logSettingsAnswer",
	}},
	"GET /api/clew/names": {(*api).names, apispec.Operation{
		ID: "listNames", Summary: "The operations of all services, and the dependencies", Returns: "namesAnswer", Params: inRange(),
	}},
	"GET /api/clew/namespaces": {(*api).namespaces, apispec.Operation{
		ID: "listNamespaces", Summary: "The namespaces of services", Returns: "namespacesAnswer",
		Params: inRange(docTeam, apispec.Flag("recent", "Reads only the newest spans. That is faster, but misses the namespaces of silent services.")),
	}},
	"GET /api/clew/operations": {(*api).operations, apispec.Operation{
		ID: "listOperations", Summary: "The operations of a service", Returns: "operationsAnswer",
		Params: inRange(apispec.Required(docService), docNamespace),
	}},
	"GET /api/clew/search": {(*api).search, apispec.Operation{
		ID: "searchTraces", Summary: "The newest or slowest matching traces, each with its matching span", Returns: "traceList",
		Params: inRange(append([]apispec.Param{docService, docNamespace, docRole, docOutcome, docFailed, docListed, docSort, docOutcomes}, docSearch...)...),
	}},
	"GET /api/clew/services": {(*api).services, apispec.Operation{
		ID: "listServices", Summary: "Statistics and time series of all services, or of one and its operations", Returns: "servicesAnswer",
		Params: inRange(docService, docNamespace, docTeam, examineParam),
	}},
	"GET /api/clew/outcomes": {(*api).outcomes, apispec.Operation{
		ID: "getOutcomes", Summary: "How the spans of a trace have ended, and where its failure arises", Manual: "docs/requests.md#outcomes", Returns: "outcomesAnswer",
		Params: []apispec.Param{apispec.Required(apispec.Text("trace", "The trace ID."))},
		Errors: map[int]string{http.StatusNotFound: "No spans of the trace are stored."},
	}},
	"GET /api/clew/span": {(*api).span, apispec.Operation{
		ID: "getNamesOfSpan", Summary: "The operation, dependency and error groups of a span", Returns: "spanAnswer",
		Params: inRange(apispec.Required(apispec.Text("trace", "The trace ID.")), apispec.Required(apispec.Text("span", "The span ID."))),
		Errors: map[int]string{http.StatusNotFound: "No such span starts in the time range."},
	}},
	"GET /api/clew/customers": {ofOneTenant((*api).customers), apispec.Operation{
		ID: "listAffectedCustomers", Summary: "The customers of a service, an operation, an SLO or an incident", Manual: "docs/customers.md", Returns: "customersAnswer",
		Details: "Give one of `service`, `slo` and `incident`. With `service`, the default `role` is `request`. An SLO has its own environment, and by default its window. An incident has its own time.",
		Params: ofSubject(docTenant, docOutcome, docFailed,
			apispec.Text("slo", "The name of an SLO."),
			apispec.Text("incident", docIncidentID),
			apispec.Choice("side", "With a queue as `dependency`, selects the spans that consume its messages, or also those that send them.", "consumers", "both"),
			apispec.Text("attribute", "The span attribute that names customers, by default one of `limits.findings.customer_attributes`. An incident has its own."),
			apispec.Choice("sort", "The figure whose largest values come first. An incident is sorted by its traces.", "requests", "failures", "p95").With("default", "requests"),
			apispec.Limit("limit", "The number of customers.", defaultCustomers, maxCustomers),
			apispec.Flag("queries", "`false` leaves out the `query` of each customer of an incident.").With("default", true)),
		Errors: map[int]string{http.StatusNotFound: "The user sees no such incident or SLO."},
	}},
	"GET /api/clew/spans": {ofOneTenant((*api).spansOfCount), apispec.Operation{
		ID: "listCountedSpans", Summary: "The spans behind a count of another route, and their traces", Manual: "docs/analyses.md#from-a-count-to-its-traces", Returns: "spansAnswer",
		Details: "The spans are those of error groups with `group`, calls of language models with `llm`, affected requests with `incident`, and otherwise the calls that the other parameters select together.",
		Params: ofSubject(docListed, docSort, docOutcomes, docErrorVersion, docTenant,
			apispec.Flag("exact", "Does not round the time range as the other routes do."),
			docOutcome, docFailed,
			apispec.Text("q", "Selects spans with TraceQL."),
			apispec.Text("narrow", "Narrows any selection by stages of TraceQL. Of a `group`, `statement`, `incident` or `llm`, it sees 2,000 spans at most."),
			apispec.Flag("values", "Returns only `values`, the most telling attributes of the spans. The counts and the list are not set."),
			apispec.Flag("exceptFailed", "With `q`, leaves out the spans that count as failed."),
			apispec.Text("below", "Selects the descendants of the spans of this TraceQL query."),
			apispec.Choice("requests", "Selects the requests of a breakdown with the same parameters: the outermost selected spans, or the roots of their traces.", "spans", "traces"),
			apispec.Text("having", "With `requests`, keeps those that pass this TraceQL filter."),
			apispec.Choice("side", "With a queue as `dependency`, selects the spans that consume its messages, or also those that send them.", "consumers", "both"),
			apispec.Text("statement", "Selects the calls of one statement of `dependency`, by its `id`."),
			apispec.Text("caller", "Selects the calls from this node of the service graph to `service`, or to its `operation`."),
			apispec.Text("callerNamespace", "The `service.namespace` of that node."),
			apispec.Text("callerKind", "The kind of that node, by default `service`."),
			apispec.Text("group", "The `id` of an error group. An empty value selects all groups."),
			apispec.Text(teamParam, "With `group`, selects the services that run in these namespaces."),
			apispec.Flag("handled", "Says that `group` is among those that were logged in successful requests."),
			apispec.Text("incident", docIncidentID+" Selects the first spans of the requests in its `counted`, whatever the time range."),
			apispec.Choice("harm", "With `incident`, the figure of `counted`. The default is `lost`.", "lost", "delayed"),
			apispec.Flag("background", "With `incident`, selects messages and runs of jobs instead of requests."),
			apispec.Flag("llm", "Selects calls of language models."),
			apispec.Text("model", "Selects the calls of one model. An empty value selects those without one, as in the next two."),
			apispec.Text("user", "Selects the model calls of one user."),
			apispec.Text("conversation", "Selects the model calls of one conversation.")),
	}},
	"GET /api/clew/statements": {(*api).statements, apispec.Operation{
		ID: "getStatements", Summary: "The callers and statements of a database, cache, queue or external service", Manual: "docs/dependencies.md",
		Returns: "statementsAnswer or dependenciesAnswer",
		Params: inRange(
			apispec.Text("name", "The node's name in the service graph. If it is missing, or is not on the map, the response lists `dependencies` instead."),
			apispec.Choice("kind", "Needed only if nodes of several kinds have the name.", "database", "cache", "queue", "external"),
			apispec.Text("contains", "Lists only the statements that have this in their text, or in the service or operation of an endpoint. Case is ignored."),
			apispec.Limit("limit", "The number of statements.", defaultStatements, maxStatements),
			apispec.Flag("lines", "Adds the values of the charts.")),
	}},
	"GET /api/clew/totals": {(*api).totals, apispec.Operation{
		ID: "getTotals", Summary: "The numbers of spans and errors", Returns: "totalsAnswer",
		Params: inRange(docService, docNamespace),
	}},
	"GET /api/clew/versions": {(*api).versions, apispec.Operation{
		ID: "listVersions", Summary: "Statistics of a service's versions, with their release checks", Returns: "versionsAnswer",
		Params: inRange(apispec.Required(docService), docNamespace,
			apispec.Flag("check", "`false` is faster, but leaves out `check` and `differences`.").With("default", true)),
	}},
}

// ownRoutes returns the routes that need only a querier.
func (a *api) ownRoutes() []Route {
	own := []Route{
		{"POST /api/clew/check", a.checkCanary, apispec.Operation{
			ID: "checkCanary", Summary: "The release check, as a webhook of Flagger", Manual: "docs/release-check.md#flagger",
			Params: append([]apispec.Param{docService, docVersion, docEnvironment, docHook}, docCheck...), Body: "flaggerWebhook", Returns: "checkAnswer",
			Also: map[int]string{http.StatusPreconditionFailed: "The verdict is `fail`.", http.StatusTooEarly: "The verdict is `unknown`."},
		}},
	}
	for pattern, e := range routes {
		e.doc.Params = append(slices.Clip(e.doc.Params), docEnvironment)
		own = append(own, Route{pattern, a.inEnvironment(e.answer), e.doc})
	}
	return own
}

// documentRoute serves the OpenAPI document. It needs no tenant.
const documentRoute = "GET /api/clew/openapi.json"

func serveDocument(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(apispec.Document) // the client is gone
}

// Operations describes all routes of this package, by their patterns.
func Operations() map[string]apispec.Operation {
	all := map[string]apispec.Operation{
		documentRoute: {ID: "getDocument", Summary: "The OpenAPI document of these routes"},
	}
	a := &api{}
	for _, r := range slices.Concat(a.ownRoutes(), a.incidentRoutes(), Archive(nil), NotificationRoutes(nil), RuleRoutes(nil), SavedQueries(nil, nil), Usage(nil)) {
		all[r.Pattern] = r.Doc
	}
	return all
}

// docSearch has the conditions that only a search takes.
var docSearch = []apispec.Param{
	apispec.Text("operation", "An operation, or an exact span name."),
	apispec.Text("q", "TraceQL that selects spans, as a further condition. It cannot have a metrics function or `order by`."),
	apispec.Text("narrow", "Stages of TraceQL that follow all other conditions, and so see only the spans that those select."),
	apispec.Choice("match", "Whether one span must meet all conditions, or each may hold anywhere in the trace. "+
		"`service` and `operation` are always about one span.", "span", "trace").With("default", "span"),
	apispec.Text("tags", "Attributes, as a JSON object of strings. `edge.client`, `edge.server` and `edge.connection_type` (`none` for direct calls) "+
		"select the calls of an edge of the service graph. With these, `\"error\": \"true\"` means that the call failed at either end."),
	apispec.Text("value", "A value under any key.").With("type", "array").With("items", map[string]any{"type": "string"}).With("maxItems", maxSearchValues),
	apispec.Duration("minDuration", "The least duration of the span, or with `match=trace` of the trace."),
	apispec.Duration("maxDuration", "The greatest such duration."),
}
