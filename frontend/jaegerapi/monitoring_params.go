package jaegerapi

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
)

// monitorRequest is a request from the Monitor tab. Points are aligned to multiples of step, and each
// covers the window ratePer before it. The current, unfinished step covers the time up to now.
type monitorRequest struct {
	services      []string
	kinds         string // a TraceQL condition
	byOperation   bool
	weighted      bool
	quantile      float64
	first, last   time.Time // the times of the first and last point
	step, ratePer time.Duration
	now           time.Time
}

// newMonitorRequest parses a request. most limits the time range, or mostWithRollups if the step is a whole
// number of minutes; 0 means no limit. A longer range is cut to its newest part.
func newMonitorRequest(v url.Values, now time.Time, most, mostWithRollups time.Duration) (*monitorRequest, error) {
	// These are Jaeger's defaults.
	q, back, end := &monitorRequest{quantile: 0.95, step: 5 * time.Second, ratePer: 10 * time.Minute}, time.Hour, time.Duration(now.UnixNano())
	if q.services = slices.DeleteFunc(slices.Clone(v["service"]), func(s string) bool { return s == "" }); len(q.services) == 0 {
		return nil, frontend.BadParam("service", "is required")
	}
	var err error
	if q.kinds, err = ofKinds(v["spanKind"]); err != nil {
		return nil, err
	}
	if q.byOperation, err = frontend.BoolParam(v, "groupByOperation"); err != nil {
		return nil, err
	}
	if s := v.Get("quantile"); s != "" {
		if q.quantile, err = strconv.ParseFloat(s, 64); err != nil || !(q.quantile >= 0 && q.quantile <= 1) {
			return nil, frontend.BadParam("quantile", "%.40q: want a number from 0 to 1", s)
		}
	}
	for _, p := range []struct {
		name string
		to   *time.Duration
	}{{"endTs", &end}, {"lookback", &back}, {"step", &q.step}, {"ratePer", &q.ratePer}} {
		if *p.to, err = frontend.MillisParam(v, p.name, "milliseconds", *p.to); err != nil {
			return nil, err
		}
	}
	q.ratePer = max(q.ratePer.Truncate(q.step), q.step)
	if q.step%time.Minute == 0 {
		most = mostWithRollups
	}
	if most > 0 {
		back = max(0, min(back, most-q.ratePer-2*q.step))
	}
	last := end.Truncate(q.step)
	if last+q.step > time.Duration(now.UnixNano()) {
		last += q.step
	}
	first := max(last-min(back, last).Truncate(q.step), q.ratePer)
	q.first, q.last, q.now = time.Unix(0, int64(first)), time.Unix(0, int64(max(first, last))), now
	return q, nil
}

// points returns the number of points of each series.
func (q *monitorRequest) points() int { return int(q.last.Sub(q.first)/q.step) + 1 }

// window returns the number of steps that a point covers.
func (q *monitorRequest) window() int { return int(q.ratePer / q.step) }

// timeOf returns the end of the step of point n.
func (q *monitorRequest) timeOf(n int) time.Time { return q.first.Add(time.Duration(n) * q.step) }

// ahead returns how much of the window of point n is in the future.
func (q *monitorRequest) ahead(n int) time.Duration { return max(0, q.timeOf(n).Sub(q.now)) }

// ofKinds returns a TraceQL condition for the given span kinds. The default is server.
func ofKinds(kinds []string) (string, error) {
	if len(kinds) == 0 {
		kinds = []string{"server"}
	}
	known := []string{"unspecified", "internal", "server", "client", "producer", "consumer"}
	var out []string
	for _, kind := range kinds {
		k := strings.TrimPrefix(strings.ToLower(kind), "span_kind_")
		if !slices.Contains(known, k) {
			return "", frontend.BadParam("spanKind", "%.40q: want one of %s", kind, strings.Join(known, ", "))
		}
		out = append(out, "kind = "+k)
	}
	return strings.Join(out, " || "), nil
}
