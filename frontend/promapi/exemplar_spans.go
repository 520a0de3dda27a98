package promapi

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const nameLabel = "__name__"

// maxBy is the default of querier.max_by.
const maxBy = 5

// spans is the TraceQL query that finds a metric's exemplars. It may select more spans than the matchers
// do.
type spans struct {
	metric, query string
	naming        *promeval.Naming
	labels        map[string]string // the field of each label
	// isHistogram says that an exemplar's value is a duration. buckets is set for a classic histogram.
	isHistogram bool
	buckets     *promeval.ExemplarBuckets

	conditions, by []string
}

// calledByService is true of a span that is the server's end of an edge between two services. Consumers have a
// queue between them and their parents.
const calledByService = "nestedSetParent > 0 && kind != consumer && (resource.service.name != parent.resource.service.name || kind = server && parent.span:kind = client)"

// spansOf returns the queries for the metrics with exemplars that a selector matches. builtIn has the labels
// of each subject in the PromQL query.
func spansOf(matchers []*labels.Matcher, metrics *limits.Metrics, builtIn [rollups.Subjects][]promnames.Label) (all []*spans) {
	type metric struct {
		name, condition string
		duration        string // empty for a counter
		naming          *promeval.Naming
	}
	namings := promeval.Namings(metrics)
	tempo := &namings[0]
	var list []metric
	for _, n := range namings {
		list = append(list, metric{n.Calls, "", "", &n}, metric{n.Duration, "", "duration", &n})
	}
	for _, m := range append(list,
		metric{promnames.MetricRequests, calledByService, "", tempo},
		metric{promnames.MetricFailed, calledByService + " && (status = error || parent.span:status = error)", "", tempo},
		metric{promnames.MetricServerSeconds, calledByService, "duration", tempo},
		metric{promnames.MetricClientSeconds, calledByService + " && parent.span:kind = client", "parent.span:duration", tempo},
	) {
		s := &spans{metric: m.name, naming: m.naming, labels: map[string]string{}, isHistogram: m.duration != ""}
		if s.isHistogram && !promeval.SelectsNative(metrics, matchers, m.name) {
			s.metric, s.buckets = m.name+"_bucket", new(m.naming.ExemplarBuckets(matchers))
		}
		if m.name == "" || !accepts(matchers, nameLabel, s.metric) {
			continue
		}
		if m.condition != "" {
			s.conditions = append(s.conditions, m.condition)
			s.addLabels(matchers, rollups.Edges, builtIn[rollups.Edges])
		} else {
			s.addLabels(matchers, rollups.Operations, builtIn[rollups.Operations])
			s.addAttributes(matchers, metrics)
		}
		if s.buckets != nil { // otherwise a low bucket would count few of the spans that are found
			if nanos, ok := s.buckets.Longest(); ok {
				s.conditions = append(s.conditions, m.duration+" <= "+strconv.FormatInt(nanos, 10)+"ns")
			}
		}
		// Exemplars always carry their service and span name. Grouping by these fields only ensures that
		// rare ones get exemplars, so they are dropped if there are too many fields.
		for _, field := range []string{"name", "resource.service.name"} {
			if len(s.by) > maxBy {
				s.by = slices.DeleteFunc(s.by, func(f string) bool { return f == field })
			}
		}
		s.query = "{ " + strings.Join(s.conditions, " && ") + " } | max_over_time(" + cmp.Or(m.duration, "duration") + ") by (" + strings.Join(s.by, ", ") + ")"
		all = append(all, s)
	}
	return all
}

// environmentFields has the environment of a span, and that of an edge, which is its caller's.
var environmentFields = [...]string{rollups.Operations: "span:environment", rollups.Edges: "parent.span:environment"}

