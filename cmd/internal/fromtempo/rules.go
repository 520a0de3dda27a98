package fromtempo

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// rule converts the value of one Tempo key.
type rule func(c *converter, key string, v any)

// rules maps Tempo's keys to their rules. A key without a rule gets a note from reasons.
var rules map[string]rule

func init() { // in init, because some rules refer back to the map
	rules = map[string]rule{
		"target":               target,
		"multitenancy_enabled": to("multitenancy"),
		"http_api_prefix":      to("frontend.tempo_prefix"),
		"shutdown_delay":       duration("shutdown_delay"),

		"usage_report.reporting_enabled": unless("Clew sends no usage reports", "false"),

		"server.http_listen_address": keep,
		"server.http_listen_port":    to("ports.tempo"),
		"server.grpc_listen_port":    to("ports.tempo_grpc"),
		"server.log_level":           to("log_level"),
		"server.log_format":          unless("Clew's log is logfmt", "logfmt"),

		"distributor.receivers": func(c *converter, _ string, v any) { c.receiverSettings, _ = v.(map[string]any) },

		"ingester.lifecycler.ring.replication_factor": keep,
		"ingester.lifecycler.ring.kvstore.store":      unless("the processes find each other only by gossip: list some of them in ring.join", "memberlist", "inmemory"),
		"ingester.lifecycler.availability_zone":       to("ring.zone"),
		"memberlist.join_members":                     members,
		"memberlist.bind_port":                        keep,
		"memberlist.advertise_addr":                   to("ring.advertise_host"),
		"memberlist.node_name":                        to("ring.name"),
		"memberlist.cluster_label":                    keep,

		"storage.trace.backend":                     keep,
		"storage.trace.local.path":                  keep,
		"storage.trace.wal.path":                    keep,
		"storage.trace.s3.bucket":                   keep,
		"storage.trace.s3.prefix":                   keep,
		"storage.trace.s3.endpoint":                 keep,
		"storage.trace.s3.insecure":                 keep,
		"storage.trace.s3.region":                   keep,
		"storage.trace.s3.access_key":               keep,
		"storage.trace.s3.secret_key":               keep,
		"storage.trace.s3.session_token":            keep,
		"storage.trace.s3.forcepathstyle":           keep,
		"storage.trace.s3.bucket_lookup_type":       keep,
		"storage.trace.s3.tls_ca_path":              keep,
		"storage.trace.s3.hedge_requests_at":        keep,
		"storage.trace.s3.sse.type":                 keep,
		"storage.trace.s3.sse.kms_key_id":           keep,
		"storage.trace.s3.sse.encryption_key":       keep,
		"storage.trace.s3.native_aws_auth_enabled":  ignore, // this is Clew's behavior when no keys are set
		"storage.trace.s3.tls_insecure_skip_verify": unless("Clew always verifies the server's certificate: set storage.s3.ca_file to its CA", "false"),
		"storage.trace.gcs.bucket_name":             keep,
		"storage.trace.gcs.prefix":                  keep,
		"storage.trace.gcs.endpoint":                keep,
		"storage.trace.gcs.insecure":                keep,
		"storage.trace.gcs.hedge_requests_at":       keep,
		"storage.trace.azure.container_name":        keep,
		"storage.trace.azure.prefix":                keep,
		"storage.trace.azure.storage_account_name":  keep,
		"storage.trace.azure.storage_account_key":   keep,
		"storage.trace.azure.endpoint_suffix":       keep,
		"storage.trace.azure.user_assigned_id":      keep,
		"storage.trace.azure.hedge_requests_at":     keep,
		"storage.trace.azure.use_managed_identity":  ignore, // Clew uses an identity when no key is set
		"storage.trace.azure.use_federated_token":   ignore,

		"compactor.compaction.block_retention":           retention,
		"compactor.compaction.compacted_block_retention": duration("compactor.grace"),

		// Tempo 3 has these settings in two places, and replaces ingesters with live stores that read from
		// Kafka.
		"backend_scheduler.provider.compaction.compaction.block_retention":           retention,
		"backend_scheduler.provider.compaction.compaction.compacted_block_retention": duration("compactor.grace"),
		"backend_worker.compaction.block_retention":                                  retention,
		"backend_worker.compaction.compacted_block_retention":                        duration("compactor.grace"),
		"live_store.ring.instance_zone":                                              to("ring.zone"),
		"live_store.wal.path":                                                        keep,

		"querier.search.query_timeout":                     duration("frontend.query_timeout"),
		"query_frontend.search.max_result_limit":           positive("frontend.max_traceql_results"),
		"query_frontend.metrics.max_duration":              duration("querier.max_metrics_range"),
		"query_frontend.search.default_result_limit":       unless("is 20 in Clew: clients can override it with the parameter limit", "20"),
		"query_frontend.search.default_spans_per_span_set": unless("is 3 in Clew: clients can override it with the parameter spss", "3"),

		"query_frontend.search.max_duration":          duration("limits.query.max_range"),
		"query_frontend.multi_tenant_queries_enabled": to("frontend.multi_tenant_queries"),
		"query_frontend.mcp_server.enabled":           to("frontend.mcp"),
		"distributor.max_attribute_bytes":             positive("limits.ingest.max_attribute_bytes"),

		"overrides.per_tenant_override_config": func(c *converter, key string, _ any) {
			c.note(key, "convert that file with clew config from-tempo --tenants, and set limits.file to the result")
		},
	}
	for name, r := range tenantRules {
		rules["overrides.defaults."+name] = r
	}
	// The older form of overrides has no sections.
	for old, now := range olderNames {
		rules["overrides."+old] = rules["overrides.defaults."+now]
	}
}

