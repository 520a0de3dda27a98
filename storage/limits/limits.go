// Package limits says what each tenant may do: how fast it may send, how large its traces
// and attributes may be, how much a query may ask for, and which attributes are not kept.
//
// What holds for all comes from the configuration. A file may say otherwise of single
// tenants, and an object in the store, which an API changes, otherwise than the file. Both
// are read again while the process runs. Components ask a Source on every request: that
// takes no lock.
package limits

import (
	"time"

	"github.com/clewtrace/clew/storage/setting"
)

// Limits are those of one tenant. Do not write to what a Source returns.
type Limits struct {
	// Ingest is about the spans that come in.
	Ingest Ingest `yaml:"ingest"`
	// Query is about what is asked.
	Query Query `yaml:"query"`
	// Metrics is about the series that are made of spans.
	Metrics Metrics `yaml:"metrics"`
	// Links lead from the web app to other tools.
	Links Links `yaml:"links"`

	rules *Rules // what Ingest says of single spans; nil: nothing
}

// Ingest are limits for the spans that a tenant sends.
type Ingest struct {
	// RateBytes is how much a tenant may send in a second, decompressed. Above it pushes
	// are refused and may be retried. 0: any amount.
	RateBytes setting.Bytes `yaml:"rate_bytes" min:"0"`
	// BurstBytes is how much of it a tenant that was quiet may send at once. 0: what
	// RateBytes allows in a second.
	BurstBytes setting.Bytes `yaml:"burst_bytes" min:"0"`
	// RateStrategy says whom RateBytes is for: local, each distributor, or global, all of
	// them together, where each gets the same share.
	RateStrategy string `yaml:"rate_strategy" oneof:"local global"`
	// MaxLiveBytes bounds the memory that one ingester has for spans of a tenant that are
	// in no block yet. Above it pushes are refused and may be retried. 0: no bound but that
	// of all tenants, ingester.max_live_bytes.
	MaxLiveBytes setting.Bytes `yaml:"max_live_bytes" min:"0"`
	// MaxTraceBytes is how large a trace may be before it counts as large. It is kept all
	// the same; answers that have it say so. 0: none is large.
	MaxTraceBytes setting.Bytes `yaml:"max_trace_bytes" min:"0"`
	// MaxAttributeBytes is the longest text that an attribute may have. What is longer is
	// cut, and the span names the attribute in clew.truncated. 0: any length.
	MaxAttributeBytes setting.Bytes `yaml:"max_attribute_bytes" min:"0"`
	// MaxSpanAge is how long ago a span may have ended; older ones are refused. 0: any time.
	MaxSpanAge time.Duration `yaml:"max_span_age" min:"0s"`
	// MaxSpanAhead is how far in the future a span may start; others are refused. 0: any
	// time.
	MaxSpanAhead time.Duration `yaml:"max_span_ahead" min:"0s"`
	// DropAttributes are attributes that are not kept, such as span.http.request.body. A *
	// stands for the end of a key, and without a scope it is meant wherever it stands.
	DropAttributes []string `yaml:"drop_attributes"`
	// HashAttributes are attributes of which a hash is kept in place of the value: equal
	// values stay equal, and nobody reads them. It needs limits.hash_key.
	HashAttributes []string `yaml:"hash_attributes"`
	// KeepAttributes are the only attributes that are kept, of each scope for which some are
	// named. The service.name of resources always stays.
	KeepAttributes []string `yaml:"keep_attributes"`
	// UsageAttribute is an attribute of resources, such as k8s.namespace.name, by whose
	// values clew_distributor_usage_bytes_total counts. Empty: it counts nothing.
	UsageAttribute string `yaml:"usage_attribute"`
}

// Query are limits for what a tenant asks.
type Query struct {
	// MaxRange is the longest time that a query may ask for. One that names no time gets
	// the newest so much. 0: any.
	MaxRange time.Duration `yaml:"max_range" min:"0s"`
	// MaxMetricsRange is the same for metrics queries, in place of
	// querier.max_metrics_range. 0: that one.
	MaxMetricsRange time.Duration `yaml:"max_metrics_range" min:"0s"`
	// MaxResults is the most traces that a search returns. 0: frontend.max_results and
	// frontend.max_traceql_results.
	MaxResults int `yaml:"max_results" min:"0"`
	// MaxReadBytes is how much of blocks a query may read, in place of
	// querier.max_read_bytes. 0: that one.
	MaxReadBytes setting.Bytes `yaml:"max_read_bytes" min:"0"`
	// Concurrency is how many queries of a tenant a frontend answers at the same time.
	// Others wait, and are refused if that takes half of frontend.query_timeout. 0: any
	// number.
	Concurrency int `yaml:"concurrency" min:"0"`
}

// Config says which limits hold for whom.
type Config struct {
	// File has the limits of single tenants: a map from their names to what differs from
	// the limits here. It is read again when it changes. Empty: there is none.
	File string `yaml:"file" path:"file"`
	// Reload is how often the file is looked at, and what was set over HTTP where nobody tells.
	Reload time.Duration `yaml:"reload" min:"100ms" max:"1h"`
	// HashKey is the secret with which attributes are hashed. All distributors need the same;
	// with another one, equal values do not stay equal.
	HashKey setting.Secret `yaml:"hash_key"`
	// Ingest is about the spans that come in, for tenants of which nothing else is said.
	Ingest Ingest `yaml:"ingest"`
	// Query is about what is asked.
	Query Query `yaml:"query"`
	// Metrics is about the series that are made of spans.
	Metrics Metrics `yaml:"metrics"`
	// Links lead from the web app to other tools.
	Links Links `yaml:"links"`
}

// DefaultConfig limits nothing, and looks for changes every 10 s.
func DefaultConfig() Config {
	return Config{Reload: 10 * time.Second, Ingest: Ingest{RateStrategy: "local"}}
}

// Check reports what struct tags cannot say: by key, what cannot work.
func (c *Config) Check() (out []*setting.Violation) {
	if _, err := newRules(&c.Ingest, c.HashKey); err != nil {
		out = append(out, err)
	}
	if _, _, err := c.Metrics.dimensions(); err != nil {
		out = append(out, err)
	}
	if err := c.Links.check(); err != nil {
		out = append(out, err)
	}
	return out
}

// Rate returns what one of n distributors may take of a tenant in a second, and at once;
// 0: any amount.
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

// Rules says what becomes of single spans and attributes, nil if they stay as they are.
func (l *Limits) Rules() *Rules { return l.rules }

// strictest makes of l what holds for a query that asks another tenant too.
func (l *Limits) strictest(o *Limits) {
	q, r := &l.Query, &o.Query
	q.MaxRange, q.MaxMetricsRange = least(q.MaxRange, r.MaxRange), least(q.MaxMetricsRange, r.MaxMetricsRange)
	q.MaxResults, q.Concurrency = least(q.MaxResults, r.MaxResults), least(q.Concurrency, r.Concurrency)
	q.MaxReadBytes = least(q.MaxReadBytes, r.MaxReadBytes)
	l.Ingest.MaxTraceBytes = least(l.Ingest.MaxTraceBytes, o.Ingest.MaxTraceBytes)
	l.Metrics.shared(&o.Metrics)
	l.Links.shared(&o.Links)
}

// least is the smaller limit, where 0 is none.
func least[T ~int | ~int64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
