package mcpapi

import "net/url"

var breakdownTool = tool{
	name: "get-breakdown",
	description: "Says where the time of an operation goes: one call tree merged from its traces, and patterns such as a query in a loop, retries, sequential calls and gaps. " +
		"All figures are means for one request, in seconds. critical is a node's self time on the critical path; those times add up to the request's duration. proxyTime is the part in proxies. " +
		"If a side is sampled, margin is how far any node's share may be off, with 95 % confidence: 0.02 is 2 points. With searchedInPart it does not cover bursts and rare requests. " +
		"To learn what differs for the slowest requests, set slowest to 5 and compare selection with baseline in each node. Give service and operation, or q.",
	arguments: []argument{
		{name: "service", description: "The service whose requests to break down."},
		{name: "operation", description: "One of its operations, as in GET /orders/{id}."},
		{name: "role", description: "Which spans of the service: request, probe, wait, repeat or none. With only a service, its requests."},
		{name: "q", description: "TraceQL for the spans to break down, as in { resource.service.version = \"2.1\" }. It narrows service and operation."},
		{name: "slowest", description: "A percentage, as in 5. The selection is then the slowest requests, and the baseline is the others."},
		{name: "baseline", description: "TraceQL that takes the place of q for the baseline, as in { resource.service.version = \"2.0\" }."},
		{name: "baselineStart", description: "Compares with an equally long time range that starts at this time: RFC 3339."},
		{name: "baselineEnd", description: "Ends that range at this time instead. For an incident, give its baseline.start and baseline.end as they are: that time has no earlier incident."},
		{name: "wholeTraces", description: "true to break down the whole traces of the selected spans, and not only what is below those spans."},
		startArgument, endArgument, environmentArgument,
	},
	request: func(a map[string]string) (string, url.Values) {
		defaults := url.Values{"paths": {"30"}}
		if a["service"] != "" && a["operation"] == "" && a["q"] == "" {
			defaults.Set("role", "request")
		}
		return own("breakdown", defaults)(a)
	},
	shorten: shortening{advice: "give the service and operation of a node", whole: []string{"nodes"}, fewer: lower("paths", "nodes")},
}
