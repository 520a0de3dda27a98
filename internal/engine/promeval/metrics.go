package promeval

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	nameLabel  = "__name__"
	boundLabel = "le"
)

// Naming is one set of names for the metrics of spans.
type Naming struct {
	// Calls is the counter, and may be empty. Duration is the histogram, without _bucket, _sum or _count.
	Calls, Duration string
	// Service is the label with the name of the service.
	Service string
	// Unit is the unit of durations, and Nanos is its length in nanoseconds.
	Unit  string
	Nanos float64
}

// namings lists Tempo's names, which are always available, followed by the names of the OpenTelemetry
// Collector's spanmetrics connector, whose unit is configurable.
var namings = []Naming{
	{promnames.MetricCalls, promnames.MetricLatency, "service", "seconds", 1e9},
	{"traces_span_metrics_calls_total", "traces_span_metrics_duration_milliseconds", "service_name", "milliseconds", 1e6},
	{"", "traces_span_metrics_duration_seconds", "service_name", "seconds", 1e9},
}

// Namings returns the namings that are enabled for a tenant, Tempo's first. The caller must not modify the
// result.
func Namings(m *limits.Metrics) []Naming {
	if m.CollectorNames {
		return namings
	}
	return namings[:1]
}

// Bound returns the value of the label le for the durations up to 2^e nanoseconds.
func (n *Naming) Bound(e uint8) string { return strconv.FormatFloat(n.bound(e), 'f', -1, 64) }

func (n *Naming) bound(e uint8) float64 { return float64(uint64(1)<<e) / n.Nanos }

// Family is a counter, or a histogram. The name of a histogram selects it as a native histogram, and the
// suffixes _bucket, _sum and _count as a classic one.
type Family struct{ Name, Type, Unit, Help string }

// Families returns the metrics that Clew derives from a tenant's spans.
func Families(m *limits.Metrics) []Family {
	all := []Family{
		{promnames.MetricClientSeconds, "histogram", "seconds", "How long calls from one node of the service graph to another took for the client."},
		{promnames.MetricFailed, "counter", "", "Calls from one node of the service graph to another that failed at either end."},
		{promnames.MetricServerSeconds, "histogram", "seconds", "How long calls from one node of the service graph to another took for the server."},
		{promnames.MetricRequests, "counter", "", "Calls from one node of the service graph to another."},
	}
	for _, n := range Namings(m) {
		if n.Calls != "" {
			all = append(all, Family{n.Calls, "counter", "", "Spans, by the minute in which they started."})
		}
		all = append(all, Family{n.Duration, "histogram", n.Unit, "How long spans took."})
	}
	return all
}

// metric describes a metric name and what its series count.
type metric struct {
	name    string
	subject rollups.Subject
	fields  []promnames.Label // its labels, without attributes, le and optional labels
	// Exactly one of value and histogram is set.
	value     func(*rollups.Point) float64
	histogram func(*rollups.Point) *rollups.Histogram
	// durations reports whether the metric needs Request.Durations.
	durations bool
	naming    *Naming // for the unit of a histogram
	bounds    []bound // the listed buckets of a classic histogram
	// measures is set for the metrics of language models. See models.go.
	measures []measure
}

func (m *metric) isNative() bool { return m.histogram != nil && m.bounds == nil }

// hasAttribute reports whether the metric gets a label from an attribute. A built-in label of the same
// name takes precedence, as service_name does over resource.service.name in the Collector's metrics.
func (m *metric) hasAttribute(label string) bool {
	return m.subject == rollups.Operations && !m.isOfModels() && !slices.ContainsFunc(m.fields, func(l promnames.Label) bool { return l.Name == label })
}

// numBuckets includes +Inf.
const numBuckets = int(promnames.LastBound-promnames.FirstBound) + 2

func countCalls(p *rollups.Point) float64                 { return p.Calls }
func serverDurations(p *rollups.Point) *rollups.Histogram { return &p.Durations }
func clientDurations(p *rollups.Point) *rollups.Histogram { return &p.ClientDurations }

// metricsOf returns the three classic metrics of a histogram, each with the subject and the labels of base.
func (n *Naming) metricsOf(name string, base metric, of func(*rollups.Point) *rollups.Histogram) []*metric {
	base.naming = n
	buckets, count, sum := base, base, base
	buckets.name, buckets.histogram, buckets.durations, buckets.bounds = name+"_bucket", of, true, n.listedBounds()
	count.name, count.value = name+"_count", countCalls
	if base.subject == rollups.Edges { // not every call has a span at each end
		count.value, count.durations = func(p *rollups.Point) float64 { return of(p).Count() }, true
	}
	perSecond := 1e9 / n.Nanos
	sum.name, sum.value, sum.durations = name+"_sum", func(p *rollups.Point) float64 { return of(p).Seconds() * perSecond }, true
	return []*metric{&buckets, &count, &sum}
}

