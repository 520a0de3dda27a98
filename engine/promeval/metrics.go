package promeval

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/engine/minutes"
)

const (
	nameLabel  = "__name__"
	boundLabel = "le"
)

// Family is a counter, or a histogram with its three names.
type Family struct{ Name, Type, Unit, Help string }

// Families are all that is made of spans. Do not write.
var Families = []Family{
	{minutes.MetricClientSeconds, "histogram", "seconds", "How long calls from one node of the service graph to another took for the client."},
	{minutes.MetricFailed, "counter", "", "Calls from one node of the service graph to another that failed at either end."},
	{minutes.MetricServerSeconds, "histogram", "seconds", "How long calls from one node of the service graph to another took for the server."},
	{minutes.MetricRequests, "counter", "", "Calls from one node of the service graph to another."},
	{minutes.MetricCalls, "counter", "", "Spans, by the minute in which they started."},
	{minutes.MetricLatency, "histogram", "seconds", "How long spans took."},
}

// metric is a name of series, and what they count.
type metric struct {
	name    string
	subject minutes.Subject
	// One of the two is set.
	value     func(*minutes.Point) float64
	histogram func(*minutes.Point) *minutes.Histogram
	// durations says that these need Request.Durations.
	durations bool
}

var metrics = func() []*metric {
	calls := func(p *minutes.Point) float64 { return float64(p.Calls) }
	server := func(p *minutes.Point) *minutes.Histogram { return &p.Durations }
	client := func(p *minutes.Point) *minutes.Histogram { return &p.ClientDurations }
	histogram := func(name string, s minutes.Subject, of func(*minutes.Point) *minutes.Histogram) []*metric {
		count := &metric{name: name + "_count", subject: s, value: calls}
		if s == minutes.Edges { // not every call has a span at each end
			count.value, count.durations = func(p *minutes.Point) float64 { return float64(of(p).Count()) }, true
		}
		return []*metric{{name: name + "_bucket", subject: s, histogram: of, durations: true}, count,
			{name: name + "_sum", subject: s, value: func(p *minutes.Point) float64 { return of(p).Seconds() }, durations: true}}
	}
	return slices.Concat(
		[]*metric{
			{name: minutes.MetricCalls, subject: minutes.Operations, value: calls},
			{name: minutes.MetricRequests, subject: minutes.Edges, value: calls},
			{name: minutes.MetricFailed, subject: minutes.Edges, value: func(p *minutes.Point) float64 { return float64(p.Errors) }},
		},
		histogram(minutes.MetricLatency, minutes.Operations, server),
		histogram(minutes.MetricServerSeconds, minutes.Edges, server),
		histogram(minutes.MetricClientSeconds, minutes.Edges, client))
}()

// IsOwn reports whether a name is that of series which are made of spans.
func IsOwn(name string) bool {
	return slices.ContainsFunc(metrics, func(m *metric) bool { return m.name == name })
}

// numBuckets includes +Inf.
const numBuckets = int(minutes.LastBound-minutes.FirstBound) + 2

// bounds are those of the buckets in seconds, and boundTexts the values of their label.
var bounds, boundTexts = func() (seconds [numBuckets]float64, texts [numBuckets]string) {
	for i := range numBuckets - 1 {
		e := minutes.FirstBound + uint8(i)
		seconds[i], texts[i] = float64(uint64(1)<<e)/1e9, minutes.Bound(e)
	}
	seconds[numBuckets-1], texts[numBuckets-1] = math.Inf(1), "+Inf"
	return seconds, texts
}()

// accepts reports whether the matchers of one label take a value.
func accepts(matchers []*labels.Matcher, name, value string) bool {
	for _, m := range matchers {
		if m.Name == name && !m.Matches(value) {
			return false
		}
	}
	return true
}

func names(matchers []*labels.Matcher, name string) bool {
	return slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == name })
}
