// Package registry holds the metrics of a process, describes them, and deletes the series of idle tenants.
package registry

import (
	"regexp"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
)

// Registry is a Prometheus registry that can describe every registered metric, including vectors that have
// no series yet.
type Registry struct {
	*prometheus.Registry

	mu         sync.Mutex // guards collectors
	collectors []prometheus.Collector
}

// New returns a registry with the metrics of the process.
func New(b buildinfo.Info) *Registry {
	r := &Registry{Registry: prometheus.NewRegistry()}
	r.Registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	info := promauto.With(r).NewGaugeVec(prometheus.GaugeOpts{Name: "clew_build_info", Help: "Always 1. The labels give the version, revision and Go version of this build."}, []string{"version", "revision", "go_version"})
	info.WithLabelValues(b.Version, b.Revision, b.GoVersion).Set(1)
	return r
}

// Register implements prometheus.Registerer.
func (r *Registry) Register(c prometheus.Collector) error {
	registered := c
	if m, ok := c.(prometheus.Metric); ok {
		registered = readInCollect{m}
	}
	if err := r.Registry.Register(registered); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.collectors = append(r.collectors, c)
	return nil
}

// readInCollect evaluates a metric during Collect, to avoid a deadlock. Otherwise the function of a
// GaugeFunc would run in the single goroutine that receives all metrics of a scrape. While that function
// waits for a lock, large vectors block on sending and stay locked. A goroutine that adds a series while
// holding the first lock would then wait forever.
type readInCollect struct{ prometheus.Metric }

// Describe implements prometheus.Collector.
func (c readInCollect) Describe(to chan<- *prometheus.Desc) { to <- c.Desc() }

// Collect implements prometheus.Collector.
func (c readInCollect) Collect(to chan<- prometheus.Metric) {
	m := &readMetric{Metric: c.Metric}
	m.err = c.Write(&m.value)
	to <- m
}

// readMetric is a snapshot of a metric's value.
type readMetric struct {
	prometheus.Metric
	value dto.Metric
	err   error
}

// Write implements prometheus.Metric.
func (m *readMetric) Write(to *dto.Metric) error {
	proto.Merge(to, &m.value)
	return m.err
}

// MustRegister implements prometheus.Registerer.
func (r *Registry) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// Metric describes one metric.
type Metric struct {
	Name   string   `json:"name"`
	Type   string   `json:"type"` // counter, gauge or histogram
	Labels []string `json:"labels,omitempty"`
	Help   string   `json:"help"`
}

// Metrics describes the registered metrics, sorted by name. It omits the Go and process collectors.
func (r *Registry) Metrics() []Metric {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]Metric, 0, len(r.collectors))
	for _, c := range r.collectors {
		descs := make(chan *prometheus.Desc, 1)
		go func() { c.Describe(descs); close(descs) }()
		for d := range descs {
			m := parseDesc(d.String())
			m.Type = typeOf(c)
			out = append(out, m)
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

// descForm parses the output of prometheus.Desc.String. client_golang has no other way to read a
// description.
var descForm = regexp.MustCompile(`^Desc\{fqName: ("(?:[^"\\]|\\.)*"), help: ("(?:[^"\\]|\\.)*"), .*constLabels: \{.*\}, variableLabels: \{(.*)\}\}$`)

func parseDesc(s string) (m Metric) {
	parts := descForm.FindStringSubmatch(s)
	if parts == nil {
		return Metric{Name: s}
	}
	m.Name, _ = strconv.Unquote(parts[1])
	m.Help, _ = strconv.Unquote(parts[2])
	if parts[3] != "" {
		m.Labels = strings.Split(parts[3], ",")
	}
	return m
}

func typeOf(c prometheus.Collector) string {
	switch c := c.(type) {
	case *prometheus.CounterVec:
		return "counter"
	case *prometheus.GaugeVec:
		return "gauge"
	case *prometheus.HistogramVec:
		return "histogram"
	case prometheus.Metric:
		var m dto.Metric
		switch err := c.Write(&m); {
		case err != nil:
		case m.Counter != nil:
			return "counter"
		case m.Gauge != nil:
			return "gauge"
		case m.Histogram != nil:
			return "histogram"
		}
	}
	return "unknown"
}
