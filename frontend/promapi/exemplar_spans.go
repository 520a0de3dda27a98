package promapi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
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

	conditions, by []string
}

// calledByService is true of a span that is the server's end of an edge between two services. Consumers have a
// queue between them and their parents.
const calledByService = "nestedSetParent > 0 && kind != consumer && (resource.service.name != parent.resource.service.name || kind = server && parent.span:kind = client)"

// spansOf returns the queries for the metrics with exemplars that a selector matches.
func spansOf(matchers []*labels.Matcher, metrics *limits.Metrics) (all []*spans) {
	type metric struct {
		name, condition, value string
		naming                 *promeval.Naming
	}
	namings := promeval.Namings(metrics)
	tempo := &namings[0]
	var list []metric
	for _, n := range namings {
		list = append(list, metric{n.Calls, "", "duration", &n}, metric{n.Duration + "_bucket", "", "duration", &n})
	}
	attributes, attributeLabels := metrics.Dimensions()
	for _, m := range append(list,
		metric{rollups.MetricRequests, calledByService, "duration", tempo},
		metric{rollups.MetricFailed, calledByService + " && (status = error || parent.span:status = error)", "duration", tempo},
		metric{rollups.MetricServerSeconds + "_bucket", calledByService, "duration", tempo},
		metric{rollups.MetricClientSeconds + "_bucket", calledByService + " && parent.span:kind = client", "parent.span:duration", tempo},
	) {
		if m.name == "" || !accepts(matchers, nameLabel, m.name) {
			continue
		}
		s := &spans{metric: m.name, naming: m.naming, labels: map[string]string{}}
		if m.condition != "" {
			s.conditions = append(s.conditions, m.condition)
			s.text(matchers, "client", "parent.resource.service.name")
			s.text(matchers, "server", "resource.service.name")
		} else {
			s.text(matchers, m.naming.Service, "resource.service.name")
			s.text(matchers, "span_name", "name")
			s.oneOf(matchers, "span_kind", "kind", traceql.Kind, 6)
			s.oneOf(matchers, "status_code", "status", traceql.Status, 3)
			for i, f := range attributes {
				if attributeLabels[i] != m.naming.Service && slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == attributeLabels[i] }) {
					s.attribute(matchers, attributeLabels[i], f)
				}
			}
		}
		// Exemplars always carry their service and span name. Grouping by these fields only ensures that
		// rare ones get exemplars, so they are dropped if there are too many fields.
		for _, field := range []string{"name", "resource.service.name"} {
			if len(s.by) > maxBy {
				s.by = slices.DeleteFunc(s.by, func(f string) bool { return f == field })
			}
		}
		s.query = "{ " + strings.Join(s.conditions, " && ") + " } | max_over_time(" + m.value + ") by (" + strings.Join(s.by, ", ") + ")"
		all = append(all, s)
	}
	return all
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
func (s *spans) attribute(matchers []*labels.Matcher, label string, f storage.Field) {
	field := &traceql.Field{Scope: traceql.ScopeSpan, Name: f.Key}
	if f.Of == storage.OfResource {
		field.Scope = traceql.ScopeResource
	}
	s.group(label, field.String())
	for _, m := range matchers {
		if m.Name != label || m.Type != labels.MatchEqual || m.Value == "" {
			continue
		}
		condition := field.String() + " = " + strconv.Quote(m.Value)
		if _, err := strconv.ParseUint(m.Value, 10, 63); err == nil || m.Value == "true" || m.Value == "false" {
			condition += " || " + field.String() + " = " + m.Value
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
	all := rollups.Operations.Labels()
	return all[slices.IndexFunc(all, func(l rollups.Label) bool { return l.Field == by })].Value(&k)
}
