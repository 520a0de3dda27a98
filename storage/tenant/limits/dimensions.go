package limits

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// Metrics configures a tenant's span metrics.
type Metrics struct {
	// Attributes lists up to 10 attributes that become labels of traces_spanmetrics_calls_total and
	// traces_spanmetrics_latency, such as span.http.route (http_route) or resource.k8s.namespace.name
	// (k8s_namespace_name). Queries that use these labels have to read spans.
	Attributes []string `yaml:"attributes"`
	// CollectorNames makes the span metrics available in PromQL under the names of the
	// OpenTelemetry Collector too: traces_span_metrics_calls_total and
	// traces_span_metrics_duration_milliseconds (or _seconds), with the label service_name.
	CollectorNames bool `yaml:"collector_names"`
	// OperationPatterns lists up to 50 patterns for IDs in span names that Clew does not recognize. Each
	// is a template, such as "/users/{name}", or a regular expression and its replacement, such as
	// "^job-[a-z]+$ => job-{name}". They change operations, and never the stored span names.
	OperationPatterns []string `yaml:"operation_patterns"`
	// Roles lists up to 100 operations whose role Clew would get wrong, such as "heartbeat => probe". The
	// roles are request, probe, wait, repeat and none. A service and a vertical bar may precede the operation.
	// "*" stands for any text, and the first entry that matches wins. A change applies at once to stored spans too.
	Roles []string `yaml:"roles"`
	// Outcomes lists up to 100 outcomes that Clew would get wrong, such as "POST /pay | 429 => failed". The
	// outcomes are ok, failed, refused and cancelled. Before the arrow is a code of HTTP or gRPC, a class
	// such as 4xx, or an outcome. Services and operations are named as in Roles.
	Outcomes []string `yaml:"outcomes"`
	// DismissedNotices lists up to 100 notices about the instrumentation that do not apply, such as
	// "shop | GET /tips => hidden-failures". Services and operations are named as in Roles, and the kind of
	// the notice follows the arrow. SLOs, alerts and release checks ignore a dismissed notice too.
	DismissedNotices []string `yaml:"dismissed_notices"`
	// WeightAttribute is the attribute that says how a span was sampled, such as SampleRate. It is looked
	// up in the span and then in its resource, unless it begins with "span." or "resource.". A threshold
	// (th) in the span's trace state takes precedence. Empty means that only thresholds are used.
	WeightAttribute string `yaml:"weight_attribute"`
	// WeightAttributeIs says what the value of WeightAttribute means: one_in_n (20 if one span in 20 was
	// kept) or probability (0.05).
	WeightAttributeIs string `yaml:"weight_attribute_is"`
	// SamplingRatios maps up to 200 service names to the share of their traces that is kept, such as 0.05, 5%
	// or 1/20. It is for samplers that record no weight, as the SDKs' ratio sampler. "*" stands for all
	// other services. An entry also covers the service's sidecar.
	// A threshold and WeightAttribute take precedence. A ratio applies from when it was set.
	SamplingRatios map[string]string `yaml:"sampling_ratios"`
	// Weighted makes PromQL series, SLOs, rules and remote write count each sampled span for the number of
	// spans that it stands for. With false they count stored spans.
	Weighted bool `yaml:"weighted"`
	// EnvironmentAttribute is the resource attribute that names a span's environment, such as
	// k8s.cluster.name. Empty means deployment.environment.name, or else deployment.environment.
	EnvironmentAttribute string `yaml:"environment_attribute"`
}

// Equal reports whether both give the same metrics and labels.
func (m *Metrics) Equal(o *Metrics) bool {
	return m.CollectorNames == o.CollectorNames && slices.Equal(m.Attributes, o.Attributes) &&
		slices.Equal(m.OperationPatterns, o.OperationPatterns) && m.Weighted == o.Weighted &&
		m.EnvironmentAttribute == o.EnvironmentAttribute && maps.Equal(m.SamplingRatios, o.SamplingRatios) &&
		m.WeightAttribute == o.WeightAttribute && (m.WeightAttribute == "" || m.WeightAttributeIs == o.WeightAttributeIs)
}