// tenantRules are the rules for settings that can be overridden per tenant.
var tenantRules = map[string]rule{
	"ingestion.rate_strategy":       to("limits.ingest.rate_strategy"),
	"ingestion.rate_limit_bytes":    positive("limits.ingest.rate_bytes"),
	"ingestion.burst_size_bytes":    positive("limits.ingest.burst_bytes"),
	"ingestion.max_attribute_bytes": positive("limits.ingest.max_attribute_bytes"),
	"ingestion.tenant_shard_size":   positive("distributor.replication.ingesters_per_tenant"),
	"read.max_search_duration":      duration("limits.query.max_range"),
	"read.max_metrics_duration":     duration("limits.query.max_metrics_range"),
	"compaction.block_retention":    retentionOfAll,
	"global.max_bytes_per_trace": func(c *converter, key string, v any) {
		positive("limits.ingest.max_trace_bytes")(c, key, v)
		c.note(key, "larger traces are still stored, and reported as large")
	},
}

// olderNames maps the flat override names of early Tempo 2 releases to the current names.
var olderNames = map[string]string{
	"ingestion_rate_strategy":       "ingestion.rate_strategy",
	"ingestion_rate_limit_bytes":    "ingestion.rate_limit_bytes",
	"ingestion_burst_size_bytes":    "ingestion.burst_size_bytes",
	"ingestion_tenant_shard_size":   "ingestion.tenant_shard_size",
	"max_bytes_per_trace":           "global.max_bytes_per_trace",
	"ingestion_max_attribute_bytes": "ingestion.max_attribute_bytes",
	"max_search_duration":           "read.max_search_duration",
	"max_metrics_duration":          "read.max_metrics_duration",
	"block_retention":               "compaction.block_retention",
}

const noGenerator = "span metrics and service graphs need no generator: Clew serves PromQL at /prometheus. Set dimensions in limits.metrics.attributes, and remote write receivers in remote_write.file"

