// Package reasons declares every reason for which a push, a query or another request is
// refused, or spans are dropped. Each is the label "reason" of a metric, and stands in the
// error that the client gets.
//
// A new reason is one line of this file. make docs writes Groups into docs/ingest.md, and a
// test fails where a reason is given as a text in place of its name here.
package reasons

// Reason describes one reason.
type Reason struct {
	Name  string // in metrics, errors and logs
	Means string
	Do    string // advice for the client or the operator
}

// Group is the reasons of one kind.
type Group struct {
	What    string   // is refused or dropped
	Metrics []string // that count it by the label "reason"
	Reasons []Reason
}

// Groups are all reasons, in the order of their declaration.
func Groups() []*Group {
	return []*Group{pushes, spans, records, fields, packets, forwarded, queries, logins}
}

// add declares a reason, and returns its name.
func (g *Group) add(name, means, do string) string {
	g.Reasons = append(g.Reasons, Reason{name, means, do})
	return name
}

var pushes = &Group{
	What:    "a push; retry it",
	Metrics: []string{"clew_distributor_requests_refused_total", "clew_ingester_pushes_refused_total", "clew_ingester_log_refused_total"},
}

// Reasons for a portion.Refusal.
var (
	InFlightBytes   = pushes.add("in_flight_bytes", "the requests in flight exceed the distributor's memory budget, or the disk is slow", "send smaller batches or fewer at once, or raise `distributor.max_in_flight_bytes`; check the fsync times at `/status/log`")
	RateBytes       = pushes.add("rate_bytes", "the tenant sends more than `limits.ingest.rate_bytes`", "send less, or raise the limit; see `/status/tenants`")
	TenantLiveBytes = pushes.add("tenant_live_bytes", "the tenant's spans that are not yet in a block exceed `limits.ingest.max_live_bytes`", "send less, or raise the limit; see `/status/tenants`")
	LiveBytes       = pushes.add("live_bytes", "spans arrive faster than blocks are built, block building fails, or slow queries still hold flushed spans in memory (`clew_ingester_retained_bytes`)", "look for `block cannot be built` in Clew's log; raise `ingester.max_live_bytes`")
	LogBytes        = pushes.add("log_bytes", "the WAL has reached its size limit and is being flushed into blocks", "wait; if it recurs, raise `ingester.log.max_bytes`")
	LogSegments     = pushes.add("log_segments", "the WAL has reached its maximum number of segments", "wait: the WAL shrinks as blocks are stored")
	TenantLogBytes  = pushes.add("tenant_log_bytes", "one tenant has too much unflushed data in the WAL", "look for errors with the tenant's name in Clew's log, or raise `ingester.log.max_tenant_bytes`")
	DiskFull        = pushes.add("disk_full", "the disk has less than `ingester.log.min_free_bytes` free", "free some space; pushes are accepted again within a second")
	Quorum          = pushes.add("quorum", "too few ingesters acknowledged the spans in time; the message says what each one did", "start the missing ingesters; see `/status/ring`")
	Owners          = pushes.add("owners", "the distributor's view of the ring is out of date, or the roster cannot be read", "wait; if it persists, compare `/status/ring` on the distributor and the ingester")
	Promotions      = pushes.add("promotions", "this ingester has had to build too many spans for another ingester", "check the other ingester")
	Starting        = pushes.add("starting", "the ingester has just started", "wait")
	Stopping        = pushes.add("stopping", "the process is shutting down", "wait until it restarts or another process takes over")
	Leaving         = pushes.add("leaving", "the ingester is leaving the cluster permanently", "wait")
)

var spans = &Group{
	What:    "a span; do not retry",
	Metrics: []string{"clew_distributor_spans_rejected_total", "clew_ingester_spans_rejected_total"},
}