func (n *Naming) spanMetrics() (all []*metric) {
	fields := slices.Clone(promnames.Labels(rollups.Operations))
	fields[slices.IndexFunc(fields, func(l promnames.Label) bool { return l.Field == rollups.ByService })].Name = n.Service
	if n.Calls != "" {
		all = append(all, &metric{name: n.Calls, subject: rollups.Operations, fields: fields, value: countCalls})
	}
	return append(all, n.metricsOf(n.Duration, metric{subject: rollups.Operations, fields: fields}, serverDurations)...)
}

func edgeMetrics() []*metric {
	tempo := &namings[0]
	edge := metric{subject: rollups.Edges, fields: promnames.Labels(rollups.Edges)}
	requests := edge
	requests.name = promnames.MetricRequests
	requests.value = countCalls
	failed := edge
	failed.name = promnames.MetricFailed
	failed.value = func(p *rollups.Point) float64 { return p.Errors }
	return slices.Concat([]*metric{&requests, &failed},
		tempo.metricsOf(promnames.MetricServerSeconds, edge, serverDurations), tempo.metricsOf(promnames.MetricClientSeconds, edge, clientDurations))
}

var (
	// metrics lists the metrics that every tenant has.
	metrics          = slices.Concat(namings[0].spanMetrics(), edgeMetrics())
	collectorMetrics = slices.Concat(namings[1].spanMetrics(), namings[2].spanMetrics())
	allMetrics       = slices.Concat(metrics, collectorMetrics)
)

// nativesOf returns the native histogram for each classic one.
func nativesOf(classic []*metric) (all []*metric) {
	for _, m := range classic {
		if m.bounds != nil {
			native := *m
			native.name, native.bounds = strings.TrimSuffix(m.name, "_bucket"), nil
			all = append(all, &native)
		}
	}
	return all
}

var natives, allNatives = nativesOf(metrics), nativesOf(allMetrics)

// catalog is the metrics and attribute labels of a tenant, and the optional labels of a query.
type catalog struct {
	metrics, natives []*metric
	attributes       []storage.Field
	attributeNames   []string
	named            namedLabels
}

func catalogOf(m *limits.Metrics) catalog {
	c := catalog{metrics: metrics, natives: natives}
	if m.CollectorNames {
		c.metrics, c.natives = allMetrics, allNatives
	}
	c.attributes, c.attributeNames = m.Dimensions()
	return c
}

// selectMetrics returns the metrics whose names a selector matches. extra may be nil.
//
// Queries and rules that were written before Clew had native histograms must keep their results. So a
// selector gets one only if it spells out its name and matches no classic metric, and if no recording rule
// has that name. The same holds for the metrics of language models.
func (c *catalog) selectMetrics(matchers []*labels.Matcher, extra Describer) (all []*metric) {
	for _, m := range c.metrics {
		if accepts(matchers, nameLabel, m.name) {
			all = append(all, m)
		}
	}
	if len(all) > 0 {
		return all
	}
	spelled := onlyValues(matchers, nameLabel)
	for _, m := range slices.Concat(c.natives, modelMetrics) {
		if slices.Contains(spelled, m.name) && accepts(matchers, nameLabel, m.name) &&
			!slices.ContainsFunc(c.describeExtra(matchers, extra), func(s Shape) bool { return s.name() == m.name }) {
			all = append(all, m)
		}
	}
	return all
}

// describeExtra returns the shapes of the extra series that a selector may match. extra may be nil.
func (c *catalog) describeExtra(matchers []*labels.Matcher, extra Describer) []Shape {
	if extra == nil || c.namesOwn(matchers) {
		return nil
	}
	return extra.Describe(matchers)
}

// SelectsNative reports whether a selector selects the native histogram of a name.
func SelectsNative(m *limits.Metrics, matchers []*labels.Matcher, name string) bool {
	c := catalogOf(m)
	return hasName(c.selectMetrics(matchers, nil), name)
}

func hasName(list []*metric, name string) bool {
	return slices.ContainsFunc(list, func(m *metric) bool { return m.name == name })
}

// IsOwn reports whether name is a built-in metric that every tenant has. It is false for native
// histograms, whose names a recording rule may take.
func IsOwn(name string) bool { return hasName(metrics, name) }

// IsAlias reports whether name is one of the Collector's metric names and the tenant has enabled them.
func IsAlias(m *limits.Metrics, name string) bool {
	return m.CollectorNames && hasName(collectorMetrics, name)
}

// namesOwn reports whether a selector asks for exactly one of the catalog's metrics. It then selects no extra series.
func (c *catalog) namesOwn(matchers []*labels.Matcher) bool {
	return slices.ContainsFunc(matchers, func(m *labels.Matcher) bool {
		return m.Name == nameLabel && m.Type == labels.MatchEqual && hasName(c.metrics, m.Value)
	})
}

// accepts reports whether value satisfies all matchers for the named label.
func accepts(matchers []*labels.Matcher, name, value string) bool {
	for _, m := range matchers {
		if m.Name == name && !Matches(m, value) {
			return false
		}
	}
	return true
}

func names(matchers []*labels.Matcher, name string) bool {
	return slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == name })
}
