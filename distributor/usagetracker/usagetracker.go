// Package usagetracker counts received bytes by the attributes that each tenant has chosen, and serves the
// counters as Tempo's /usage_metrics does.
package usagetracker

import (
	"bytes"
	"hash/maphash"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// The names are Tempo's.
const (
	metricName = "tempo_usage_tracker_bytes_received_total"
	tracker    = "cost-attribution"
	missing    = "__missing__"
	overflow   = "__overflow__"
)

// maxValue limits the length of a label value, in bytes.
const maxValue = 256

// Config limits the series of /usage_metrics.
type Config struct {
	// MaxSeries is how many series each tenant can have in one distributor. Further combinations of values
	// are counted in one series, whose labels are __overflow__.
	MaxSeries int `yaml:"max_series" min:"1" max:"1000000"`
	// StaleAfter is how long a series is kept after its last span.
	StaleAfter time.Duration `yaml:"stale_after" min:"1m"`
}

// DefaultConfig has Tempo's defaults.
func DefaultConfig() Config { return Config{MaxSeries: 10_000, StaleAfter: 15 * time.Minute} }

// Tracker is safe for concurrent use.
type Tracker struct {
	cfg  Config
	seed maphash.Seed

	mu      sync.Mutex
	tenants map[tenant.ID]*counters
	swept   time.Time
}

// counters are the series of one tenant.
type counters struct {
	dimensions []limits.UsageDimension
	labels     []string
	keys       []otlpwire.UsageKey

	mu       sync.Mutex
	series   map[uint64]*series // by a hash of the values
	overflow series
}

type series struct {
	values []string
	bytes  float64
	last   time.Time
}

// New returns a Tracker. cfg must be valid.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, seed: maphash.MakeSeed(), tenants: map[tenant.ID]*counters{}}
}

// Count adds the bytes of an accepted request. It does nothing without dimensions.
func (t *Tracker) Count(id tenant.ID, dimensions []limits.UsageDimension, req []byte) {
	if len(dimensions) == 0 {
		return
	}
	now := time.Now()
	c := t.countersOf(id, dimensions, now)
	otlpwire.UsageBy(req, c.keys, len(c.labels), func(values [][]byte, size int) {
		var hash uint64
		for _, v := range values {
			hash = hash*31 + maphash.Bytes(t.seed, shown(v))
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		s := c.series[hash]
		if s == nil && len(c.series) >= t.cfg.MaxSeries {
			s = &c.overflow
		} else if s == nil {
			s = &series{}
			for _, v := range values {
				s.values = append(s.values, string(shown(v)))
			}
			c.series[hash] = s
		}
		s.bytes, s.last = s.bytes+float64(size), now
	})
}

var missingValue = []byte(missing)

// shown returns a value as its label has it.
func shown(v []byte) []byte {
	if v = v[:min(len(v), maxValue)]; !utf8.Valid(v) {
		v = bytes.ToValidUTF8(v, nil)
	}
	if len(v) == 0 {
		return missingValue
	}
	return v
}

// countersOf returns a tenant's counters, which start anew when its dimensions change.
func (t *Tracker) countersOf(id tenant.ID, dimensions []limits.UsageDimension, now time.Time) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropStale(now)
	if c := t.tenants[id]; c != nil && slices.Equal(c.dimensions, dimensions) {
		return c
	}
	c := &counters{dimensions: dimensions, series: map[uint64]*series{}}
	for _, d := range dimensions {
		if !slices.Contains(c.labels, d.Label) { // several attributes may fill one label
			c.labels, c.overflow.values = append(c.labels, d.Label), append(c.overflow.values, overflow)
		}
		c.keys = append(c.keys, otlpwire.UsageKey{Key: d.Key, OfResource: d.OfResource, OfSpan: d.OfSpan, Value: slices.Index(c.labels, d.Label)})
	}
	t.tenants[id] = c
	return c
}

// dropStale removes idle series, at most once a minute. The caller holds mu.
func (t *Tracker) dropStale(now time.Time) {
	if now.Sub(t.swept) < time.Minute {
		return
	}
	t.swept = now
	maps.DeleteFunc(t.tenants, func(_ tenant.ID, c *counters) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		had := len(c.series)
		maps.DeleteFunc(c.series, func(_ uint64, s *series) bool { return now.Sub(s.last) > t.cfg.StaleAfter })
		if now.Sub(c.overflow.last) > t.cfg.StaleAfter {
			c.overflow.bytes = 0
		}
		return had > 0 && len(c.series) == 0 && c.overflow.bytes == 0
	})
}

// Forget drops a tenant's series if one of its dimensions is affected. Their counters start again at 0.
func (t *Tracker) Forget(id tenant.ID, affected func(limits.UsageDimension) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.tenants[id]; c != nil && slices.ContainsFunc(c.dimensions, affected) {
		delete(t.tenants, id)
	}
}

// Handler serves the series of all tenants.
func (t *Tracker) Handler() http.Handler {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collector{t})
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
}

// collector describes nothing, because each tenant has its own labels.
type collector struct{ *Tracker }

func (collector) Describe(chan<- *prometheus.Desc) {}

func (t collector) Collect(out chan<- prometheus.Metric) {
	t.mu.Lock()
	t.dropStale(time.Now())
	tenants := maps.Clone(t.tenants)
	t.mu.Unlock()
	for id, c := range tenants {
		desc := prometheus.NewDesc(metricName, "Bytes of accepted requests, by the attributes in limits.ingest.usage_dimensions.", c.labels, prometheus.Labels{"tenant": string(id), "tracker": tracker})
		for _, s := range c.snapshot() {
			if m, err := prometheus.NewConstMetric(desc, prometheus.CounterValue, s.bytes, s.values...); err == nil && s.bytes > 0 {
				out <- m
			}
		}
	}
}

func (c *counters) snapshot() []series {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := append(make([]series, 0, 1+len(c.series)), c.overflow)
	for _, s := range c.series {
		all = append(all, *s)
	}
	return all
}