// Reasons for rejecting an individual span.
var (
	InvalidTraceID      = spans.add("invalid_trace_id", "the trace ID is missing, has the wrong length or is all zeros", "fix the sender")
	InvalidSpanID       = spans.add("invalid_span_id", "the span ID is missing, has the wrong length or is all zeros", "fix the sender")
	InvalidParentSpanID = spans.add("invalid_parent_span_id", "the parent span ID has the wrong length", "fix the sender")
	MalformedSpan       = spans.add("malformed_span", "a field of the span cannot be decoded", "fix the sender")
	MalformedAttribute  = spans.add("malformed_attribute", "an attribute cannot be decoded, or its value is nested more than 40 deep", "fix the sender")
	MalformedEvent      = spans.add("malformed_event", "an event cannot be decoded", "fix the sender")
	MalformedLink       = spans.add("malformed_link", "a link cannot be decoded", "fix the sender")
	MalformedResource   = spans.add("malformed_resource", "the resource cannot be decoded", "fix the sender")
	MalformedScope      = spans.add("malformed_scope", "the instrumentation scope cannot be decoded", "fix the sender")
	TooManyParts        = spans.add("too_many_parts", "the span, its resource or its scope has more than 100,000 attributes, events, links and elements of arrays and maps", "set the SDK's span limits, or divide the span")
	RequestTooLarge     = spans.add("request_too_large", "the request has so many spans, parts or different keys that it would take more than 8 times `distributor.max_in_flight_bytes` of memory", "send smaller batches, and keep IDs out of attribute keys; or give Clew more memory")
	TooOld              = spans.add("too_old", "the span ended longer ago than `limits.ingest.max_span_age`", "fix the sender's clock, or raise the limit")
	TooFarAhead         = spans.add("too_far_ahead", "the span starts further in the future than `limits.ingest.max_span_ahead`", "fix the sender's clock, or raise the limit")
	Quarantined         = spans.add("quarantined", "the spans triggered a bug in Clew; they are kept as received, and query answers say that they are missing", "report the error from Clew's log")
)

var records = &Group{
	What:    "a log record; do not retry",
	Metrics: []string{"clew_distributor_log_records_rejected_total"},
}

// Reasons for not keeping a log record. Those for spans apply too.
var (
	NoTrace         = records.add("no_trace", "the record has no trace ID; the sender is not told", "nothing: Clew keeps only the records of traces")
	LowSeverity     = records.add("low_severity", "the record is below `limits.logs.min_severity`, or `limits.logs.errors_only` leaves it out; the sender is not told", "lower that limit, or add the record's name to `limits.logs.keep_events`")
	LogsDisabled    = records.add("logs_disabled", "`limits.logs.mode` is `disabled`; the sender is not told", "set it to `auto`, or switch the exporter off")
	MalformedRecord = records.add("malformed_record", "a field of the record cannot be decoded, or an ID has the wrong length", "fix the sender")
)

var fields = &Group{
	What:    "a field of a stored span",
	Metrics: []string{"clew_distributor_fields_unread_total"},
}

// Reasons why a field of an accepted span could not be interpreted.
var (
	UnknownKind   = fields.add("unknown_kind", "the span kind is not server, client, producer, consumer or internal", "fix the sender; until then the span is missing from the service graph")
	UnknownStatus = fields.add("unknown_status", "the status code is not unset, ok or error", "fix the sender; until then the span does not count as an error")
	UnknownField  = fields.add("unknown_field", "a JSON field has a misspelt name, or the name that another format uses", "rename the field as the message says")
	InvalidTime   = fields.add("invalid_time", "the start is missing or a timestamp is in the wrong unit, so searches of recent time miss the span", "send nanoseconds in OTLP, microseconds to Jaeger's and Zipkin's ports")
	NoTimestamp   = fields.add("no_timestamp", "a part of a Zipkin span has no timestamp and no name, so it cannot join its span", "send the timestamp with each part of a span; until then it is kept as a log record of its trace, which no search finds")
	InvalidValue  = fields.add("invalid_value", "a negative duration, an invalid IP address, or a tag without a readable value", "fix the sender")
)

