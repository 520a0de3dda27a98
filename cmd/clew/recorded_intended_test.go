package main

import "regexp"

// This file lists how this version differs from the previous release on purpose. Whatever makes a user act, or what a
// user will notice, also needs an entry in CHANGELOG.md.

// intendedBreaks has the names that are gone or have another definition, as TestStable prints them, each with what users
// gain. An example of a name is "key compactor.retention".
var intendedBreaks = map[string]string{
	"flag clew load --endpoint":   "each flag has one spelling, which the help shows",
	"flag clew load --tls":        "each flag has one spelling, which the help shows",
	"flag clew verify --endpoint": "each flag has one spelling, which the help shows",
	"flag clew verify --query":    "each flag has one spelling, which the help shows",
	"flag clew verify --tls":      "each flag has one spelling, which the help shows",

	"command clew check-rollback":            "going back after an upgrade means restoring a backup, which needs no check",
	"flag clew check-rollback --config":      "the command is gone",
	"flag clew check-rollback --data-dir":    "the command is gone",
	"flag clew check-rollback --listen-host": "the command is gone",
	"flag clew check-rollback --output":      "the command is gone",
	"flag clew check-rollback --set":         "the command is gone",
	"flag clew check-rollback --target":      "the command is gone",

	"chart value .networkPolicy.enabled": "with the gateway, no pod can go around the login",
	"chart value .distributor":           "it has publishWithoutLogin, so that no receiver is published by accident",
	"chart value .frontend":              "it has publishWithoutLogin, so that no traces are published by accident",

	"key compactor.upgrade_rate_bytes":         "old blocks, which queries must scan, are rewritten in hours instead of days",
	"key querier.max_metrics_range":            "the cost of a query limits it, and not its range",
	"key querier.names_lookback":               "a service is listed as long as it has stored spans",
	"key frontend.zipkin_cors_allowed_origins": "the pages of other sites can no longer read all traces",

	"key storage.s3.max_connections":           "a query over hundreds of blocks requests them all at once",
	"key storage.azure.client.max_connections": "a query over hundreds of blocks requests them all at once",
	"key storage.gcs.client.max_connections":   "a query over hundreds of blocks requests them all at once",

	"key limits.metrics.weighted":               "an SLO behind a sampler no longer pages although it is met",
	"metric clew_remote_write_unweighted_spans": "weights count by default, so there is nothing to warn of",
	"metric clew_ruler_unweighted_rules":        "weights count by default, so there is nothing to warn of",
}

// intendedDifferences has the differences that TestRecordedAnswers allows, including new fields and headers.
var intendedDifferences = []intendedDifference{
	{`^GET /api/clew/usage`, `changed \.body\.savings\[\d\]\.config`, `logs:\\n    mode: enabled`, "following the advice costs no text of log records"},
	{request: `^GET /api/clew/usage`, what: `changed \.body\.(blocks\.bytes|.*\.storedBytes|savings\[\d\]\.share|by\.attribute\.rows\[IDs, .*\]\.serviceShare)`,
		reason: "the index of each block has 32 more bytes, for the section of the values inside maps"},
	{request: `^GET /api/clew/llm |^MCP get-llm-usage`, what: `added \.body(\.result\.content\[0\]\.text)?\.end`, reason: "the page names the time that it has counted"},
	{request: `/sampling\b`, what: `changed \.body\.probabilisticSampling\.samplingRate`, values: `^0\.001 to 1$`, reason: "clients keep every trace by default"},
	{request: `/GetSamplingStrategy$`, what: `removed \.body\.2\[fca9f1d24d62503f\]|added \.body\.2\[000000000000f03f\]`, reason: "the same over gRPC, whose answer has the rate as a double"},
	{request: `^GET /api/clew/errors `, what: `removed \.body\.groups\[\w+\]\.formerId`, reason: "a group has one ID"},
	{request: `^GET /api/clew/findings |^MCP get-findings`, what: `changed .*\.findings\[\w+\]\.(title|summary|lines\.\w+)|(added|removed) .*\.details\[About 80 requests failed.*\]`,
		reason: "a title has one clause, and the lines have new words"},
	{request: `^GET /api/clew/findings |^MCP get-findings`, what: `reordered .*\.findings`, reason: "the critical incident comes first"},
	{request: `^MCP get-findings`, what: `removed .*\.findings\[\w+\]\.(series|details)`, reason: "a model needs no chart, and the summary has the details"},
	{request: `^POST /api/mcp`, what: `added .*\.tools\[get-(past-)?findings\]\.inputSchema\.properties\.full`, reason: "it brings those back"},
	{request: `^GET /api/clew/(services|graph) `, what: `added \.body\.unconfirmed`, reason: "without an incident history, only examine=true tells which trouble has ended"},
	{request: `^GET /api/clew/find |^MCP find-traces-by-value`, what: `added .*\.urlQuery`, reason: "the answer says how to find the value inside URLs too"},
	{request: `^MCP find-traces-by-value`, what: `added \.body\.result\.content\[0\]\.text\.traces\[\d+\]\.outcome`, reason: "a trace is known by its request, and how that has ended"},
	{request: `^POST /api/mcp tools/list`, what: `added \.body\.result\.tools\[get-customers\]`, reason: "a new tool"},
	{request: `^GET /api/clew/customers `, what: `added \.body\.(attribute|query|total|customers\[.*\]\.(requests|filter))|changed \.body\.customers\[.*\]\.query`,
		reason: "an incident and a service list their customers by one join, which counts requests"},
	{request: `^GET /api/clew/instrumentation|^MCP check-instrumentation`, what: `added .*\.notices\[.*\]\.dismissals`, reason: "a notice says how to dismiss it"},
}

// unreleasedRoutes are the read routes that the previous release does not have.
var unreleasedRoutes = []string{"GET /api/clew/earlier", "MCP get-customers", "gRPC jaeger.api_v3.QueryService/GetTraces"}

// intendedDifference allows some differences between the recorded answers and those of this program.
// Keep the patterns narrow: whatever they match is no longer checked.
type intendedDifference struct {
	request string // a regular expression for a part of the request's name, such as `^GET /api/clew/errors `
	what    string // a regular expression for all of difference.what, such as `added \.body\.groups\[\w+\]\.code`
	values  string // a regular expression for a part of "OLD to NEW", both in JSON; optional
	reason  string
}

func findIntended(request string, d difference) *intendedDifference {
	for i := range intendedDifferences {
		intended := &intendedDifferences[i]
		if regexp.MustCompile(intended.request).MatchString(request) &&
			regexp.MustCompile("^(?:"+intended.what+")$").MatchString(d.what) &&
			regexp.MustCompile(intended.values).MatchString(compactJSON(d.was)+" to "+compactJSON(d.is)) {
			return intended
		}
	}
	return nil
}
