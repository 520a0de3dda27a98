package jaegerapi

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// monitoredID identifies a service, or one of its operations.
type monitoredID struct{ service, name string }

func monitoredIDOf(s *traceql.Series) (id monitoredID) {
	for _, l := range s.Labels {
		switch l.Name {
		case "resource.service.name":
			id.service = l.Value.S
		case "name":
			id.name = l.Value.S
		}
	}
	id.service = cmp.Or(id.service, trace.UnknownService)
	return id
}

// monitoredSeries has the TraceQL series of one service or operation, such as one for each status.
type monitoredSeries struct {
	monitoredID
	series []*traceql.Series
}

// groupMonitored groups series by service and operation, sorted by these names.
func groupMonitored(series []traceql.Series) (out []monitoredSeries) {
	places := map[monitoredID]int{}
	for i := range series {
		id := monitoredIDOf(&series[i])
		if _, ok := places[id]; !ok {
			places[id], out = len(out), append(out, monitoredSeries{monitoredID: id})
		}
		o := &out[places[id]]
		o.series = append(o.series, &series[i])
	}
	slices.SortFunc(out, func(a, b monitoredSeries) int {
		return cmp.Or(cmp.Compare(a.service, b.service), cmp.Compare(a.name, b.name))
	})
	return out
}

// totalsOf adds up all points of each service or operation.
func totalsOf(series []traceql.Series) map[monitoredID]float64 {
	totals := map[monitoredID]float64{}
	for i := range series {
		id := monitoredIDOf(&series[i])
		for _, p := range series[i].Points {
			totals[id] += p.Value
		}
	}
	return totals
}

// inWindows returns, for each point, the spans in its window, from the series for which counts is true.
func (m *monitoredSeries) inWindows(q *monitorRequest, counts func(*traceql.Series) bool) []float64 {
	from := q.first.Add(-q.ratePer).UnixMilli()
	totals := make([]float64, q.points()+q.window()) // up to the end of each step, starting with 0
	for _, s := range m.series {
		if !counts(s) {
			continue
		}
		for _, p := range s.Points {
			if i := (p.Time - from) / q.step.Milliseconds(); i > 0 && i < int64(len(totals)) {
				totals[i] += p.Value
			}
		}
	}
	for i := 1; i < len(totals); i++ {
		totals[i] += totals[i-1]
	}
	for n := range q.points() {
		totals[n] = totals[n+q.window()] - totals[n]
	}
	return totals[:q.points()]
}

func anySeries(*traceql.Series) bool { return true }

func hasFailed(s *traceql.Series) bool {
	return slices.ContainsFunc(s.Labels, func(l traceql.Attribute) bool { return l.Name == "status" && l.Value.String() == "error" })
}

func callRates(q *monitorRequest, m *monitoredSeries) []float64 {
	values := m.inWindows(q, anySeries)
	for n := range values {
		values[n] /= max(q.ratePer-q.ahead(n), time.Second).Seconds()
	}
	return values
}

func errorRatios(q *monitorRequest, m *monitoredSeries) []float64 {
	values := m.inWindows(q, hasFailed)
	for n, calls := range m.inWindows(q, anySeries) {
		values[n] /= calls
	}
	return values
}

// latencies returns the quantiles in milliseconds.
func latencies(q *monitorRequest, m *monitoredSeries) []float64 {
	values := slices.Repeat([]float64{math.NaN()}, q.points())
	for _, s := range m.series {
		for _, p := range s.Points {
			since := p.Time - q.first.UnixMilli()
			if n := since / q.step.Milliseconds(); since >= 0 && n < int64(len(values)) {
				values[n] = p.Value * 1000
			}
		}
	}
	return values
}
