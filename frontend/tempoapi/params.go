package tempoapi

import (
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend"
)

// wholeSecond returns the second that contains at. Clients round start and end down to seconds, so both
// are equal for short ranges.
func wholeSecond(at uint64) (start, end uint64) {
	start = at - at%uint64(time.Second)
	return start, start + uint64(time.Second)
}

// rangeParams parses the optional parameters start and end. An end of 0 means no end.
func rangeParams(v url.Values) (start, end uint64, err error) {
	if start, _, err = frontend.TimeParam(v, "start"); err != nil {
		return 0, 0, err
	}
	if end, _, err = frontend.TimeParam(v, "end"); err != nil {
		return 0, 0, err
	}
	switch {
	case end == 0:
		return start, 0, nil
	case end == start:
		start, end = wholeSecond(start)
	case end < start:
		return 0, 0, frontend.BadParam("end", "%.40q: want a time after start, which is %.40q", v.Get("end"), v.Get("start"))
	}
	return start, end, nil
}

// metricsRangeParams parses the time range of a metrics query. end defaults to now. start defaults to the
// duration since before the end, and since defaults to an hour.
func metricsRangeParams(v url.Values, now time.Time) (start, end uint64, err error) {
	since := time.Hour
	if v.Get("since") != "" {
		if since, err = durationParam(v, "since"); err != nil {
			return 0, 0, err
		}
	}
	end, set, err := frontend.TimeParam(v, "end")
	if err != nil {
		return 0, 0, err
	}
	if !set {
		end = uint64(now.UnixNano())
	}
	start, set, err = frontend.TimeParam(v, "start")
	if err != nil {
		return 0, 0, err
	}
	if !set {
		from := min(end, uint64(now.UnixNano()))
		start = from - min(from, uint64(since))
	}
	if end < start {
		return 0, 0, frontend.BadParam("end", "%.40q: want a time after start", v.Get("end"))
	}
	if end == start {
		start, end = wholeSecond(start)
	}
	return start, end, nil
}

// durationParam is like frontend.DurationParam, but also accepts seconds without a unit.
func durationParam(v url.Values, name string) (time.Duration, error) {
	if f, err := strconv.ParseFloat(v.Get(name), 64); err == nil && f >= 0 && f < math.MaxInt64/1e9 {
		return time.Duration(f * 1e9), nil
	}
	return frontend.DurationParam(v, name)
}

// countParam parses a whole number and caps it at most. It returns absent if the parameter is missing.
func countParam(v url.Values, name string, absent, most int) (int, error) {
	s := v.Get(name)
	if s == "" {
		return absent, nil
	}
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0, frontend.BadParam(name, "%.40q: want a whole number", s)
	}
	return int(min(n, uint64(most))), nil
}
