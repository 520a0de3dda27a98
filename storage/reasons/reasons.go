// Package reasons declares every reason for which a push, a query or another request is
// refused, or spans are dropped. Each is the label "reason" of a metric, and stands in the
// error that the client gets.
//
// A new reason is one line of this file. make docs writes Groups into docs/send-data.md, and a
// test fails where a reason is given as a text in place of its name here.
package reasons

// Reason is one of them.
type Reason struct {
	Name  string // in metrics, errors and logs
	Means string
	Do    string // who sends, asks or runs Clew
}

// Group is the reasons of one kind.
type Group struct {
	What    string   // is refused or dropped
	Metrics []string // that count it by the label "reason"
	Reasons []Reason
}

// Groups are all reasons, in the order of their declaration.
func Groups() []*Group {
	return []*Group{pushes, spans, packets, copies, queries, logins}
}

// add declares a reason, and returns its name.
func (g *Group) add(name, means, do string) string {
	g.Reasons = append(g.Reasons, Reason{name, means, do})
	return name
}

var pushes = &Group{
	What:    "a push, for now",
	Metrics: []string{"clew_distributor_requests_refused_total", "clew_ingester_pushes_refused_total", "clew_ingester_log_refused_total"},
}

// Reasons of a portion.Refusal.
var (
	InFlightBytes   = pushes.add("in_flight_bytes", "more requests at once than memory for them, or the disk is slow", "smaller batches, fewer senders; raise `distributor.max_in_flight_bytes`; look at fsync times at `/status/log`")
	RateBytes       = pushes.add("rate_bytes", "the tenant sends more than `limits.ingest.rate_bytes`", "send less, or raise the limit; see `/status/tenants`")
	TenantLiveBytes = pushes.add("tenant_live_bytes", "spans of the tenant that are in no block yet take more than `limits.ingest.max_live_bytes`", "send less, or raise the limit; see `/status/tenants`")
	LiveBytes       = pushes.add("live_bytes", "spans come faster than blocks are built, blocks cannot be built, or slow queries still read what was built (`clew_ingester_retained_bytes`)", "look for `block cannot be built` in the log; raise `ingester.max_live_bytes`")
	LogBytes        = pushes.add("log_bytes", "the log is at its budget; blocks are being cut of what it holds", "wait; if it comes again and again, raise `ingester.log.max_bytes`")
	LogSegments     = pushes.add("log_segments", "the log has as many segments as there can be", "wait: it shrinks as blocks are stored")
	TenantLogBytes  = pushes.add("tenant_log_bytes", "the log has too much of one tenant that is in no block yet", "look for errors with the tenant's name in the log, or raise `ingester.log.max_tenant_bytes`")
	DiskFull        = pushes.add("disk_full", "less than `ingester.log.min_free_bytes` is free", "free some space; pushes are taken again within a second")
	Quorum          = pushes.add("quorum", "too few ingesters have the spans in time; the message says what each did", "start the missing ones; see `/status/ring`")
	Owners          = pushes.add("owners", "the ring of the distributor is out of date, or the roster cannot be read", "wait; if it stays, compare `/status/ring` there and here")
	Promotions      = pushes.add("promotions", "too many spans of another ingester had to be built here", "look at that one")
	Starting        = pushes.add("starting", "the ingester has just come", "wait")
	Stopping        = pushes.add("stopping", "the process ends", "wait until it has started again, or another one takes over")
	Leaving         = pushes.add("leaving", "the ingester leaves the cluster for good", "wait")
)

var spans = &Group{
	What:    "a span, for good",
	Metrics: []string{"clew_distributor_spans_rejected_total", "clew_ingester_spans_rejected_total"},
}