var packets = &Group{
	What:    "a UDP packet",
	Metrics: []string{"clew_distributor_packets_lost_total"},
}

// Reasons for losing a UDP packet.
var (
	PacketQueueFull = packets.add("queue_full", "packets arrive faster than they can be stored", "send over OTLP, which retries")
	PacketMalformed = packets.add("malformed", "the packet is not in the Jaeger format that this port expects", "fix the sender")
	PacketRefused   = packets.add("refused", "the push was refused; Clew's log says why", "see the reasons for pushes above")
	PacketBug       = packets.add("bug", "the packet triggered a bug in Clew", "report the error from Clew's log")
)

var forwarded = &Group{
	What:    "a forwarded span",
	Metrics: []string{"clew_distributor_forward_dropped_spans_total"},
}

// Reasons for dropping a forwarded span.
var (
	ForwardQueueFull  = forwarded.add("queue_full", "spans arrive faster than the other backend accepts them", "raise `distributor.forward_queue_bytes`, or check that backend")
	ForwardRefused    = forwarded.add("refused", "the other backend rejects the spans or does not answer", "check that backend")
	ForwardUnreadable = forwarded.add("unreadable", "the spans have invalid text that Clew stores as received but the other backend's protocol forbids", "fix the sender")
	ForwardTargetGone = forwarded.add("target_gone", "the target was removed from `distributor.forward_file`", "nothing")
	ForwardStopping   = forwarded.add("stopping", "the other backend did not take the spans in the 15 seconds that a stopping process waits for it", "check that backend; Clew has the spans, and `clew export` can write them to files")
)

var queries = &Group{
	What:    "a query, or part of its answer",
	Metrics: []string{"clew_frontend_queries_refused_total", "clew_querier_queries_limited_total"},
}

// Reasons for refusing or limiting a query.
var (
	QueryRange        = queries.add("range", "its time range exceeds `limits.query.max_range`", "shorten the range, or raise the limit")
	QueryResults      = queries.add("results", "it asks for more traces than `limits.query.max_results`", "ask for fewer, or raise the limit")
	QueryConcurrency  = queries.add("concurrency", "the tenant already runs as many queries as `limits.query.concurrency` allows", "retry when some have finished")
	QueryReadBytes    = queries.add("read_bytes", "it would read more than `limits.query.max_read_bytes` or `querier.max_read_bytes`", "shorten the range, or filter by attributes that fewer spans have")
	QueryMemory       = queries.add("memory", "its answer would need more than `querier.max_memory_bytes`", "ask for fewer traces or series, or shorten the range")
	QueryTotalMemory  = queries.add("total_memory", "the running queries together have reached `querier.max_total_memory_bytes`", "retry when others have finished, shorten the range, or give Clew more memory")
	QueryMetricsRange = queries.add("metrics_range", "a metrics query's time range exceeds `limits.query.max_metrics_range` or `querier.max_metrics_range`, or has more spans than it can read within `frontend.query_timeout`", "shorten the range, or raise the limit")
)

var logins = &Group{
	What:    "a request to the gateway",
	Metrics: []string{"clew_gateway_refused_total"},
}

// Reasons for which the gateway refuses a request.
var (
	GatewayRoute       = logins.add("route", "no route matches this path and method", "fix the URL")
	GatewayTenant      = logins.add("tenant", "the tenant does not exist, or this request may not name several tenants", "fix the URL")
	GatewayLogin       = logins.add("login", "the request has no credentials", "log in")
	GatewayCredentials = logins.add("credentials", "wrong or expired credentials; the message says what is wrong", "log in again, or renew them")
	GatewayDenied      = logins.add("denied", "the caller is authenticated but lacks the permission", "ask the tenant's administrator")
	GatewayRate        = logins.add("rate", "the requests exceed the tenant's `rateLimits`", "retry after the time in `Retry-After`")
	GatewayUnavailable = logins.add("away", "the identity provider or the authorizer does not answer", "retry; check the identity provider or OPA")
)
