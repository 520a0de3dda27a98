package jaegerapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The Monitor tab of Jaeger's UI shows the call rate, error rate and latency of services. Jaeger reads
// them from Prometheus. Clew computes them from the spans.

// monitored describes one of the three metrics.
type monitored struct {
	name, operationName string // the metric's name by service, and by operation
	help                string
	// values returns the points of a series.
	values func(q *monitorRequest, s *monitoredSeries) []float64
}

var (
	monitoredCalls     = monitored{"service_call_rate", "service_operation_call_rate", "calls/sec", callRates}
	monitoredErrors    = monitored{"service_error_rate", "service_operation_error_rate", "share of calls that failed", errorRatios}
	monitoredLatencies = monitored{"service_latencies", "service_operation_latencies", "quantile of latencies in ms", latencies}
)

// askMonitored returns the TraceQL series for a metric.
func (a *api) askMonitored(ctx context.Context, id tenant.ID, what *monitored, q *monitorRequest) (*traceql.MetricsAnswer, error) {
	if what != &monitoredLatencies || !slices.Contains(q.services, trace.UnknownService) {
		return a.askServices(ctx, id, what, q, q.services, "resource.service.name")
	}
	// Several values of service.name stand for the unknown service, and their quantiles cannot be added.
	all, err := a.askServices(ctx, id, what, q, []string{trace.UnknownService})
	if err != nil {
		return nil, err
	}
	all.Series = slices.DeleteFunc(all.Series, func(s traceql.Series) bool { return len(s.Points) == 0 })
	known := slices.DeleteFunc(slices.Clone(q.services), func(s string) bool { return s == trace.UnknownService })
	if len(known) == 0 {
		return all, nil
	}
	more, err := a.askServices(ctx, id, what, q, known, "resource.service.name")
	if err != nil {
		return nil, err
	}
	all.Series, all.Truncated = append(all.Series, more.Series...), cmp.Or(all.Truncated, more.Truncated)
	all.Completeness.Completeness = storage.MergeCompleteness(&all.Completeness.Completeness, &more.Completeness.Completeness)
	return all, nil
}

// askServices runs the TraceQL query for a metric of some services. It groups by the fields that the metric
// needs and by those in by.
func (a *api) askServices(ctx context.Context, id tenant.ID, what *monitored, q *monitorRequest, services []string, by ...string) (*traceql.MetricsAnswer, error) {
	req := &traceql.MetricsRequest{Start: uint64(q.first.Add(q.step - q.ratePer).UnixNano()), End: uint64(q.last.UnixNano()), Step: uint64(q.step), MaxSeries: math.MaxInt32}
	function := "count_over_time()"
	switch what {
	case &monitoredErrors:
		by = append(by, "status")
	case &monitoredLatencies:
		function, req.QuantileWindow = "quantile_over_time(duration, "+strconv.FormatFloat(q.quantile, 'f', -1, 64)+")", q.window()
	}
	if q.byOperation {
		by = append(by, "name")
	}
	var conditions []string
	for _, s := range services {
		conditions = append(conditions, traffic.OfService(s))
	}
	text := fmt.Sprintf("{ (%s) && (%s) } | %s", strings.Join(conditions, " || "), q.kinds, function)
	if len(by) > 0 {
		text += " by (" + strings.Join(by, ", ") + ")"
	}
	if q.weighted {
		text += " with (extrapolate=true)"
	}
	var err error
	if req.Query, err = traceql.Parse(text); err != nil {
		return nil, err
	}
	got, err := a.ql.QueryMetrics(ctx, id, req)
	if refused, ok := errors.AsType[*traceql.RequestError](err); ok {
		err = frontend.Refused("metrics: "+refused.Error(), refused)
	}
	return got, err
}

// askNewest is askMonitored for the parameters of a request. A step of whole minutes covers the whole range, from
// rollups. Any other reads spans, and covers as much as the budgets allow.
func (a *api) askNewest(ctx context.Context, id tenant.ID, what *monitored, v url.Values) (*monitorRequest, *traceql.MetricsAnswer, error) {
	type asked struct {
		request *monitorRequest
		answer  *traceql.MetricsAnswer
	}
	now, limit := a.now(), a.fe.MaxRollupRange(id)
	whole, err := newMonitorRequest(v, now, limit, limit)
	if err != nil {
		return nil, nil, err
	}
	reach := a.fe.Reach(a.ql, id, whole.first, whole.last)
	if whole.step%time.Minute == 0 {
		reach.Start = reach.End // there is nothing to extend
	}
	got, err := frontend.Farthest(ctx, reach, func(ctx context.Context, most time.Duration) (asked, *storage.Completeness, error) {
		q, _ := newMonitorRequest(v, now, most, limit) // the parameters are valid
		q.weighted = a.fe.Weighted(ctx, a.ql, id, rollups.Of(q.first.Add(-q.ratePer)), rollups.Of(q.last)+1)
		answer, err := a.askMonitored(ctx, id, what, q)
		if err != nil {
			return asked{}, nil, err
		}
		return asked{q, answer}, &answer.Completeness.Completeness, nil
	})
	return got.request, got.answer, err
}

// monitor returns the handler of one metric.
func (a *api) monitor(what *monitored) frontend.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		id := frontend.TenantOf(r)
		q, got, err := a.askNewest(r.Context(), id, what, r.URL.Query())
		if err != nil {
			return err
		}
		calls := sync.OnceValue(func() map[monitoredID]float64 { // only needed to truncate the list
			counts := got
			if what == &monitoredLatencies {
				if counts, err = a.askMonitored(r.Context(), id, &monitoredCalls, q); err != nil {
					return nil
				}
			}
			return totalsOf(counts.Series)
		})
		list, truncated := frontend.LimitList(r.Context(), a.fe, groupMonitored(got.Series), frontend.ListLimit[monitoredSeries]{
			What:  map[bool]string{false: "services", true: "operations"}[q.byOperation],
			Bytes: func(o *monitoredSeries) int { return labelBytes + len(o.service) + len(o.name) + pointBytes*q.points() },
			Calls: func(o *monitoredSeries) float64 { return calls()[o.monitoredID] },
		})
		if err != nil {
			return err
		}
		setHeaders(w, &got.Completeness.Completeness)
		e := encoder{jsonenc.New(w)}
		e.monitored(what, q, list, truncated, got.Truncated)
		e.Close()
		return nil
	}
}

// Upper estimates of the JSON of a series, without its names. They are the same for all three routes, so
// that a truncated response of each has the same operations.
const (
	labelBytes = 104
	pointBytes = 100
)

// monitored writes the response as Jaeger does: an OpenMetrics metric family in protobuf JSON. That format
// has no field for warnings, so the help text has the notes that are not empty.
func (e encoder) monitored(what *monitored, q *monitorRequest, list []monitoredSeries, notes ...string) {
	name, help := what.name, what.help+", by service"
	if q.byOperation {
		name, help = what.operationName, help+" and operation"
	}
	if q.weighted {
		help += "; sampled spans count by their weights"
	}
	for _, note := range notes {
		if note != "" {
			help += "; " + note
		}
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
		for n, v := range what.values(q, &o) {
			e.gauge(q.timeOf(n).Add(-q.ahead(n)), v)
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
func (a *api) minStep(w http.ResponseWriter, _ *http.Request) error {
	e := beginEnvelope(w, nil)
	e.Int(time.Second.Milliseconds())
	e.endEnvelope(0, nil)
	return nil
}
