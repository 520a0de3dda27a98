// Package promnames has the metric names, labels and buckets that rollups have in the Prometheus query API and in remote
// write. They are those of Tempo's metrics generator, which Grafana expects.
package promnames

import (
	"strconv"

	"github.com/clewtrace/clew/storage/rollups"
)

// Metric names. Histograms add the suffixes _bucket, _sum and _count.
const (
	MetricCalls         = "traces_spanmetrics_calls_total"
	MetricLatency       = "traces_spanmetrics_latency"
	MetricRequests      = "traces_service_graph_request_total"
	MetricFailed        = "traces_service_graph_request_failed_total"
	MetricServerSeconds = "traces_service_graph_request_server_seconds"
	MetricClientSeconds = "traces_service_graph_request_client_seconds"
)

// Label is a Prometheus label for a field of Key. A series omits labels with empty values. Nodes of
// different kinds may share a name, and keys with the same labels form one series.
type Label struct {
	Name  string
	Field rollups.Fields // what a Request must group by for the label
	Value func(*rollups.Key) string
}

// Labels returns the labels of a subject's series, without attributes. The result must not be modified.
func Labels(s rollups.Subject) []Label {
	if s == rollups.Edges {
		return edgeLabels
	}
	return operationLabels
}

// OptionalLabels returns the labels that a subject's series have only if a query or a remote write target
// names them. An attribute label of the same name takes precedence. The result must not be modified.
func OptionalLabels(s rollups.Subject) []Label {
	if s == rollups.Edges {
		return optionalEdgeLabels
	}
	return optionalOperationLabels
}

// The names of the optional labels.
const (
	LabelOperation       = "operation"
	LabelNamespace       = "service_namespace"
	LabelClientNamespace = "client_service_namespace"
	LabelServerNamespace = "server_service_namespace"
	LabelEnvironment     = "environment"
)

// EnvironmentLabel is the optional label that all subjects have.
var EnvironmentLabel = Label{LabelEnvironment, rollups.ByEnvironment, func(k *rollups.Key) string { return k.Environment }}

var (
	optionalOperationLabels = []Label{
		{LabelOperation, rollups.ByService | rollups.ByOperation, func(k *rollups.Key) string { return k.Operation }}, // each service is folded separately
		{LabelNamespace, rollups.ByNamespace, func(k *rollups.Key) string { return k.Namespace }},
		EnvironmentLabel,
	}
	optionalEdgeLabels = []Label{
		{LabelClientNamespace, rollups.ByClient | rollups.ByNamespace, func(k *rollups.Key) string { return k.Client.Namespace }},
		{LabelServerNamespace, rollups.ByServer | rollups.ByNamespace, func(k *rollups.Key) string { return k.Server.Namespace }},
		EnvironmentLabel,
	}

	operationLabels = []Label{
		{"service", rollups.ByService, func(k *rollups.Key) string { return k.Service }},
		{"span_kind", rollups.ByKind, func(k *rollups.Key) string { return nameOf(k.Kind, spanKinds) }},
		{"span_name", rollups.ByName, func(k *rollups.Key) string { return k.Name }},
		{"status_code", rollups.ByStatus, func(k *rollups.Key) string { return nameOf(k.Status, statusCodes) }},
	}
	edgeLabels = []Label{
		{"client", rollups.ByClient, func(k *rollups.Key) string { return k.Client.Name }},
		{"connection_type", rollups.ByConnection, func(k *rollups.Key) string { return string(k.Connection) }},
		{"server", rollups.ByServer, func(k *rollups.Key) string { return k.Server.Name }},
	}

	spanKinds   = []string{"SPAN_KIND_UNSPECIFIED", "SPAN_KIND_INTERNAL", "SPAN_KIND_SERVER", "SPAN_KIND_CLIENT", "SPAN_KIND_PRODUCER", "SPAN_KIND_CONSUMER"}
	statusCodes = []string{"STATUS_CODE_UNSET", "STATUS_CODE_OK", "STATUS_CODE_ERROR"}
)

func nameOf(n int32, names []string) string {
	if n < 0 || int(n) >= len(names) {
		return strconv.Itoa(int(n))
	}
	return names[n]
}

// The range of Histogram buckets that are exposed as series, in addition to +Inf: 0.26 ms to 137 s.
const (
	FirstBound uint8 = 18
	LastBound  uint8 = 37
)

// Bound returns the value of the label le for the durations up to 2^e nanoseconds.
func Bound(e uint8) string { return strconv.FormatFloat(float64(uint64(1)<<e)/1e9, 'f', -1, 64) }
