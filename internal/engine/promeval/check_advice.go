package promeval

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// matchersOf returns the matchers of one label as text.
func matchersOf(matchers []*labels.Matcher, label string) string {
	var texts []string
	for _, m := range matchers {
		if m.Name == label {
			texts = append(texts, m.String())
		}
	}
	return fmt.Sprintf("%.200s", strings.Join(texts, ", "))
}

// unknownMetric returns the warning for a selector whose name no metric has.
func unknownMetric(matchers []*labels.Matcher) string {
	name, problem := "", "no metric matches "+matchersOf(matchers, nameLabel)
	for _, m := range matchers {
		if m.Name == nameLabel && m.Type == labels.MatchEqual {
			problem = fmt.Sprintf("there is no metric %.200s", m.Value)
		}
		if m.Name == nameLabel {
			name = m.Value
		}
	}
	ours := counterpart(name)
	switch {
	case slices.ContainsFunc(collectorMetrics, func(m *metric) bool { return accepts(matchers, nameLabel, m.name) || m.name == name+"_bucket" }):
		return fmt.Sprintf("%s: that is a name of the OpenTelemetry Collector. Set limits.metrics.collector_names to true, or use %s with the label service; durations are in seconds",
			problem, cmp.Or(ours, promnames.MetricCalls))
	case strings.Contains(name, ":"):
		return problem + ": no recording rule that this query can read has that name"
	case strings.HasPrefix(ours, promnames.MetricLatency):
		return fmt.Sprintf("%s: Clew has the durations of spans in %s, in seconds and by the label service", problem, ours)
	case ours != "":
		return fmt.Sprintf("%s: Clew's closest metric is %s", problem, ours)
	}
	return fmt.Sprintf("%s: Clew has only %s, %s_*, traces_service_graph_request_*, %s, %s and the series of its rules",
		problem, promnames.MetricCalls, promnames.MetricLatency, MetricIncident, MetricDeployment)
}

// counterpart returns Clew's metric for a name of another product or a misspelled one, or "". Products prefix their
// names with namespaces that users choose, so this goes by the words in the name.
func counterpart(name string) string {
	name = strings.ToLower(name)
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(name, w) })
	}
	suffix := "_bucket" // also for a native histogram, which has none
	if strings.HasSuffix(name, "sum") {
		suffix = "_sum"
	} else if strings.HasSuffix(name, "count") {
		suffix = "_count"
	}
	graph, histogram := has("service_graph", "servicegraph"), has("duration", "latency")
	switch {
	case graph && has("fail", "error"):
		return promnames.MetricFailed
	case graph && has("client"):
		return promnames.MetricClientSeconds + suffix
	case graph && (histogram || has("server", "seconds")):
		return promnames.MetricServerSeconds + suffix
	case graph:
		return promnames.MetricRequests
	case !has("span", "trace", "call", "request", "http", "rpc") && !strings.HasPrefix(name, "duration") && !strings.HasPrefix(name, "latency"):
		return ""
	case histogram || has("_seconds_"):
		return promnames.MetricLatency + suffix
	case has("call", "requests", "request_total", "handled"):
		return promnames.MetricCalls
	}
	return ""
}

// noSeriesWith returns the warning for matchers that no value of a label satisfies.
func noSeriesWith(s Shape, matchers []*labels.Matcher, label string) string {
	problem := fmt.Sprintf("no series of %.200s has %s", s.name(), matchersOf(matchers, label))
	if !names(matchers, nameLabel) {
		problem = "no series has " + matchersOf(matchers, label)
	}
	switch l := s.labels[label]; {
	case !s.mayHave(label):
		return fmt.Sprintf("%s, because there is no label %.80s: %s", problem, label, labelAdvice(s, label))
	case l.defined != nil && slices.Equal(l.defined, l.values):
		return problem + ": " + valueAdvice(label, l.defined)
	case l.values != nil:
		return problem + ": no recording rule of that name gives such a series"
	}
	return problem + ": the matchers contradict each other"
}

func valueAdvice(label string, defined []string) string {
	list := strings.Join(slices.DeleteFunc(slices.Clone(defined), func(v string) bool { return v == "" }), ", ")
	if label == boundLabel {
		return "no bucket has that le: there are " + list + ". A selector of Clew's own histograms can also spell out any other number"
	}
	return fmt.Sprintf("the values of %s are %s", label, list)
}

// otherLabels maps the labels of other products to the one that may stand for them here.
var otherLabels = map[string]string{
	"service_name": "service", "service.name": "service", "job": "service", "service": "service_name",
	"name": "span_name", "span.name": "span_name",
	"kind": "span_kind", "span.kind": "span_kind", "status": "status_code", "status.code": "status_code",
}

// labelAdvice says what to do about a label that some series do not have.
func labelAdvice(s Shape, label string) string {
	if ours, ok := otherLabels[label]; ok && s.mayHave(ours) {
		return "use " + ours
	}
	list := slices.DeleteFunc(slices.Sorted(maps.Keys(s.labels)), func(name string) bool { return name == nameLabel })
	advice := fmt.Sprintf("their labels are %.400s", strings.Join(list, ", "))
	if len(list) == 0 {
		advice = "they have no labels"
	}
	switch {
	case label == boundLabel:
		return "only metrics that end in _bucket have le, and an aggregation must keep it"
	case s.subject != nil && *s.subject == rollups.Operations && s.mayHave("span_kind"):
		return advice + ". To make an attribute a label, add it to limits.metrics.attributes"
	}
	return advice
}