// reasons explains why a key is not converted and what to do instead. An entry also covers the keys below
// it that have no rule.
var reasons = map[string]string{
	"memory":                                "use memory_limit_bytes, GOMEMLIMIT or the container's memory limit",
	"live_store":                            "spans are queryable immediately, and ingester.block sets when blocks are cut",
	"live_store_client":                     "the processes need no such setting; the tls section configures TLS between them",
	"ingest":                                "Clew needs no Kafka: each new span is replicated to the disks of several ingesters (ring.replication_factor)",
	"distributor.kafka_config":              "Clew needs no Kafka: each new span is replicated to the disks of several ingesters (ring.replication_factor)",
	"block_builder":                         "ingesters build blocks: ingester.block",
	"backend_scheduler":                     "compactors need no scheduler; see the compactor section",
	"backend_scheduler_client":              "compactors need no scheduler; see the compactor section",
	"backend_worker":                        "compaction is planned automatically; see the compactor section",
	"server":                                "Clew's listeners need no such setting",
	"server.http_tls_config":                "clients that need TLS connect to the gateway (gateway.tls) or a proxy; the tls section configures TLS between processes",
	"server.grpc_tls_config":                "clients that need TLS connect to the gateway (gateway.tls) or a proxy; the tls section configures TLS between processes",
	"server.http_path_prefix":               "only Tempo's API can have a prefix: frontend.tempo_prefix",
	"internal_server":                       "/ready and /metrics are on ports.tempo",
	"distributor":                           "spans are distributed among the ingesters automatically",
	"distributor.forwarders":                "put the endpoints into a file, and name it in distributor.forward_file",
	"distributor.log_received_spans":        "spans are not logged: search for them",
	"distributor.log_received_traces":       "spans are not logged: search for them",
	"ingester":                              "spans are queryable immediately, and ingester.block sets when blocks are cut",
	"ingester.lifecycler":                   "the ring section has all ring settings",
	"ingester_client":                       "the processes need no such setting; the tls section configures TLS between them",
	"metrics_generator":                     noGenerator,
	"metrics_generator_client":              noGenerator,
	"metrics_generator_enabled":             noGenerator,
	"querier":                               "frontends discover the queriers and send them work; see frontend.queriers",
	"querier.trace_by_id":                   "one timeout applies to all queries: frontend.query_timeout",
	"query_frontend":                        "queries are sharded automatically by how much they read; see frontend.queriers",
	"compactor":                             "compaction is planned automatically; see the compactor section",
	"storage":                               "Clew has its own block format, which needs no such setting",
	"storage.trace.azure":                   "Clew's Azure client needs no such setting; see storage.azure.client",
	"storage.trace.gcs":                     "Clew's Google client needs no such setting; see storage.gcs.client",
	"storage.trace.cache":                   "Clew uses no external cache: each process has its own, sized by storage.cache_bytes",
	"storage.trace.memcached":               "Clew uses no external cache: each process has its own, sized by storage.cache_bytes",
	"storage.trace.redis":                   "Clew uses no external cache: each process has its own, sized by storage.cache_bytes",
	"storage.trace.s3":                      "Clew's S3 client needs no such setting, or it is configured on the bucket itself",
	"cache":                                 "Clew uses no external cache: each process has its own, sized by storage.cache_bytes",
	"memberlist":                            "gossip needs no such setting",
	"memberlist.tls_enabled":                "gossip is encrypted with ring.keys",
	"memberlist.advertise_port":             "Clew always advertises ring.port",
	"overrides":                             "Clew has no such limit: see the limits section for the available ones",
	"overrides.user_configurable_overrides": "/api/overrides is always enabled, and saves overrides in the store",
	"overrides.defaults.ingestion.max_traces_per_user":        "Clew limits the memory of live spans instead of the number of traces: limits.ingest.max_live_bytes",
	"overrides.defaults.ingestion.max_global_traces_per_user": "Clew limits the memory of live spans instead of the number of traces: limits.ingest.max_live_bytes",
	"overrides.max_traces_per_user":                           "Clew limits the memory of live spans instead of the number of traces: limits.ingest.max_live_bytes",
	"overrides.defaults.cost_attribution":                     "list the attributes in limits.ingest.usage_dimensions",
	"overrides.defaults.read":                                 "Clew has different query limits; see limits.query",
	"overrides.defaults.metrics_generator":                    noGenerator,
	"overrides.defaults.storage":                              "every attribute has a column of its own",
	"overrides.defaults.forwarders":                           "distributor.forward_file sets which tenants' spans are forwarded",
	"overrides.forwarders":                                    "distributor.forward_file sets which tenants' spans are forwarded",
	"usage_report":                                            "Clew sends no usage reports",
	"stream_over_http_enabled":                                "streaming is always enabled on both ports of Tempo's API",
	"autocomplete_filtering_enabled":                          "this is always enabled",
	"use_otel_tracer":                                         "Clew traces itself: self_tracing",
	"enable_go_runtime_metrics":                               "Go runtime metrics are always at /metrics",
}

// to returns a rule that copies a value unchanged to a Clew key.
func to(clew string) rule {
	return func(c *converter, key string, v any) {
		if s, ok := text(v); ok {
			c.set(clew, key, s)
		} else {
			c.note(key, "is no single value")
		}
	}
}

// keep saves a value that is converted later, together with other keys.
func keep(c *converter, key string, v any) {
	if s, ok := text(v); ok {
		c.tempo[key] = s
	} else {
		c.note(key, "is no single value")
	}
}