// compile checks the keys, and returns the rules for operations, weights and environments.
func (m *Metrics) compile() (*derived.Rules, *setting.Violation) {
	if _, _, bad := m.dimensions(); bad != nil {
		return nil, bad
	}
	if _, bad := parseEntries("metrics.roles", m.Roles, parseRole); bad != nil {
		return nil, bad
	}
	if _, bad := parseEntries("metrics.outcomes", m.Outcomes, parseOutcome); bad != nil {
		return nil, bad
	}
	if _, bad := parseEntries("metrics.dismissed_notices", m.DismissedNotices, parseDismissal); bad != nil {
		return nil, bad
	}
	ratios := map[string]float64{}
	for _, service := range slices.Sorted(maps.Keys(m.SamplingRatios)) {
		ratio, err := derived.ParseRatio(m.SamplingRatios[service])
		if err != nil {
			return nil, &setting.Violation{Key: "metrics.sampling_ratios", Problem: fmt.Sprintf("%.80q: %v", service, err)}
		}
		ratios[service] = ratio
	}
	rules, err := derived.Compile(derived.Config{
		OperationPatterns:    m.OperationPatterns,
		WeightAttribute:      m.WeightAttribute,
		WeightAttributeIs:    m.WeightAttributeIs,
		EnvironmentAttribute: m.EnvironmentAttribute,
		SamplingRatios:       ratios,
	})
	if bad := (*derived.ConfigError)(nil); errors.As(err, &bad) {
		return nil, &setting.Violation{Key: "metrics." + bad.Key, Problem: bad.Problem}
	}
	return rules, nil
}

// checkGroups finds a slip that earlier releases have accepted. So it refuses only what a client sends, and is a
// warning elsewhere.
func (m *Metrics) checkGroups() error {
	if err := derived.CheckGroups(m.OperationPatterns); err != nil {
		return fmt.Errorf("metrics.operation_patterns: %w", err)
	}
	return nil
}

// maxDimensions is rollups.MaxAttributes.
const maxDimensions = 10

// ownLabels are the built-in labels. As in Tempo, an attribute whose label would collide with one gets the
// prefix __.
var ownLabels = []string{"service", "span_name", "span_kind", "status_code", "le"}

// Dimensions returns the fields of Attributes and the names of their labels, in the same order.
// The names differ from each other and from those that series have anyway.
func (m *Metrics) Dimensions() (fields []storage.Field, labels []string) {
	fields, labels, _ = m.dimensions() // a Source returns only valid limits
	return fields, labels
}

func (m *Metrics) dimensions() (fields []storage.Field, labels []string, bad *setting.Violation) {
	refuse := func(format string, args ...any) ([]storage.Field, []string, *setting.Violation) {
		return nil, nil, &setting.Violation{Key: "metrics.attributes", Problem: fmt.Sprintf(format, args...)}
	}
	if len(m.Attributes) > maxDimensions {
		return refuse("has %d entries, but at most %d are allowed", len(m.Attributes), maxDimensions)
	}
	for _, text := range m.Attributes {
		scope, key, _ := strings.Cut(strings.TrimSpace(text), ".")
		of, ok := map[string]storage.FieldOf{"span": storage.OfSpan, "resource": storage.OfResource}[scope]
		if !ok || key == "" || strings.Contains(key, "*") {
			return refuse("%.80q: want span.KEY or resource.KEY, such as span.http.route", text)
		}
		label := AttributeLabel(key)
		if strings.HasPrefix(label, "__") {
			return refuse("%.80q would be the label %.80s: Prometheus reserves names that begin with __", text, label)
		}
		if slices.Contains(ownLabels, label) {
			label = "__" + label
		}
		if i := slices.Index(labels, label); i >= 0 {
			return refuse("%.80q and %.80q would both be the label %.80s: keep only one of them", m.Attributes[i], text, label)
		}
		fields, labels = append(fields, storage.Field{Of: of, Key: key}), append(labels, label)
	}
	return fields, labels, nil
}

// AttributeLabel returns the label for the key of an attribute, which must not be empty. Every version of Prometheus
// takes it.
func AttributeLabel(key string) string {
	if key[0] >= '0' && key[0] <= '9' {
		key = "_" + key
	}
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, key)
}

// shared keeps only the attributes and metric names that o also has. Weights count unless both have turned them off.
func (m *Metrics) shared(o *Metrics) {
	m.CollectorNames, m.Weighted = m.CollectorNames && o.CollectorNames, m.Weighted || o.Weighted
	m.Attributes = slices.DeleteFunc(slices.Clone(m.Attributes), func(a string) bool { return !slices.Contains(o.Attributes, a) })
	m.Roles = slices.DeleteFunc(slices.Clone(m.Roles), func(r string) bool { return !slices.Contains(o.Roles, r) })
	m.Outcomes = slices.DeleteFunc(slices.Clone(m.Outcomes), func(r string) bool { return !slices.Contains(o.Outcomes, r) })
	m.DismissedNotices = slices.DeleteFunc(slices.Clone(m.DismissedNotices), func(r string) bool { return !slices.Contains(o.DismissedNotices, r) })
}
