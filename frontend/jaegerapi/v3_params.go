package jaegerapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/storage/trace"
)

// v3Param returns a parameter of the v3 API by its current name, or else by its old name.
func v3Param(v url.Values, camel, snake string) (name, value string) {
	if s := v.Get(camel); s != "" {
		return camel, s
	}
	if s := v.Get(snake); s != "" {
		return snake, s
	}
	return camel, ""
}

// v3Time reads a time; set is false if it is absent.
func v3Time(v url.Values, camel, snake string) (nanos uint64, set bool, err error) {
	name, s := v3Param(v, camel, snake)
	if s == "" {
		return 0, false, nil
	}
	// An unescaped plus sign in the zone offset arrives as a space.
	t, err := time.Parse(time.RFC3339Nano, strings.ReplaceAll(s, " ", "+"))
	if err != nil || t.Year() > 2261 {
		return 0, false, frontend.BadParam(name, "%.60q: want a time such as 2026-01-02T15:04:05.678Z", s)
	}
	if t.Unix() < 0 {
		return 0, true, nil
	}
	return uint64(t.UnixNano()), true, nil
}

// v3ByID parses the parameters of /api/v3/traces/{id}. Like byID, it validates and ignores the time range.
func v3ByID(r *http.Request) (id trace.ID, raw bool, err error) {
	v := r.URL.Query()
	if id, err = traceID("trace_id", r.PathValue("id")); err != nil {
		return id, false, err
	}
	if _, _, err = v3Time(v, "startTime", "start_time"); err != nil {
		return id, false, err
	}
	if _, _, err = v3Time(v, "endTime", "end_time"); err != nil {
		return id, false, err
	}
	name, _ := v3Param(v, "rawTraces", "raw_traces")
	raw, err = frontend.BoolParam(v, name)
	return id, raw, err
}

// v3Request reads the parameters of a v3 search. Clients round the end down to milliseconds, so its millisecond
// is included. Without an end the range is open, see frontend.OpenEnd.
func v3Request(v url.Values, cfg frontend.Config, now time.Time) (r request, err error) {
	q := &r.query
	_, q.Service = v3Param(v, "query.serviceName", "query.service_name")
	_, q.Operation = v3Param(v, "query.operationName", "query.operation_name")
	var from, to bool
	if q.Start, from, err = v3Time(v, "query.startTimeMin", "query.start_time_min"); err != nil {
		return r, err
	}
	if q.End, to, err = v3Time(v, "query.startTimeMax", "query.start_time_max"); err != nil {
		return r, err
	}
	switch {
	case !from:
		return r, frontend.BadParam("query.startTimeMin", "is required")
	case !to:
		q.End = frontend.OpenEnd(uint64(now.UnixNano()), now)
	case q.End < q.Start:
		return r, frontend.BadParam("query.startTimeMax", "is before query.startTimeMin")
	default:
		q.End += uint64(time.Millisecond)
	}
	if r.limit, err = limitParam(v, depthParam(v), cfg); err != nil {
		return r, err
	}
	if r.page, err = pageParams(v); err != nil {
		return r, err
	}
	lo, _ := v3Param(v, "query.durationMin", "query.duration_min")
	hi, _ := v3Param(v, "query.durationMax", "query.duration_max")
	if q.MinDuration, q.MaxDuration, err = durationParams(v, lo, hi); err != nil {
		return r, err
	}
	if s := v.Get("query.attributes"); s != "" {
		if q.Tags, err = tagsFromJSON("query.attributes", s); err != nil {
			return r, err
		}
	}
	if s := v.Get("query.filter"); s != "" {
		f, err := filter.FromJSON(s)
		if err != nil {
			return r, frontend.BadParam("query.filter", "%s", err)
		}
		if err := r.filterBy("query.filter", f); err != nil {
			return r, err
		}
	}
	name, _ := v3Param(v, "query.rawTraces", "query.raw_traces")
	r.raw, err = frontend.BoolParam(v, name)
	return r, err
}

// searchRequest reads a trace search from the URL or the body.
func (a *api) searchRequest(r *http.Request) (request, error) {
	v, err := a.v3Values(r)
	if err != nil {
		return request{}, err
	}
	return v3Request(v, a.cfg, a.now())
}

// depthParam returns the name under which a request has its search depth.
func depthParam(v url.Values) string {
	name, s := v3Param(v, "query.searchDepth", "query.search_depth")
	if s == "" && v.Get("query.num_traces") != "" {
		return "query.num_traces"
	}
	return name
}

// pageParams reads the pagination of a search.
func pageParams(v url.Values) (page, error) {
	name, size := v3Param(v, "query.pagination.pageSize", "query.pagination.page_size")
	_, token := v3Param(v, "query.pagination.pageToken", "query.pagination.page_token")
	if size == "" && token == "" {
		return page{}, nil
	}
	n, err := strconv.ParseUint(size, 10, 32)
	if err != nil || n == 0 {
		return page{}, frontend.BadParam(name, "%.40q: want a positive whole number", size)
	}
	if depth := depthParam(v); v.Get(depth) != "" && v.Get(depth) != "0" {
		return page{}, frontend.BadParam(name, "cannot be combined with %s", depth)
	}
	return page{int(min(n, maxPageSize)), token}, nil
}

// hasConditions reports whether the request has conditions outside of a filter.
func (r *request) hasConditions() bool {
	q := &r.query
	return q.Service != "" || q.Operation != "" || q.MinDuration != 0 || q.MaxDuration != 0 || len(q.Tags) > 0
}

// filterBy sets the filter. As in Jaeger it cannot be combined with other conditions.
func (r *request) filterBy(param string, f *filter.Filter) error {
	if r.hasConditions() {
		return frontend.BadParam(param, "cannot be combined with other conditions: put service, operation, duration and attributes into the filter")
	}
	r.filter = f
	return nil
}