func ignore(*converter, string, any) {}

// unless returns a rule that adds the note why, unless the value is in same and so needs no conversion.
func unless(why string, same ...string) rule {
	return func(c *converter, key string, v any) {
		if s, ok := text(v); !ok || !slices.Contains(same, s) {
			c.note(key, why)
		}
	}
}

// positive returns a rule that copies a number. It skips 0, which means unlimited in both Tempo and Clew.
func positive(clew string) rule {
	return func(c *converter, key string, v any) {
		if s, _ := text(v); s != "0" {
			to(clew)(c, key, v)
		}
	}
}

// retention converts the block retention, using the longest if several keys set it. An invalid value is an
// error, because falling back to the default could delete data.
func retention(c *converter, key string, v any) {
	const to = "compactor.retention"
	old, there := c.result.Settings[to]
	retentionOfAll(c, key, v)
	if was, ok := parseDuration(old.Text); there && ok {
		if now, ok := parseDuration(c.result.Settings[to].Text); ok && now < was {
			c.result.Settings[to] = old
		}
	}
}

// retentionOfAll is like retention, but replaces any earlier value.
func retentionOfAll(c *converter, key string, v any) {
	s, _ := text(v)
	if _, ok := parseDuration(s); !ok && !strings.Contains(s, "${") {
		c.errs = append(c.errs, fmt.Errorf("%s: %.40q is not a duration: Clew would delete blocks after 14 days instead", key, s))
		return
	}
	if problem := retentionSlip(s); problem != "" {
		c.errs = append(c.errs, fmt.Errorf("%s: %s", key, problem))
		return
	}
	duration("compactor.retention")(c, key, v)
}

// retentionSlip explains a valid retention that is probably not meant as Tempo reads it, or returns "".
func retentionSlip(s string) string {
	d, _ := parseDuration(s)
	if _, err := strconv.Atoi(s); err == nil && d > 0 && d < time.Hour {
		return fmt.Sprintf("%s has no unit, and would mean nanoseconds: write a unit, as in %[1]sd or %[1]sh", s)
	}
	if days, ambiguous := setting.MonthsInDays(s); ambiguous {
		return fmt.Sprintf("%s is ambiguous, because m means minutes: for months write %dd, and for minutes write %[1]s0s", s, days)
	}
	return ""
}

// duration returns a rule that converts a duration. It skips 0, which means that another setting applies.
func duration(clew string) rule {
	return func(c *converter, key string, v any) {
		s, ok := text(v)
		d, plain := parseDuration(s)
		switch {
		case !ok || !plain && !strings.Contains(s, "${"):
			c.note(key, "is no duration")
		case plain && d == 0:
		case plain:
			c.set(clew, key, short(d))
		default:
			c.set(clew, key, s)
		}
	}
}

// parseDuration parses a duration as Tempo does: with days, weeks and years, or as nanoseconds.
func parseDuration(s string) (time.Duration, bool) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return time.Duration(n), n >= 0
	}
	if digits, ok := strings.CutSuffix(s, "y"); ok {
		n, err := strconv.ParseUint(digits, 10, 8)
		return time.Duration(n) * 365 * 24 * time.Hour, err == nil
	}
	d, err := setting.ParseDuration(s)
	return d, err == nil && d >= 0
}

// short formats a duration without trailing zero units.
func short(d time.Duration) string {
	s := d.String()
	if d >= time.Hour && strings.HasSuffix(s, "m0s") { // minutes alone could be taken for months
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// target converts Tempo's target to the corresponding Clew component.
func target(c *converter, key string, v any) {
	s, _ := text(v)
	switch s {
	case "all":
	case "scalable-single-binary":
		c.tempo[key] = s // all components, in a ring
	case "distributor", "ingester", "querier", "compactor":
		c.set("target", key, s)
		c.tempo[key] = s
	case "live-store", "backend-worker": // of Tempo 3
		c.set("target", key, map[string]string{"live-store": "ingester", "backend-worker": "compactor"}[s])
		c.tempo[key] = s
	case "block-builder", "backend-scheduler":
		c.note(key, "Clew needs no such component: ingesters build blocks, and compactors need no scheduler")
	case "query-frontend":
		c.set("target", key, "frontend")
		c.tempo[key] = s
	default:
		c.note(key, "Clew has no such component: the components are distributor, ingester, frontend, querier and compactor")
	}
}