// addLabels adds the built-in labels that TraceQL has a field for.
func (s *spans) addLabels(matchers []*labels.Matcher, subject rollups.Subject, builtIn []promnames.Label) {
	for _, l := range builtIn {
		switch l.Name {
		case "service":
			s.text(matchers, s.naming.Service, "resource.service.name")
		case "span_name":
			s.text(matchers, l.Name, "name")
		case promnames.LabelOperation:
			s.text(matchers, l.Name, "span:operation")
		case promnames.LabelEnvironment:
			s.text(matchers, l.Name, environmentFields[subject])
		case "span_kind":
			s.oneOf(matchers, l.Name, "kind", traceql.Kind, 6)
		case "status_code":
			s.oneOf(matchers, l.Name, "status", traceql.Status, 3)
		case "client":
			s.text(matchers, l.Name, "parent.resource.service.name")
		case "server":
			s.text(matchers, l.Name, "resource.service.name")
		case promnames.LabelNamespace, promnames.LabelServerNamespace:
			s.attribute(matchers, l.Name, "resource.service.namespace")
		case promnames.LabelClientNamespace:
			s.attribute(matchers, l.Name, "parent.resource.service.namespace")
		}
	}
}

// addAttributes adds the attribute labels that the selector matches on.
func (s *spans) addAttributes(matchers []*labels.Matcher, metrics *limits.Metrics) {
	attributes, names := metrics.Dimensions()
	for i, f := range attributes {
		if names[i] == s.naming.Service || !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == names[i] }) {
			continue
		}
		field := &traceql.Field{Scope: traceql.ScopeSpan, Name: f.Key}
		if f.Of == storage.OfResource {
			field.Scope = traceql.ScopeResource
		}
		s.attribute(matchers, names[i], field.String())
	}
}

func accepts(matchers []*labels.Matcher, name, value string) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == name && !m.Matches(value) })
}

func (s *spans) group(label, field string) {
	if s.labels[label] = field; !slices.Contains(s.by, field) {
		s.by = append(s.by, field)
	}
}

// text adds a label for a string field that every span has. PromQL and TraceQL use the same operators for
// it.
func (s *spans) text(matchers []*labels.Matcher, label, field string) {
	s.group(label, field)
	for _, m := range matchers {
		if m.Name == label {
			s.conditions = append(s.conditions, field+" "+m.Type.String()+" "+strconv.Quote(m.Value))
		}
	}
}

// oneOf adds a label for an enumeration with n values.
func (s *spans) oneOf(matchers []*labels.Matcher, label, field string, of traceql.Type, n int64) {
	s.group(label, field)
	for i := range n {
		if v := (traceql.Value{Type: of, N: i}); !accepts(matchers, label, labelValue(v)) {
			s.conditions = append(s.conditions, field+" != "+v.String())
		}
	}
}

// attribute adds a label whose value may have any type in spans.
func (s *spans) attribute(matchers []*labels.Matcher, label, field string) {
	s.group(label, field)
	for _, m := range matchers {
		if m.Name != label || m.Type != labels.MatchEqual || m.Value == "" {
			continue
		}
		condition := field + " = " + strconv.Quote(m.Value)
		if _, err := strconv.ParseUint(m.Value, 10, 63); err == nil || m.Value == "true" || m.Value == "false" {
			condition += " || " + field + " = " + m.Value
		}
		s.conditions = append(s.conditions, "("+condition+")")
	}
}

// labelValue formats a value from by() as a label value.
func labelValue(v traceql.Value) string {
	k, by := rollups.Key{Kind: int32(v.N), Status: int32(v.N)}, rollups.ByKind
	switch v.Type {
	case traceql.Nil:
		return ""
	case traceql.String:
		return strings.ToValidUTF8(v.S, "\uFFFD")
	case traceql.Float:
		return strconv.FormatFloat(v.F, 'g', -1, 64)
	case traceql.Status:
		by = rollups.ByStatus
	case traceql.Kind:
	default:
		return v.Text()
	}
	all := promnames.Labels(rollups.Operations)
	return all[slices.IndexFunc(all, func(l promnames.Label) bool { return l.Field == by })].Value(&k)
}
