package jaegerapi

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// monitoredOperation holds cumulative span counts of a service or an operation. Each slice starts with 0,
// followed by the total at the end of each step.
type monitoredOperation struct {
	calls, failed []float64
	upTo          []float64   // the upper bounds of the duration buckets in seconds, ascending
	within        [][]float64 // the cumulative counts of each bucket
}

// monitoredSpans holds the span counts of one window.
type monitoredSpans struct {
	calls, failed float64
	upTo, within  []float64 // the duration buckets, as in monitoredOperation
}

// monitoredSeries has the TraceQL series of one service or operation: one for each status or duration bucket.
type monitoredSeries struct {
	service, name string
	series        []*traceql.Series
	calls         float64 // in all steps
}

// groupMonitored groups series by service and operation, sorted by these names.
func groupMonitored(series []traceql.Series) (out []monitoredSeries) {
	places := map[[2]string]int{}
	for i := range series {
		s, id := &series[i], [2]string{}
		for _, l := range s.Labels {
			switch l.Name {
			case "resource.service.name":
				id[0] = l.Value.S
			case "name":
				id[1] = l.Value.S
			}
		}
		id[0] = cmp.Or(id[0], trace.UnknownService)
		if _, ok := places[id]; !ok {
			places[id], out = len(out), append(out, monitoredSeries{service: id[0], name: id[1]})
		}
		o := &out[places[id]]
		o.series = append(o.series, s)
		for _, p := range s.Points {
			o.calls += p.Value
		}
	}
	slices.SortFunc(out, func(a, b monitoredSeries) int {
		return cmp.Or(cmp.Compare(a.service, b.service), cmp.Compare(a.name, b.name))
	})
	return out
}

// count adds up the series. The result has a value for every step, so callers should hold only one at a
// time.
func (m *monitoredSeries) count(q *monitorRequest) *monitoredOperation {
	steps := q.points() - 1 + int(q.ratePer/q.step)
	from := q.first.Add(-q.ratePer).UnixMilli()
	o := &monitoredOperation{calls: make([]float64, steps+1), failed: make([]float64, steps+1)}
	for _, s := range m.series {
		failed, upTo := false, -1.0
		for _, l := range s.Labels {
			switch l.Name {
			case "status":
				failed = l.Value.String() == "error"
			case traceql.LabelBucket:
				upTo = l.Value.F
			}
		}
		counts := make([]float64, steps+1)
		for _, p := range s.Points {
			if i := (p.Time - from) / q.step.Milliseconds(); i > 0 && i <= int64(steps) {
				counts[i] = p.Value
			}
		}
		for i := 1; i <= steps; i++ {
			counts[i] += counts[i-1]
			o.calls[i] += counts[i]
			if failed {
				o.failed[i] += counts[i]
			}
		}
		if upTo >= 0 {
			at, _ := slices.BinarySearch(o.upTo, upTo)
			o.upTo, o.within = slices.Insert(o.upTo, at, upTo), slices.Insert(o.within, at, counts)
		}
	}
	return o
}

// spansAt returns the counts in the window of point n.
func (o *monitoredOperation) spansAt(n int, q *monitorRequest) *monitoredSpans {
	to := n + int(q.ratePer/q.step)
	s := &monitoredSpans{calls: o.calls[to] - o.calls[n], failed: o.failed[to] - o.failed[n], upTo: o.upTo, within: make([]float64, len(o.upTo))}
	for i, counts := range o.within {
		s.within[i] = counts[to] - counts[n]
	}
	return s
}
