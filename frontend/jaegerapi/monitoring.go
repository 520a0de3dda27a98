package jaegerapi

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/clewtrace/clew/engine/metrics"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
)

// The Monitor tab of Jaeger's UI shows the call rate, error rate and latency of services. Jaeger reads
// them from Prometheus. Clew computes them from the spans.

// monitored describes one of the three metrics.
type monitored struct {
	name, operationName string // the metric's name by service, and by operation
	help                string
	counts              string // the TraceQL aggregation, with its by clause left open
	// value computes one point from the spans in the window of length in before it.
	value func(q *monitorRequest, s *monitoredSpans, in time.Duration) float64
}

var (
	monitoredCalls = monitored{"service_call_rate", "service_operation_call_rate", "calls/sec", "count_over_time() by (resource.service.name",
		func(_ *monitorRequest, s *monitoredSpans, in time.Duration) float64 { return s.calls / in.Seconds() }}
	monitoredErrors = monitored{"service_error_rate", "service_operation_error_rate", "share of calls that failed", "count_over_time() by (resource.service.name, status",
		func(_ *monitorRequest, s *monitoredSpans, _ time.Duration) float64 { return s.failed / s.calls }}
	monitoredLatencies = monitored{"service_latencies", "service_operation_latencies", "quantile of latencies in ms", "histogram_over_time(duration) by (resource.service.name",
		func(q *monitorRequest, s *monitoredSpans, _ time.Duration) float64 {
			v, _ := metrics.Quantile(q.quantile, len(s.upTo), func(i int) (float64, uint64) { return s.upTo[i], uint64(s.within[i]) })
			return v * 1000
		}}
)

// monitor returns the handler of one metric.
func (a *api) monitor(what *monitored) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, err := newMonitorRequest(r.URL.Query(), a.now(), a.fe.MaxMetricsRange(tenantOf(r)), a.fe.MaxRollupRange(tenantOf(r)))
		if err != nil {
			a.fail(w, r, err)
			return
		}
		text := fmt.Sprintf("{ (%s) && (%s) } | %s", q.services, q.kinds, what.counts)
		if q.byOperation {
			text += ", name"
		}
		query, err := traceql.Parse(text + ")")
		if err != nil {
			a.fail(w, r, err)
			return
		}
		got, err := a.ql.QueryMetrics(r.Context(), tenantOf(r), &traceql.MetricsRequest{
			Query: query, Start: uint64(q.first.Add(q.step - q.ratePer).UnixNano()), End: uint64(q.last.UnixNano()), Step: uint64(q.step), MaxSeries: math.MaxInt32,
		})
		var refused *traceql.RequestError
		if errors.As(err, &refused) {
			err = &frontend.Error{Code: http.StatusBadRequest, Msg: "metrics: " + refused.Error()}
		}
		if err != nil {
			a.fail(w, r, err)
			return
		}
		list, truncated := frontend.LimitList(r.Context(), a.fe, groupMonitored(got.Series), frontend.ListLimit[monitoredSeries]{
			What:  map[bool]string{false: "services", true: "operations"}[q.byOperation],
			Bytes: func(o *monitoredSeries) int { return labelBytes + len(o.service) + len(o.name) + pointBytes*q.points() },
			Calls: func(o *monitoredSeries) float64 { return o.calls },
		})
		setHeaders(w, &got.Completeness.Completeness)
		e := encoder{jsonenc.New(w)}
		e.monitored(what, q, list, truncated)
		e.Close()
	}
}

// Upper estimates of the JSON of a series, without its names. They are the same for all three routes, so
// that a truncated response of each has the same operations.
const (
	labelBytes = 104
	pointBytes = 100
)

// monitored writes the response as Jaeger does: an OpenMetrics metric family in protobuf JSON. That format
// has no field for warnings, so the help text says what was truncated.
func (e encoder) monitored(what *monitored, q *monitorRequest, list []monitoredSeries, truncated string) {
	name, help := what.name, what.help+", by service"
	if q.byOperation {
		name, help = what.operationName, help+" and operation"
	}
	if truncated != "" {
		help += "; " + truncated
	}
	e.Object()
	e.Key("name")
	e.Str(name)
	e.Key("type")
	e.Str("GAUGE")
	e.Key("help")
	e.Str(help)
	e.Key("metrics")
	e.Array()
	for _, o := range list {
		counts := o.count(q)
		e.Object()
		e.Key("labels")
		e.Array()
		e.label("service_name", o.service)
		if q.byOperation {
			e.label("operation", o.name)
		}
		e.EndArray()
		e.Key("metricPoints")
		e.Array()
		for at, n := q.first, 0; !at.After(q.last); at, n = at.Add(q.step), n+1 {
			ahead := max(0, at.Sub(q.now))
			e.gauge(at.Add(-ahead), what.value(q, counts.spansAt(n, q), max(q.ratePer-ahead, time.Second)))
		}
		e.EndArray()
		e.EndObject()
	}
	e.EndArray()
	e.EndObject()
}

func (e encoder) label(name, value string) {
	e.Object()
	e.Key("name")
	e.Str(name)
	e.Key("value")
	e.Str(value)
	e.EndObject()
}

func (e encoder) gauge(at time.Time, v float64) {
	e.Object()
	e.Key("gaugeValue")
	e.Object()
	e.Key("doubleValue")
	if math.IsNaN(v) {
		e.Str("NaN")
	} else {
		e.Float(v)
	}
	e.EndObject()
	e.Key("timestamp")
	e.Str(at.UTC().Format(time.RFC3339Nano))
	e.EndObject()
}

// minStep returns the shortest step that a chart should use, in milliseconds.
func (a *api) minStep(w http.ResponseWriter, _ *http.Request) {
	e := beginEnvelope(w, nil)
	e.Int(time.Second.Milliseconds())
	e.endEnvelope(0, nil)
}