// Reasons of single spans.
var (
	InvalidTraceID      = spans.add("invalid_trace_id", "no trace ID, or one of the wrong length, or all zeros", "mend the sender")
	InvalidSpanID       = spans.add("invalid_span_id", "no span ID, or one of the wrong length, or all zeros", "mend the sender")
	InvalidParentSpanID = spans.add("invalid_parent_span_id", "a parent ID of the wrong length", "mend the sender")
	MalformedSpan       = spans.add("malformed_span", "fields that no OTLP client could read back", "mend the sender")
	MalformedAttribute  = spans.add("malformed_attribute", "such an attribute, or values more than 40 deep in one another", "mend the sender")
	MalformedEvent      = spans.add("malformed_event", "such an event", "mend the sender")
	MalformedLink       = spans.add("malformed_link", "such a link", "mend the sender")
	MalformedResource   = spans.add("malformed_resource", "such a resource", "mend the sender")
	MalformedScope      = spans.add("malformed_scope", "such an instrumentation scope", "mend the sender")
	TooOld              = spans.add("too_old", "an end longer ago than `limits.ingest.max_span_age`", "mend the clock of the sender, or raise the limit")
	TooFarAhead         = spans.add("too_far_ahead", "a start further in the future than `limits.ingest.max_span_ahead`", "mend the clock of the sender, or raise the limit")
	Quarantined         = spans.add("quarantined", "met a bug of Clew's: they are kept as they came, and answers name them", "report the error in the log")
)

var packets = &Group{
	What:    "a UDP packet",
	Metrics: []string{"clew_distributor_packets_lost_total"},
}

// Reasons of packets.
var (
	PacketQueueFull = packets.add("queue_full", "packets come faster than they can be stored", "send over OTLP, which tries again")
	PacketMalformed = packets.add("malformed", "not what Jaeger's clients send to this port", "mend the sender")
	PacketRefused   = packets.add("refused", "the push was refused; the log says why", "see the reasons of pushes")
	PacketBug       = packets.add("bug", "met a bug of Clew's", "report the error in the log")
)

var copies = &Group{
	What:    "a copy for another backend",
	Metrics: []string{"clew_distributor_forward_dropped_spans_total"},
}

// Reasons of copies.
var (
	CopyQueueFull  = copies.add("queue_full", "spans come faster than the other backend takes them", "raise `distributor.forward_queue_bytes`, or look at that backend")
	CopyRefused    = copies.add("refused", "the other backend does not want them, or does not answer", "look at that backend")
	CopyUnreadable = copies.add("unreadable", "odd text that Clew keeps as it came, and the protocol to the other backend does not allow", "mend the sender")
	CopyTargetGone = copies.add("target_gone", "`distributor.forward_file` does not name the other backend any more", "nothing")
	CopyStopping   = copies.add("stopping", "the process ended first", "nothing")
)

var queries = &Group{
	What:    "a query, or a part of its answer",
	Metrics: []string{"clew_frontend_queries_refused_total", "clew_querier_queries_limited_total"},
}

// Reasons of queries.
var (
	QueryRange        = queries.add("range", "it asks for more time than `limits.query.max_range`", "ask for less time, or raise the limit")
	QueryResults      = queries.add("results", "it asks for more traces than `limits.query.max_results`", "ask for fewer, or raise the limit")
	QueryConcurrency  = queries.add("concurrency", "the tenant has as many queries under way as `limits.query.concurrency` allows", "try again when some have ended")
	QueryReadBytes    = queries.add("read_bytes", "it would read more than `limits.query.max_read_bytes`, or than `querier.max_read_bytes`", "ask for less time, or for attributes that fewer spans have")
	QueryMemory       = queries.add("memory", "its answer would take more than `querier.max_memory_bytes`", "ask for fewer traces or series, or for less time")
	QueryTotalMemory  = queries.add("total_memory", "all queries together hold as much as `querier.max_total_memory_bytes` allows", "try again when others have ended, ask for less time, or give Clew more memory")
	QueryMetricsRange = queries.add("metrics_range", "a metrics query asks for more time than `limits.query.max_metrics_range`, or than `querier.max_metrics_range`", "ask for less time, or raise the limit")
)

var logins = &Group{
	What:    "a request to the gateway",
	Metrics: []string{"clew_gateway_refused_total"},
}

// Reasons of the gateway.
var (
	GatewayRoute       = logins.add("route", "there is nothing at this path, or not for this method", "mend the address")
	GatewayTenant      = logins.add("tenant", "there is no such tenant, or this request may not name several", "mend the address")
	GatewayLogin       = logins.add("login", "no credentials", "log in")
	GatewayCredentials = logins.add("credentials", "wrong or expired credentials; the message says what is wrong", "log in again, or renew them")
	GatewayDenied      = logins.add("denied", "the caller is known, and may not do this", "ask whoever manages the tenant")
	GatewayRate        = logins.add("rate", "more requests than the tenant's `rateLimits` allow", "try again after what `Retry-After` says")
	GatewayAway        = logins.add("away", "what checks credentials or decides on access does not answer", "try again; look at the identity provider, or at OPA")
)
