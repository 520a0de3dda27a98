package promapi

import (
	"context"
	"io"
	"math"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/engine/promeval"
)

type formErrorKey struct{}

// formInURL moves the parameters of a POST form into the URL, in front of the URL's own. They are then
// subject to the same size limit, and appear in the slow query log and on the running queries page.
func formInURL(h http.Handler, most int64) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			h.ServeHTTP(w, r)
			return
		}
		form, err := io.ReadAll(io.LimitReader(r.Body, most+1))
		kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		switch {
		case err != nil:
			err = &frontend.Error{Code: http.StatusBadRequest, Msg: "read the form: " + err.Error()}
		case len(form) > 0 && kind != "application/x-www-form-urlencoded":
			err = &frontend.Error{Code: http.StatusUnsupportedMediaType, Msg: "the body must be a form, with the Content-Type application/x-www-form-urlencoded"}
		}
		r = r.Clone(context.WithValue(r.Context(), formErrorKey{}, err))
		if err == nil {
			text := strings.TrimRight(bom.Decode(string(form)), "\r\n") // the form may come from a file
			if int64(len(form)) > most {
				text = string(form) // keep it untrimmed, so that it still exceeds the limit
			}
			r.URL.RawQuery = strings.Trim(text+"&"+r.URL.RawQuery, "&")
		}
		h.ServeHTTP(w, r)
	})
}

func paramsOf(r *http.Request) (url.Values, error) {
	if err, ok := r.Context().Value(formErrorKey{}).(error); ok {
		return nil, err
	}
	params, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: "parameters: " + err.Error() + ": escape them, as curl does with --data-urlencode"}
	}
	return params, nil
}

// maxSeconds is roughly the latest time that Unix nanoseconds can represent, in the year 2255.
const maxSeconds = 9e9

// parseTime parses Unix seconds or RFC 3339. beyond is -1 for a time too far in the past, and 1 for a time
// too far in the future.
func parseTime(name, s string) (t time.Time, beyond int, err error) {
	seconds, err := strconv.ParseFloat(s, 64)
	if err != nil {
		switch t, err = time.Parse(time.RFC3339Nano, s); {
		case err == nil:
			seconds = float64(t.UnixMilli()) / 1000
		case strings.HasPrefix(s, "-292273086-"): // what Prometheus's clients send for no bound
			return t, -1, nil
		case strings.HasPrefix(s, "292277025-"):
			return t, 1, nil
		}
	}
	switch {
	case err != nil || math.IsNaN(seconds):
		return t, 0, frontend.BadParam(name, "%.40q: want seconds since 1970, or a time such as 2025-03-04T12:00:00Z", s)
	case math.Abs(seconds) > maxSeconds:
		return time.Time{}, int(math.Copysign(1, seconds)), nil
	}
	return time.UnixMilli(int64(math.Round(seconds * 1000))), 0, nil
}

// timeParam reads a time at which a query is evaluated. It is required if otherwise is zero.
func timeParam(v url.Values, name string, otherwise time.Time) (time.Time, error) {
	s := v.Get(name)
	if s == "" && !otherwise.IsZero() {
		return otherwise, nil
	} else if s == "" {
		return otherwise, frontend.BadParam(name, "is required")
	}
	t, beyond, err := parseTime(name, s)
	if beyond != 0 {
		err = frontend.BadParam(name, "%.40q is centuries away: want seconds since 1970, not milliseconds", s)
	}
	return t, err
}

// boundsParams parses start and end. A missing or unbounded value is returned as the zero time.
func boundsParams(v url.Values) (start, end time.Time, err error) {
	bound := func(name string, open int) (time.Time, error) {
		if v.Get(name) == "" {
			return time.Time{}, nil
		}
		if _, beyond, _ := parseTime(name, v.Get(name)); beyond == open {
			return time.Time{}, nil
		}
		return timeParam(v, name, time.Time{})
	}
	if start, err = bound("start", -1); err == nil {
		end, err = bound("end", 1)
	}
	if err == nil && !end.IsZero() && end.Before(start) {
		err = frontend.BadParam("end", "is before the start")
	}
	return start, end, err
}

// durationParam parses seconds or a PromQL duration. It returns 0 if the parameter is missing.
func durationParam(v url.Values, name string) (time.Duration, error) {
	s := v.Get(name)
	if s == "" {
		return 0, nil
	}
	if seconds, err := strconv.ParseFloat(s, 64); err == nil && seconds >= 0 && seconds <= maxSeconds {
		return time.Duration(math.Round(seconds*1000)) * time.Millisecond, nil
	}
	d, err := model.ParseDuration(s)
	if err != nil {
		return 0, frontend.BadParam(name, "%.40q: want seconds, or a duration such as 15s or 1h30m", s)
	}
	return time.Duration(d), nil
}

// limitParam parses the maximum number of results. 0 means unlimited.
func limitParam(v url.Values) (int, error) {
	s := v.Get("limit")
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return 0, frontend.BadParam("limit", "%.40q: want a number, or 0 for all", s)
	}
	return n, nil
}

// listingParams reads match[], start, end and limit.
func listingParams(v url.Values) (l promeval.Listing, limit int, err error) {
	for _, text := range v["match[]"] {
		matchers, err := promeval.Parser.ParseMetricSelector(text)
		if err != nil {
			return l, 0, frontend.BadParam("match[]", "%v", err)
		}
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches("") }) {
			return l, 0, frontend.BadParam("match[]", "%.80q: want at least one matcher that does not match the empty string", text)
		}
		l.Match = append(l.Match, matchers)
	}
	if l.Start, l.End, err = boundsParams(v); err == nil {
		limit, err = limitParam(v)
	}
	return l, limit, err
}
