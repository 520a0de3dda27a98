// Package limits provides per-tenant limits: the ingest rate, the size of traces and attributes, the size
// of queries, and which attributes are dropped.
//
// The configuration sets the defaults. A file overrides them per tenant, and an object in the store,
// written through an API, overrides the file. Both are reloaded at run time. Components consult a Source
// on every request, which takes no lock.
package limits

import (
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Limits are those of one tenant. Do not write to what a Source returns.
type Limits struct {
	// Ingest limits incoming spans.
	Ingest Ingest `yaml:"ingest"`
	// Query limits queries.
	Query Query `yaml:"query"`
	// Metrics configures span metrics.
	Metrics Metrics `yaml:"metrics"`
	// Links are links from the web app to other tools.
	Links Links `yaml:"links"`
	// Findings says whether incidents are kept, and whether they notify.
	Findings Findings `yaml:"findings"`
	// Logs says which log records are kept.
	Logs Logs `yaml:"logs"`

	rules   *Rules           // compiled from Ingest; nil if there are no rules
	derived *derived.Rules   // compiled from Metrics; nil for the defaults
	usage   []UsageDimension // parsed from Ingest
	doubts  []error          // about the overrides that were replaced by safe values

	allowlists []allowlist // of all layers. Ingest.KeepAttributes has only the last
	misread    []error     // about the stored entries of lists that would be refused today

	companion *Limits // of the tenant's companion; nil in those
}

// Ingest are limits for the spans that a tenant sends.
type Ingest struct {
	// RateBytes is how many decompressed bytes a tenant may send per second. Pushes above the rate fail
	// with a retryable error. 0 means unlimited.
	RateBytes setting.Bytes `yaml:"rate_bytes" min:"0"`
	// BurstBytes is how many bytes a tenant may send at once after being idle. 0 means one second's worth
	// of RateBytes.
	BurstBytes setting.Bytes `yaml:"burst_bytes" min:"0"`
	// RateStrategy sets how RateBytes applies: local applies it to each distributor, and global divides it
	// equally among all distributors.
	RateStrategy string `yaml:"rate_strategy" oneof:"local global"`
	// MaxLiveBytes limits the memory that one ingester uses for a tenant's live spans, which are not in a
	// block yet. Pushes above the limit fail with a retryable error. 0 leaves only the limit for all
	// tenants, ingester.max_live_bytes.
	MaxLiveBytes setting.Bytes `yaml:"max_live_bytes" min:"0"`
	// MaxTraceBytes is the size above which a trace is reported as large in query results. The trace is
	// still stored. 0 disables the report.
	MaxTraceBytes setting.Bytes `yaml:"max_trace_bytes" min:"0"`
	// MaxAttributeBytes is the maximum length of an attribute value. Longer values are truncated, and the
	// span lists the attribute in clew.truncated. 0 means unlimited.
	MaxAttributeBytes setting.Bytes `yaml:"max_attribute_bytes" min:"0" needsunit:"32"`
	// MaxSpanAge rejects spans that ended longer ago than this. 0 means unlimited.
	MaxSpanAge time.Duration `yaml:"max_span_age" min:"0s"`
	// MaxSpanAhead rejects spans that start further in the future than this. 0 means unlimited.
	MaxSpanAhead time.Duration `yaml:"max_span_ahead" min:"0s"`
	// DropAttributes lists attributes that are not stored, such as span.http.request.body. A trailing *
	// matches the rest of a key. A key without a scope matches in every scope. A tenant's list adds to this one.
	DropAttributes []string `yaml:"drop_attributes"`
	// HashAttributes lists attributes whose values are replaced by a hash, so that they can be compared
	// but not read. It requires limits.hash_key. A tenant's list adds to this one.
	HashAttributes []string `yaml:"hash_attributes"`
	// KeepAttributes is an allowlist: in each scope that it mentions, other attributes are dropped. The
	// resource attribute service.name is always kept. A tenant's list can only narrow this one.
	KeepAttributes []string `yaml:"keep_attributes"`
	// UsageAttribute is the resource attribute, such as k8s.namespace.name, by which
	// clew_distributor_usage_bytes_total is broken down. Empty disables that metric.
	UsageAttribute string `yaml:"usage_attribute"`
	// UsageDimensions lists the attributes by which /usage_metrics counts received bytes, such as
	// resource.service.name or span.team=team, where team is the label. Without a scope, a span's value is
	// preferred to its resource's. An empty list disables the counting.
	UsageDimensions []string `yaml:"usage_dimensions"`
}

// Query holds the limits on a tenant's queries.
type Query struct {
	// MaxRange is the longest time range of a query. A query without a range covers the most recent period
	// of this length. 0 means unlimited.
	MaxRange time.Duration `yaml:"max_range" min:"0s"`
	// MaxMetricsRange is the longest time range of a metrics query. 0 means querier.max_metrics_range.
	MaxMetricsRange time.Duration `yaml:"max_metrics_range" min:"0s"`
	// MaxResults is the most traces that a search returns. 0: frontend.max_results and
	// frontend.max_traceql_results.
	MaxResults int `yaml:"max_results" min:"0"`
	// MaxReadBytes is how many bytes a query may read from blocks. 0 means querier.max_read_bytes.
	MaxReadBytes setting.Bytes `yaml:"max_read_bytes" min:"0"`
	// Concurrency is how many of a tenant's queries one frontend runs at a time. Further queries wait, and
	// fail after half of frontend.query_timeout. 0 means unlimited.
	Concurrency int `yaml:"concurrency" min:"0"`
}

// Config holds the default limits and says where overrides come from.
type Config struct {
	// File is the path of the overrides file, which maps tenant names to the limits that differ from these
	// defaults. It is reloaded when it changes. Empty means no file.
	File string `yaml:"file" path:"file"`
	// PricesFile is the path of the price list for language models, from which Clew computes their cost. It is
	// reloaded when it changes. Empty means no prices.
	PricesFile string `yaml:"prices_file" path:"file"`
	// Reload is how often the file is checked for changes. Overrides set over HTTP are polled at the same
	// interval if other processes do not announce their changes.
	Reload time.Duration `yaml:"reload" min:"100ms" max:"1h"`
	// HashKey is the secret for hashing attributes. All distributors need the same key, because a
	// different key gives different hashes for equal values.
	HashKey setting.Secret `yaml:"hash_key"`
	// Ingest holds the default limits on incoming spans.
	Ingest Ingest `yaml:"ingest"`
	// Query holds the default limits on queries.
	Query Query `yaml:"query"`
	// Metrics configures span metrics.
	Metrics Metrics `yaml:"metrics"`
	// Links are links from the web app to other tools.
	Links Links `yaml:"links"`
	// Findings says whether incidents are kept, and whether they notify.
	Findings Findings `yaml:"findings"`
	// Logs says which log records are kept.
	Logs Logs `yaml:"logs"`

	aliases tenant.Aliases
}

// DefaultConfig limits nothing, and looks for changes every 10 s.
func DefaultConfig() Config {
	return Config{Reload: 10 * time.Second, Ingest: Ingest{RateStrategy: "local"}, Metrics: Metrics{WeightAttributeIs: derived.OneInN, Weighted: true},
		Findings: DefaultFindings(), Logs: Logs{Mode: "auto", MinSeverity: "warn"}}
}

// Check reports, by key, the invalid values that struct tags cannot detect.
func (c *Config) Check() (out []*setting.Violation) {
	if _, err := newRules(&c.Ingest, nil, c.HashKey); err != nil {
		out = append(out, err)
	}
	if _, err := c.Metrics.compile(); err != nil {
		out = append(out, err)
	}
	if _, err := parseUsageDimensions(c.Ingest.UsageDimensions); err != nil {
		out = append(out, err)
	}
	if err := c.Links.check(); err != nil {
		out = append(out, err)
	}
	if err := c.Findings.check(); err != nil {
		out = append(out, err)
	}
	if err := c.Logs.check(); err != nil {
		out = append(out, err)
	}
	return out
}

// Rate returns a tenant's rate and burst, in bytes, for one of n distributors. 0 means unlimited.
func (i *Ingest) Rate(n int) (perSecond, burst float64) {
	perSecond, burst = float64(i.RateBytes), float64(i.BurstBytes)
	if burst == 0 {
		burst = perSecond
	}
	if i.RateStrategy == "global" {
		perSecond /= float64(max(1, n))
	}
	return perSecond, burst
}

// Rules returns the rules for individual spans and attributes, or nil if there are none.
func (l *Limits) Rules() *Rules { return l.rules }

// Derived returns the rules that give spans their operations, weights and environments.
// For several tenants, see derived.Rules.Shared.
func (l *Limits) Derived() *derived.Rules { return l.derived }

// strictest sets l to the stricter of l and o, for a multi-tenant query.
func (l *Limits) strictest(o *Limits) {
	q, r := &l.Query, &o.Query
	q.MaxRange, q.MaxMetricsRange = least(q.MaxRange, r.MaxRange), least(q.MaxMetricsRange, r.MaxMetricsRange)
	q.MaxResults, q.Concurrency = least(q.MaxResults, r.MaxResults), least(q.Concurrency, r.Concurrency)
	q.MaxReadBytes = least(q.MaxReadBytes, r.MaxReadBytes)
	l.Ingest.MaxTraceBytes = least(l.Ingest.MaxTraceBytes, o.Ingest.MaxTraceBytes)
	l.Metrics.shared(&o.Metrics)
	l.derived = l.derived.Shared(o.derived)
	l.Links.shared(&o.Links)
}

// least is the smaller limit, where 0 is none.
func least[T ~int | ~int64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
